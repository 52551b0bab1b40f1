import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { emptyFolder, pack, shell, writeFiles } from '../../install/project.ts'
import { SANDBOX_IMAGE } from './settings.ts'

/** Packs the folder `root` of this folder as an image with one layer, in the format of `docker save`. Returns its path. */
async function archive(folder: string, name: string, config: object): Promise<string> {
  await shell(folder, 'tar -C root -cf layer .')
  const digest = createHash('sha256')
    .update(await readFile(`${folder}/layer`))
    .digest('hex')
  const rootfs = { type: 'layers', diff_ids: [`sha256:${digest}`] }
  const architecture = process.arch.replace('x64', 'amd64')
  await writeFiles(folder, {
    config: JSON.stringify({ architecture, os: 'linux', rootfs, config }),
    'manifest.json': JSON.stringify([{ RepoTags: [name], Config: 'config', Layers: ['layer'] }]),
  })
  await shell(folder, 'tar -cf image.tar manifest.json config layer; rm -r root layer')
  return `${folder}/image.tar`
}

export async function sandboxImage(): Promise<string> {
  const folder = await emptyFolder()
  await shell(folder, 'install -D "$(command -v busybox)" root/busybox')
  return archive(folder, SANDBOX_IMAGE, { Cmd: ['/busybox', 'sleep', 'inf'] })
}

/** The image of `examples/deploy`. It follows the Dockerfile without an engine: `compose.test.ts` runs the real build. */
export async function shopImage(name: string): Promise<string> {
  const dockerfile = await readFile('examples/deploy/Dockerfile', 'utf8')
  const step = (instruction: string) => new RegExp(`^${instruction} (.*)`, 'm').exec(dockerfile)![1]!
  const folder = await emptyFolder()
  await shell(
    '.',
    `bash test/embedding/base-image.sh "$folder/root"
    cp -r examples/deploy "$app"
    cp "$tarball" "$app"
    cd "$app"
    echo {} >package.json # Otherwise npm would look for a project in the folders above.
    ${step('RUN')}`,
    { folder, app: `${folder}/root${step('WORKDIR')}`, tarball: await pack() },
  )
  return archive(folder, name, { WorkingDir: step('WORKDIR'), User: step('USER'), Env: ['PATH=/bin'] })
}
