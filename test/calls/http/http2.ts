// Calls instances over HTTP/2 without TLS, and prints the results.
import { once } from 'node:events'
import { constants, createServer, type ServerHttp2Stream } from 'node:http2'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { systemClock } from '../../../src/base/time/system.ts'
import { createFetch } from '../../../src/calls/http/index.ts'
import { observer } from '../../cluster/scripted.ts'

const { registry } = await observer({ clock: systemClock, outlierErrors: Infinity })

async function add(name: string, onStream: (stream: ServerHttp2Stream, path: unknown) => unknown) {
  const server = createServer().on(
    'stream',
    (stream, headers) =>
      void onStream(
        stream.on('error', () => undefined),
        headers[':path'],
      ),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return registry.register({ name, version: '1.0.0', timeoutMs: 30_000 }, { server })
}

async function echo(stream: ServerHttp2Stream, when?: Promise<unknown>) {
  const body = await text(stream)
  await when
  stream.respond()
  stream.end(body)
}

const refuse = (stream: ServerHttp2Stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)

const clientWith = (connections: number) =>
  createFetch(registry, { pool: { useH2c: true, connections }, balance: 'first' })
const usual = clientWith(1)
const post = (name: string, body: string | Readable = 'order', call = usual) =>
  call(`service://${name}`, { method: 'POST', body, duplex: 'half' }).then(
    (response) => response.text(),
    (error: unknown) => (error as { code: string }).code,
  )
const burst = (name: string) => Promise.all(Array.from({ length: 10 }, () => post(name)))

/** Each answer waits until ten requests are open. */
function gathering(then: () => Promise<unknown> = () => Promise.resolve()) {
  let count = 0
  const all = Promise.withResolvers<unknown>()
  return (stream: ServerHttp2Stream) => {
    if (++count === 10) all.resolve(then())
    return echo(stream, all.promise)
  }
}

await add('Many', gathering())
await add('Shed', refuse)
await add('Shed', (stream) => echo(stream))
await add('Always', refuse)
let refusals = 1
await add('Once', (stream) => (refusals-- > 0 ? refuse(stream) : echo(stream)))
const stopping = await add(
  'Stopping',
  gathering(async () => {
    void stopping.drain({ settleMs: 0 })
    while (stopping.server?.listening === true) await new Promise(setImmediate)
    // A GOAWAY would arrive before the answer to this call.
    await post('Shed')
  }),
)

let charges = 0
const paid = Promise.withResolvers<unknown>()
const charged = Promise.withResolvers<unknown>()
await add('Renewing', (stream, path) => {
  if (path !== '/last') {
    charged.resolve(++charges)
    return echo(stream, paid.promise)
  }
  stream.session?.close()
  stream.respond({}, { endStream: true })
  return stream.resume()
})

/** The server ends two sessions while it works on a POST. */
async function chargeOnce() {
  const call = clientWith(4)
  const charge = post('Renewing', 'order', call)
  await charged.promise
  await post('Renewing/last', '', call)
  // undici 8 holds this one back until the POST has ended.
  await call('service://Renewing/last', { deadlineMs: 500 }).catch(() => undefined)
  paid.resolve(undefined)
  return [await charge, charges]
}

const results = {
  renewing: await chargeOnce(),
  many: await burst('Many'),
  elsewhere: [await post('Shed'), await post('Shed', Readable.from(['stream']))],
  again: await post('Once', Readable.from(['stream'])),
  always: await post('Always'),
  stopping: await burst('Stopping'),
}
await registry.shutdown({ settleMs: 0 })
process.stdout.write(JSON.stringify(results))
