// Each wrapper, and pairs of them, around or beside a client, with each kind of URL. The server and the caller must see the same as
// without a client.
import dns from 'node:dns'
import { text } from 'node:stream/consumers'
import { expect, test, vi } from 'vitest'
import { createFetch } from '../../../src/fetch/index.ts'
import { addServer, localRegistry } from '../servers.ts'
import { answerOf, real, replaceFetch, useWarnings } from '../wrapped.ts'
import { signatureOf, WRAPPERS, type WrapperName } from '../wrapper-kinds.ts'

const warnings = useWarnings()

/** A call that has lost its dispatcher would ask DNS. */
function refuseLookups() {
  const refuse = (host: string, _: unknown, answer: (error: Error) => void) =>
    setImmediate(answer, new Error(`getaddrinfo ENOTFOUND ${host}`))
  vi.spyOn(dns, 'lookup').mockImplementation(refuse as never)
}

/** The first wrapper is the outer one. */
type Stack = readonly WrapperName[]

const OUTER: Stack = ['ticker', 'queue', 'limit', 'request', 'unwrap']
const INNER: Stack = ['request', 'known options', 'nonce', 'append key', 'prefix', 'header']
const STACKS: Stack[] = [
  ...Object.keys(WRAPPERS).map((name) => [name as WrapperName]),
  ...OUTER.flatMap((outer) => INNER.filter((inner) => inner !== outer).map((inner) => [outer, inner])),
]

const URLS = {
  service: { origin: 'service://Web', domain: undefined },
  'host name of a service': { origin: 'http://web.svc', domain: 'svc' },
  ordinary: { origin: undefined, domain: undefined },
  'ordinary with domain': { origin: undefined, domain: 'svc' },
}
type Kind = keyof typeof URLS

const CASES = STACKS.flatMap((stack) =>
  Object.keys(URLS).map((kind) => [stack.join(' > '), kind as Kind, stack] as const),
)

/** The limits of a client inside a wrapper, which `src/fetch/wrapper-guesses/global-fetch.ts` names. */
function needsOption(stack: Stack, kind: Kind): boolean {
  const [outer, inner = outer] = stack
  // The first response passes it twice.
  if (outer === 'unwrap') return true
  // The first call gets the parameters twice.
  if (outer === 'append and sort') return true
  if (URLS[kind].origin !== undefined) return false
  // Nothing shows that this is the same call.
  if (outer === 'request' && inner === 'nonce') return kind !== 'ordinary'
  if (outer !== 'ticker') return false
  return (
    inner === 'request' ||
    inner === 'known options' ||
    (kind === 'ordinary' && (inner === 'append key' || inner === 'prefix'))
  )
}

/** `new Request(url, request)` leaves out the dispatcher. */
const dropsDispatcher = ([outer, inner]: Stack) =>
  outer === 'request' && (inner === 'nonce' || inner === 'append key' || inner === 'prefix')

const wrap = (stack: Stack, send: typeof fetch) =>
  stack.reduceRight((next, name) => WRAPPERS[name](next), send)

/** Only a call that goes round in circles passes a wrapper so often. */
const MAX_PASSES = 100

async function setUp(stack: Stack, kind: Kind) {
  const registry = await localRegistry()
  const received: string[] = []
  const { handle } = await addServer(registry, async (request, response) => {
    const url = new URL(request.url!, 'http://localhost')
    const path = request.url!.replace(signatureOf(url), 'valid').replaceAll(/nonce=[^&]*/g, 'nonce')
    received.push(`${request.method} ${path} ${request.headers.authorization} ${await text(request)}`)
    response.end('{"data":{"data":1}}')
  })
  refuseLookups()
  const direct = `http://${handle.instance.address}`
  let passes = 0

  function install(send: typeof fetch) {
    const wrapped = wrap(stack, send)
    replaceFetch((input, init) =>
      ++passes > MAX_PASSES ? Promise.reject(new Error('circle')) : wrapped(input, init),
    )
  }

  /** Two calls one after the other, and then more at once than a queue lets in. */
  async function play(send: typeof fetch, origin = URLS[kind].origin ?? direct) {
    const call = (path: string, init?: RequestInit) => answerOf(send(origin + path, init))
    const answers = [await call('/a?x=1'), await call('/b', { method: 'POST', body: 'text' })]
    passes = 0
    answers.push(...(await Promise.all([1, 2, 3, 4, 5, 6].map((number) => call(`/c${number}`)))))
    return { answers, received: received.splice(0).sort(), passes }
  }

  const expected = { ...(await play(wrap(stack, real), direct)), passes: 6 }
  expect(expected.received).toHaveLength(8)
  return { registry, install, play, expected }
}

test.each(CASES)('%s around the client, URL: %s', async (_, kind, stack) => {
  const { registry, install, play, expected } = await setUp(stack, kind)
  const hasOption = needsOption(stack, kind)
  const client = createFetch(registry, { domain: URLS[kind].domain, fetch: hasOption ? real : undefined })
  install(client)
  expect(await play(fetch)).toEqual(expected)
  expect(warnings).toEqual(hasOption ? [] : [expect.stringContaining('the option fetch')])
  await client.close()
})

test.each(CASES)('%s beside the client, URL: %s', async (_, kind, stack) => {
  const { registry, install, play, expected } = await setUp(stack, kind)
  const client = createFetch(registry, { domain: URLS[kind].domain })
  install(real)
  const refused = { answers: Array(8).fill('ROLLCALL_FETCH_UNSUPPORTED'), received: [], passes: 6 }
  const isRefused = dropsDispatcher(stack) && URLS[kind].origin !== undefined
  expect([await play(client), warnings]).toEqual([isRefused ? refused : expected, []])
  await client.close()
})
