import { expect, onTestFinished, test, vi } from 'vitest'
import { RollcallError } from '../../../src/base/errors.ts'
import { createTracker } from '../../../src/node/create.ts'
import { cluster, simulate, SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { writeLine, type Logger } from '../../../src/tracker/log/logger.ts'
import { internalsOf } from '../../../src/tracker/internals.ts'
import { warnOfProblems } from '../../../src/tracker/log/node-warnings.ts'
import { StubTransport } from '../stub-transport.ts'
import { nextUncaught } from '../uncaught.ts'

function recordLog(): { logger: Logger; lines: string[] } {
  const lines: string[] = []
  const at = (level: string) => (line: string) => void lines.push(`${level} ${line}`)
  return { logger: { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }, lines }
}

async function start(net: SimulatedNetwork, name: string, id: string, join: string[], logger?: Logger) {
  const { clock, random } = net
  const transport = net.transport({ id, address: `/memory/${name}`, join, clock })
  const tracker = await createTracker({ transport, name, clock, random, logger })
  net.onEnd(() => void tracker.close())
  return tracker
}

test('a tracker logs its problems, and nodes that come and go', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, lines } = recordLog()
    await start(net, 'a', 'a-1', ['/memory/b'], logger)
    await net.run(15_000)
    expect(lines).toContainEqual(expect.stringMatching(/^warn .*\/memory\/b.*Check the option join/))
    lines.length = 0
    const b = await start(net, 'b', 'b-1', ['/memory/a'])
    await net.run(5_000)
    await net.settle(b.close())
    await net.run(1_000)
    expect(lines.filter((line) => line.startsWith('info'))).toEqual([
      'info node b (b-1) is up',
      'info node b (b-1) is down: left',
    ])
  }))

test.each([
  ['is killed', false],
  ['is silent', true],
])('a failed dial of a node that %s, and is down, causes a warning: %s', (fault, isWarned) =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
    if (fault === 'is killed') b.crash()
    else net.isolate(b)
    await net.until('b is down', 60_000, () => a.tracker.nodes()[1]?.status === 'down')
    const error = new RollcallError('ROLLCALL_PEER_UNREACHABLE', `cannot connect to ${b.id}: no answer`)
    const warnings: unknown[] = []
    warnOfProblems({ ...internalsOf(a.tracker), tracker: a.tracker }, (warning) => warnings.push(warning))
    for (const listener of a.tracker.listeners('problem')) listener({ where: b.id, error })
    expect(warnings).toHaveLength(Number(isWarned))
  }),
)

test.each([
  ['is up', () => undefined],
  ['is down because its port refuses connections', (b: SimNode) => b.crash()],
])('syncs that fail together cause no warning, but a later one does, with a node that %s', (_, change) =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
    const error = new RollcallError('ROLLCALL_SYNC_FAILED', 'the connection dropped')
    const warnings: unknown[] = []
    warnOfProblems({ ...internalsOf(a.tracker), tracker: a.tracker }, (warning) => warnings.push(warning))
    const listener = a.tracker.listeners('problem').at(-1)!
    await net.run(5_000)
    listener({ where: b.id, error })
    await net.run(100)
    listener({ where: b.id, error })
    change(b)
    await net.run(2_000)
    expect(warnings).toHaveLength(0)
    listener({ where: b.id, error })
    await net.run(2_000)
    expect(warnings).toHaveLength(1)
  }),
)

test.each([
  ['ROLLCALL_SYNC_FAILED', 'is not put off', 600, true],
  ['ROLLCALL_PEER_UNREACHABLE', 'is put off, because a seed may restart again', 40_000, false],
] as const)('if %s is reported again and again, its warning %s', (code, _, periodMs, isWarned) =>
  simulate({ seed: 1 }, async (net) => {
    const tracker = await start(net, 'a', 'a-1', ['/memory/seed'])
    await net.run(60_000)
    const codes: unknown[] = []
    warnOfProblems({ ...internalsOf(tracker), tracker }, ({ details }) => codes.push(details?.code))
    const listener = tracker.listeners('problem').at(-1)!
    for (let count = 0; count < 4; count++) {
      listener({ where: '/memory/seed', error: new RollcallError(code, 'no answer') })
      await net.run(periodMs)
    }
    expect(codes.includes(code)).toBe(isWarned)
    await net.run(periodMs)
    expect(codes).toContain(code)
  }),
)

test('each failed sync is a problem, but only a repeated one with the same peer is logged', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, lines } = recordLog()
    const transport = Object.assign(new StubTransport('a'), {
      open: () => Promise.reject(new Error('unexpected end of input')),
    })
    const tracker = await createTracker({ transport, clock: net.clock, random: net.random, logger })
    net.onEnd(() => void tracker.close())
    const problems: string[] = []
    tracker.on('problem', ({ where }) => problems.push(where))
    const failSync = async (peer: string) => {
      const before = problems.length
      transport.events!.connected(peer)
      await net.until('the sync fails', 60_000, () => problems.length > before)
      transport.events!.disconnected(peer)
    }
    await failSync('b')
    await failSync('c')
    await net.run(1_000)
    expect(lines).toEqual([])
    await failSync('b')
    await net.run(1_000)
    expect(problems).toEqual(['b', 'c', 'b'])
    expect(lines).toEqual([expect.stringMatching(/^warn b: unexpected end of input.*MTU/)])
  }))

