import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as fetch from '../../src/calls/http/index.ts'
import type * as rollcall from '../../src/index.ts'
import type * as proxy from '../../src/calls/proxy/index.ts'
import type * as service from '../../src/service/index.ts'

interface Entries {
  index: typeof rollcall
  'fetch/index': typeof fetch
  'proxy/index': typeof proxy
  'service/index': typeof service
}

/** Imports an entry point of the package that is installed in a folder, such as that of `releasedProject`. */
export const importBuilt = <Entry extends keyof Entries>(
  project: string,
  entry: Entry,
): Promise<Entries[Entry]> =>
  import(pathToFileURL(join(project, `node_modules/rollcall/dist/${entry}.js`)).href)
