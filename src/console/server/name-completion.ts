import type { AsyncCompleter } from 'node:readline'
import type { REPLServer } from 'node:repl'
import type { Registry } from '../../registry/registry.ts'
import { printable } from '../output/table.ts'

/** More names than these are of no use on a screen. */
const MAX_NAMES = 200
/** A longer text before the cursor cannot be the start of a name, which has at most 256 bytes. */
const MAX_TAIL = 600

/** An open string after `node:`, or as the first argument of a function that takes the name of a service. */
const OPEN_NAME =
  /\b(?:(node)\s*:|(?:services|lookup|lookupAll|select|explain|watch|waitFor|why|history)\s*\()\s*(['"])((?:(?!\2)[^\\]|\\.)*)$/u

/** Makes Tab complete the names of services and nodes inside strings. All other text completes as in every `repl`. */
export function completeNames(repl: REPLServer, registry: Registry): void {
  const completeCode: AsyncCompleter = repl.completer
  const completer: AsyncCompleter = (line, done) => {
    const [, node, quote, typed = ''] = OPEN_NAME.exec(line.slice(-MAX_TAIL)) ?? []
    if (quote === undefined || registry.closed) {
      completeCode.call(repl, line, done)
      return
    }
    const named = node === undefined ? registry.services() : registry.nodes()
    const names = [...new Set(named.map(({ name }) => name))]
      .filter((name) => name !== '' && printable(name) === name)
      // Peers choose these names, and the line runs as code. So a name must not end its string.
      .map((name) => name.replaceAll('\\', '\\\\').replaceAll(quote, `\\${quote}`) + quote)
      .filter((name) => name.startsWith(typed))
      .sort()
    // Tab inserts the start that all listed names share. The first and the last name decide on it.
    names.splice(MAX_NAMES - 1, Math.max(0, names.length - MAX_NAMES))
    done(null, [names, typed])
  }
  Object.assign(repl, { completer })
}
