import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { Extractor, ExtractorConfig } from '@microsoft/api-extractor'

export const REPORT_FILE = 'test/released/rollcall.api.md'

/** Returns the report of API Extractor on the built package. Each sub-path is a namespace of one report. */
export function apiReport(): string {
  const { exports } = JSON.parse(readFileSync('package.json', 'utf8')) as {
    exports: Readonly<Record<string, string | { readonly types: string }>>
  }
  const lines = Object.entries(exports).flatMap(([path, files]) => {
    if (typeof files === 'string') return []
    const from = `from '../../${files.types.replace(/\.d\.ts$/, '.js')}'`
    const name = path === '.' ? 'rollcall' : `rollcall_${path.slice(2).replaceAll(/\W/g, '_')}`
    return `import * as ${name} ${from}\nexport { ${name} }\n`
  })
  const folder = mkdtempSync(resolve('dist', 'api-'))
  try {
    const entry = join(folder, 'index.d.ts')
    writeFileSync(entry, lines.join(''))
    const compilerOptions = {
      module: 'nodenext',
      target: 'es2022',
      types: ['node'],
      strict: true,
      skipLibCheck: true,
    }
    const config = ExtractorConfig.prepare({
      configObjectFullPath: undefined,
      packageJsonFullPath: resolve('package.json'),
      configObject: {
        projectFolder: resolve('.'),
        mainEntryPointFilePath: entry,
        newlineKind: 'lf',
        compiler: { overrideTsconfig: { compilerOptions, files: [entry] } },
        apiReport: {
          enabled: true,
          reportFileName: 'rollcall',
          reportFolder: folder,
          reportTempFolder: folder,
          includeForgottenExports: true,
        },
      },
    })
    Extractor.invoke(config, { localBuild: true, messageCallback: (message) => (message.handled = true) })
    return readFileSync(join(folder, 'rollcall.api.md'), 'utf8').replaceAll(
      /^ *\/\/ (?:@public|\(undocumented\)).*\n/gm,
      '',
    )
  } finally {
    rmSync(folder, { recursive: true })
  }
}
