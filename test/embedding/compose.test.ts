import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { RealEngine } from '../docker/real-engine.ts'
import { emptyFolder, pack, shell, USER_ENV } from '../install/project.ts'
import {
  ANSWERS_500,
  callBrokenRoute,
  followBadRollout,
  PROBE_FAILS,
  ROUTE_FAILS,
  STALLED,
} from './bad-rollout.ts'
import { recipe } from './recipes.ts'

/** Starts an engine with the image `base`. Returns a function that runs a script in a copy of the example. */
async function besideEngine() {
  const folder = await emptyFolder()
  await shell(
    '.',
    `cp -r examples/deploy "$folder/app"
    cp "$tarball" "$folder/app"
    cp test/embedding/balancer.mjs "$folder"
    compose=$(command -v docker-compose)
    mkdir -p "$folder/docker/cli-plugins"
    ln -s "$compose" "$folder/docker/cli-plugins/"
    bash test/embedding/base-image.sh "$folder/base" "$tarball"`,
    { folder, tarball: await pack() },
  )
  const engine = await RealEngine.start('docker', {
    PATH: USER_ENV['PATH'],
    DOCKER_CONFIG: join(folder, 'docker'),
    // The default of the script would copy the whole image for each layer and each container.
    STORAGE_DRIVER: 'overlay2',
    BASE: 'base',
  })
  onTestFinished(() => engine[Symbol.asyncDispose]())
  await engine.run(`tar -C '${folder}/base' -c . | docker import --change 'ENV HOME=/root' - base`)
  return (script: string) => engine.run(`cd '${folder}/app'; ${script}`)
}

test('every container of examples/deploy is replaced under load, and no call fails', async () => {
  const run = await besideEngine()
  const containers = async () => (await run('docker ps --all --quiet')).split('\n')
  const sendTo = (port: number) =>
    run(`echo ${port} >next; mv next port; until grep -qs ${port} using; do sleep 0.1; done`)

  await run(recipe('docker build'))
  await run(`${recipe('docker compose up')} || { docker compose logs; false; }`)
  for (const port of [8080, 8081])
    await expect.poll(() => run(`curl -s 127.0.0.1:${port}/orders; echo`)).toBe('paid')
  const old = await containers()
  await run(`docker events --filter event=die --format '{{.Actor.Attributes.exitCode}}' >>exits & true`)
  await run('echo 8081 >port; node ../balancer.mjs >answers & true')
  await sendTo(8081)

  // A container that cannot join replaces nothing. The short period only saves time.
  const mistake = 'environment: { ROLLCALL_CLUSTER: other }, healthcheck: { start_period: 10s }'
  await run(`echo 'services: { billing: { ${mistake} } }' >compose.override.yaml`)
  await expect(run(recipe('replace.sh'))).rejects.toThrow(
    /belongs to the cluster "shop".*did not become ready/s,
  )
  expect(await containers()).toEqual(old)
  const release = (billing: object) =>
    run(`echo '${JSON.stringify({ services: { billing } })}' >compose.override.yaml`)
  await release({ command: PROBE_FAILS, healthcheck: { start_period: '10s' } })
  await expect(run(recipe('replace.sh'))).rejects.toThrow(/no database.*did not become ready/s)
  expect(await containers()).toEqual(old)
  await run(callBrokenRoute('127.0.0.1:8080'))
  await release({ command: ROUTE_FAILS })
  await expect(run(recipe('replace.sh'))).rejects.toThrow(STALLED)
  expect(await containers()).toEqual(old)
  await run('rm calling')
  // The example has started without an administrator. The new containers get its id.
  await run(recipe('/secrets/admin'))
  await run('rm compose.override.yaml; : >exits')

  await run(recipe('replace.sh'))
  await run(recipe('--force-recreate'))
  await sendTo(8080)
  await run(recipe('--force-recreate').replace('proxy-a', 'proxy-b'))
  await sendTo(8081)

  const answers = JSON.parse(await run(': >port; until [ -s answers ]; do sleep 0.1; done; cat answers'))
  expect(answers).toEqual({ '200 paid': expect.any(Number) })
  expect(answers['200 paid']).toBeGreaterThan(100)
  expect((await containers()).map((id) => old.includes(id))).toEqual([false, false, false, false])
  // Docker had to kill none of them, which would give 137.
  expect(await run('xargs <exits')).toMatch(/^(?:(?:0|143) ?){4}$/)

  const inBilling = (command: string) => run(`docker compose exec -T billing ${command}`)
  expect(await inBilling('busybox id -u')).toBe('1000')
  await expect(inBilling('busybox touch /app/file')).rejects.toThrow('Read-only')
  const nodes = await inBilling('node_modules/.bin/rollcall nodes')
  expect(nodes.match(/ up /g)).toHaveLength(3)
  for (const name of ['proxy-a', 'proxy-b']) expect(nodes).toContain(name)
  await run(
    'docker run --detach --name stranger --network shop_default --env ROLLCALL_CLUSTER=shop --env ROLLCALL_JOIN=billing:7400 shop:1.0.0',
  )
  await expect.poll(() => run('docker logs stranger'), { interval: 500 }).toMatch(/secret/)

  await run(recipe('--wait admin'))
  await release({ command: ANSWERS_500 })
  await run('ROLLCALL_OBSERVE_MS=0 docker compose up --wait --no-recreate --scale billing=2 billing')
  await followBadRollout({
    platform: 'Docker Compose',
    run,
    onOtherNode: (args) => `docker compose exec -T orders node_modules/.bin/rollcall ${args} </dev/null`,
    rollBack: (script) => run(`rm compose.override.yaml; ${script}`),
  })
  expect(await run('curl -s 127.0.0.1:8080/orders; echo')).toBe('paid')
})
