import { Decoder, Encoder } from 'socket.io-parser'
import { expect, test } from 'vitest'
import { parser } from '../v8-parser.ts'
import { addSite, NEVER_MS, seat, startThree, type Ack } from './sites.ts'

const loop: Record<string, unknown> = {}
loop['self'] = loop
const VALUES = [new Date(5), new Map([[1, 2n]]), NaN, undefined, loop, { bytes: Buffer.of(1) }, 'grüße']

test('the clients of all servers get the values that the parser keeps', async () => {
  const { all, io, logs } = await startThree({ parser })
  const outgoing: unknown[] = []
  all[1].socket.onAnyOutgoing((_, value) => outgoing.push(value))
  for (const value of VALUES) io.emit('value', value)
  io.except(all[2].socket.id).emit('some', 1n)
  const events = VALUES.map((value) => ['value', value])
  expect(await logs()).toEqual([[...events, ['some', 1n]], [...events, ['some', 1n]], events])
  expect(outgoing.slice(0, VALUES.length)).toEqual(VALUES)
})

test('acknowledgements keep their values too, in each namespace', async () => {
  const { all, io } = await startThree({ parser })
  for (const site of all) {
    site.io.of('/other')
    const { client } = await seat(site, '/other')
    client.on('echo', (value: unknown, ack: Ack) => ack(value))
  }
  for (const value of VALUES)
    expect(await io.of('/other').timeout(NEVER_MS).emitWithAck('echo', value)).toEqual([value, value, value])
  expect(await io.of('/unknown').timeout(NEVER_MS).emitWithAck('echo', 1)).toEqual([])
})

test('a value that the parser refuses throws to the caller, and reaches nobody', async () => {
  const { io, logs } = await startThree({ parser })
  const error = { code: 'ROLLCALL_INVALID_ARGUMENT', message: expect.stringContaining('parser') as string }
  expect(() => io.emit('value', Symbol('no'))).toThrow(expect.objectContaining(error))
  await expect(io.timeout(1).emitWithAck('value', Symbol('no'))).rejects.toMatchObject(error)
  expect(await logs()).toEqual([[], [], []])
})

test.each([
  ['none', {}],
  [
    'another',
    {
      parser: {
        ...parser,
        Decoder: class extends parser.Decoder {
          override add(): void {}
        },
      },
    },
  ],
])(
  'a server whose parser is %s logs the events that it cannot read, and holds up no request',
  async (_, options) => {
    const sender = await addSite(undefined, { parser })
    const other = await addSite(sender, options)
    // It stands for a client, which could not connect to both.
    void other.io.of('/').adapter.addAll('socket', new Set(['socket']))
    sender.io.emit('line', 1)
    expect(await sender.io.timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
    expect(other.warnings).toEqual([expect.stringMatching(/cannot be read.*same option parser/)])
  },
)

test('a decoder that changes or refuses values does so for the clients of all servers', async () => {
  const reviver = (key: string, value: unknown) => (key === 'id' ? 1n : value === '<' ? '&lt;' : value)
  class Strict extends Decoder {
    constructor() {
      super({ maxAttachments: 2, reviver })
    }
  }
  const { io, logs } = await startThree({ parser: { Encoder, Decoder: Strict } })
  for (const value of [{ id: 1 }, [Buffer.of(1), Buffer.of(2), Buffer.of(3)]])
    expect(() => io.emit('value', value)).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }),
    )
  io.to('nobody').emit('long', Array(750_000).fill('a'))
  io.emit('value', '<')
  expect(await logs()).toEqual(Array(3).fill([['value', '&lt;']]))
})

test('a packet for which the stack of another server is too short is logged there, and holds up no request', async () => {
  class Shallow extends parser.Encoder {
    override encode(): never {
      throw new RangeError('Maximum call stack size exceeded')
    }
  }
  const sender = await addSite(undefined, { parser })
  const other = await addSite(sender, { parser: { ...parser, Encoder: Shallow } })
  void other.io.of('/').adapter.addAll('socket', new Set(['socket']))
  sender.io.emit('line', 1)
  expect(await sender.io.timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
  expect(other.warnings).toEqual([expect.stringMatching(/cannot encode a packet of another server.*stack/)])
})
