import { tmpdir } from 'node:os'

/** The variables that steer the tests. Every other one would steer the nodes, or lead a command to a real agent. */
const OF_TESTS = /^ROLLCALL_(?:TEST|FAULT|DOCTOR|SOAK|FUZZ)_/
/** The tests put sockets some folders deep, and the path of a socket has at most 103 bytes. */
const MAX_TMPDIR_BYTES = 30

/** Keeps the settings of the developer's shell from the workers and their processes. */
export default function setup(): void {
  for (const name of Object.keys(process.env))
    if (name === 'FORCE_COLOR' || (name.startsWith('ROLLCALL_') && !OF_TESTS.test(name)))
      Reflect.deleteProperty(process.env, name)
  if (Buffer.byteLength(tmpdir()) > MAX_TMPDIR_BYTES) process.env['TMPDIR'] = '/tmp'
}
