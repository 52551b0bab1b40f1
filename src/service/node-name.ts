import { randomInt } from 'node:crypto'
import { hostname } from 'node:os'
import { parse } from 'node:path'
import { mainScript } from '../base/main-script.ts'

const RANDOM_CHARACTERS = 5

const plain = (text: string, length: number): string =>
  text
    .replaceAll(/[^\w.-]+/g, '-')
    .replace(/^-/, '')
    .slice(0, length)

/**
 * A name such as `billing-x7k2q@web-1`. It has random characters and not the pid, because worker threads share a pid, and so
 * do containers that use the name of their host.
 */
export function nodeName(): string {
  const random = randomInt(36 ** RANDOM_CHARACTERS)
    .toString(36)
    .padStart(RANDOM_CHARACTERS, '0')
  return `${plain(parse(mainScript()).name, 40) || 'node'}-${random}@${plain(hostname(), 64)}`
}
