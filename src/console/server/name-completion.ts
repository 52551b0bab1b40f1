import type { AsyncCompleter } from 'node:readline'
import type { REPLServer } from 'node:repl'
import { printable } from '../output/table.ts'
import { isRegistry, trackerOf, type Subject } from '../../questions/subject.ts'

/** More names than these are of no use on a screen. */
const MAX_NAMES = 200
/** A longer text before the cursor cannot be the start of a name, which has at most 256 bytes. */
const MAX_TAIL = 600

/** An open string after `node:`, or as the first argument of a function that takes the name of a service or a topic. */
const OPEN_NAME =
  /\b(?:(node)\s*:|(?:(list)|services|lookup|lookupAll|select|explain|watch|waitFor|why|history)\s*\()\s*(['"])((?:(?!\3)[^\\]|\\.)*)$/u

/** Makes Tab complete the names of services, topics and nodes inside strings. All other text completes as in every `repl`. */
export function completeNames(repl: REPLServer, subject: Subject): void {
  const completeCode: AsyncCompleter = repl.completer
  const completer: AsyncCompleter = (line, done) => {
    const [, node, list, quote, typed = ''] = OPEN_NAME.exec(line.slice(-MAX_TAIL)) ?? []
    if (quote === undefined || subject.closed) {
      completeCode.call(repl, line, done)
      return
    }
    const services = (): readonly { readonly name: string }[] =>
      isRegistry(subject) ? subject.services() : []
    const known =
      list === undefined
        ? (node === undefined ? services() : subject.nodes()).map(({ name }) => name)
        : trackerOf(subject).topics()
    const names = [...new Set(known)]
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