test('an identity conflict is logged, and stays uncaught without a listener', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, lines } = recordLog()
    await start(net, 'seed', 'seed-1', [])
    const first = await start(net, 'a', 'a-1', ['/memory/seed'], logger)
    await net.run(5_000)
    const uncaught = nextUncaught()
    const copy = await start(net, 'copy', 'a-1', ['/memory/seed'], logger)
    await net.until('one has closed', 300_000, () => first.closed || copy.closed)
    expect(await uncaught).toMatchObject({ code: 'ROLLCALL_IDENTITY_CONFLICT' })
    expect(lines).toContainEqual(expect.stringMatching(/^error another process .* identityFile$/))
  }))

test('the option must be a logger', async () => {
  await expect(createTracker({ logger: {} as never })).rejects.toThrow('logger must have the methods')
})

test('a logger that cannot write causes one warning, and another one if it fails again later', () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => emitWarning.mockRestore())
  const info = (line: string): void => {
    if (line === 'fails')
      throw Object.assign(new Error('no space left'), { code: 'ENOSPC', syscall: 'write' })
  }
  const logger = { ...recordLog().logger, info }
  for (const line of ['fails', 'fails', 'works', 'fails']) writeLine(logger, 'info', line)
  expect(emitWarning.mock.calls.map(([text]) => text)).toEqual(
    Array(2).fill('The logger cannot write: no space left'),
  )
})

test.each([
  ['ROLLCALL_PEER_UNREACHABLE', 'unreachable: no answer within 5012 ms', 2],
  ['ROLLCALL_PEER_UNREACHABLE', 'unreachable: connection refused: ECONNREFUSED', 2],
  ['ROLLCALL_PEER_UNREACHABLE', 'other-identity: another node answered', 1],
  ['ROLLCALL_PEER_UNREACHABLE', 'refused: it closed the connection', 1],
  ['ROLLCALL_PEER_REFUSED', 'refused: it closed the connection', 2],
  ['ROLLCALL_PEER_REFUSED', 'unreachable: ECONNREFUSED', 1],
  ['ROLLCALL_JOIN_FAILED', 'the function failed: 403', 2],
] as const)('%s, where dials now end with "%s", is logged %i times in two minutes', (code, later, lines) =>
  simulate({ seed: 1 }, async (net) => {
    const log = recordLog()
    const dial = { where: 'seed', failures: 1, nextInMs: 0, lastFailure: undefined as string | undefined }
    const transport = Object.assign(new StubTransport(), {
      dials: () => [{ ...dial, where: 'b', lastFailure: 'x' }, dial],
    })
    const tracker = await createTracker({ transport, clock: net.clock, logger: log.logger })
    net.onEnd(() => void tracker.close())
    transport.events!.problem('seed', new RollcallError(code, 'seed: it failed'))
    await net.run(11_000)
    dial.lastFailure = later
    await net.run(120_000)
    expect(log.lines).toHaveLength(lines)
  }),
)

test.each([
  [0, 9_000, 0],
  [0, 11_000, 1],
  [11_000, 59_000, 0],
  [11_000, 61_000, 1],
])('a seed that falls silent at %i ms for %i ms causes %i warnings', (atMs, silentMs, count) =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, lines } = recordLog()
    const dials = [{ where: 'seed', failures: 1, nextInMs: 0, lastFailure: 'unreachable: ECONNREFUSED' }]
    const transport = Object.assign(new StubTransport(), { dials: () => dials })
    const tracker = await createTracker({ transport, clock: net.clock, logger })
    net.onEnd(() => void tracker.close())
    await net.run(atMs)
    transport.events!.problem('seed', new RollcallError('ROLLCALL_PEER_UNREACHABLE', 'seed: no answer'))
    await net.run(silentMs)
    dials.pop()
    await net.run(120_000)
    expect(lines).toHaveLength(count)
  }),
)

test('a simulated node has no log by default', () =>
  simulate({ seed: 1 }, async (net) => {
    const stderr = vi.spyOn(console, 'error').mockReturnValue()
    onTestFinished(() => stderr.mockRestore())
    await start(net, 'a', 'a-1', ['/memory/nobody'])
    await SimNode.start({ net, name: 'b', join: ['/memory/nobody'], options: {} })
    await SimNode.start({ net, name: 'c', join: ['/memory/nobody'], options: { logger: false } })
    await net.run(60_000)
    expect(stderr).not.toHaveBeenCalled()
  }))

test('a logger that asks for it gets the code and the place of a problem, also if the warning comes later', () =>
  simulate({ seed: 1 }, async (net) => {
    const warnOfProblem = vi.fn()
    await start(net, 'a', 'a-1', ['/memory/b'], { ...recordLog().logger, warnOfProblem })
    await net.run(15_000)
    expect(warnOfProblem.mock.calls).toEqual([
      [expect.stringContaining('cannot connect'), { code: 'ROLLCALL_PEER_UNREACHABLE', where: '/memory/b' }],
    ])
  }))
