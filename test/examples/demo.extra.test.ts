import { expect, test } from 'vitest'
import { LINGER_MS, Run } from './run.ts'

/** The lines of the demo, without the time at their start. */
const textsOf = (demo: Run): string[] =>
  demo.lines.flatMap((line) => /^ *\d+ ms {2,}(.*)$|^ {4,}(.*)$/.exec(line)?.slice(1).join('') ?? [])

/** Finds a line for each pattern. The lines must be in the same order as the patterns. */
function inOrder(texts: readonly string[], patterns: readonly RegExp[]): RegExpExecArray[] {
  let next = 0
  return patterns.map((pattern) => {
    const at = texts.findIndex((text, index) => index >= next && pattern.test(text))
    expect(at, `${String(pattern)} after line ${next} of:\n${texts.join('\n')}`).toBeGreaterThanOrEqual(0)
    next = at + 1
    return pattern.exec(texts[at]!)!
  })
}

test('the demo shows how nodes start, are killed, leave and come back', async () => {
  const demo = new Run('demo.ts')
  const { code, lingeredMs } = await demo.end()
  expect(code, demo.lines.join('\n')).toBe(0)
  expect(lingeredMs).toBeLessThan(LINGER_MS)
  expect(demo.lines.filter(({ length }) => length > 100)).toEqual([])

  const texts = textsOf(demo)
  const matches = inOrder(texts, [
    /^MasterData '2\.0\.0' +-> +2\.2\.0 on (?:beta|gamma) /,
    /^MasterData '== 2\.1\.0' +-> +2\.1\.0 on alpha /,
    /^MasterData '\^2\.2' +-> +2\.2\.0 on (?:beta|gamma) /,
    /^MasterData '3\.0\.0' +-> +noversion /,
    /^Weather '1\.0\.0' +-> +noservice /,
    /^10 calls, answered 5 by beta, 5 by gamma$/,
    /^gone \d+ ms after the kill$/,
    /: (?<misled>\d+) of (?<lookups>\d+) returned beta until then, 0 of 1000 after$/,
    /^10 calls, answered 10 by gamma$/,
    /^out of lookups \d+ ms after the request, when its drain began$/,
    /^MasterData '\^2\.2' +-> +noversion$/,
    /^MasterData '2\.0\.0' +-> +2\.1\.0 on alpha$/,
    /^\d+ ms until it has registered, \d+ ms more until it is seen here$/,
    /^name +version +state +node +address$/,
    /^Billing +1\.0\.0 +ready +alpha +127\.0\.0\.1:\d+$/,
    /^MasterData +2\.2\.0 +ready +beta +127\.0\.0\.1:\d+$/,
    /^MasterData +2\.1\.0 +ready +alpha +127\.0\.0\.1:\d+$/,
    /^Done\./,
  ])
  const { misled, lookups } = Object.assign({}, ...matches.map(({ groups }) => groups)) as Record<
    string,
    string
  >
  const timeOf = (pattern: RegExp): number =>
    demo.times[demo.lines.findIndex((line) => pattern.test(line))] ?? NaN
  // Both take some tens of ms on an idle machine. On a busy one, the stopped process must wait for a CPU before it can
  // leave.
  expect(timeOf(/gone \d+ ms after the kill/) - timeOf(/beta is killed/)).toBeLessThan(1_000)
  expect(timeOf(/\d+ ms after the request/) - timeOf(/gamma is asked/)).toBeLessThan(3_000)
  // Two instances take turns, so half of the lookups return the dead one until it is removed.
  expect(Math.abs(Number(lookups) - 2 * Number(misled))).toBeLessThanOrEqual(1)

  // Each change must be printed exactly once. Nodes that start together can appear in any order, so these lines are
  // sorted.
  const changes = texts.map((text) => text.replace(/ at 127.*$|, pid \d+$/, ''))
  expect(changes.filter((text) => text.startsWith('+')).sort()).toEqual([
    '+ Billing 1.0.0 on alpha',
    '+ MasterData 2.1.0 on alpha',
    '+ MasterData 2.2.0 on beta',
    '+ MasterData 2.2.0 on beta',
    '+ MasterData 2.2.0 on gamma',
    '+ node alpha',
    '+ node beta',
    '+ node beta',
    '+ node gamma',
  ])
  expect(changes.filter((text) => text.startsWith('-'))).toEqual([
    '- MasterData 2.2.0 on beta: refused',
    '- node beta: refused',
    '- MasterData 2.2.0 on gamma: drained',
    '- node gamma: left',
  ])
})

test('the demo fails with a clear message when one of its processes dies', async () => {
  const demo = new Run('demo.ts')
  const [, pid] = await demo.line(/\+ node alpha, pid (\d+)$/)
  process.kill(Number(pid), 'SIGKILL')
  expect(await demo.end()).toMatchObject({ code: 1 })
  expect(demo.lines.at(-1)).toBe(`The demo failed: alpha (pid ${pid}) ended unexpectedly: SIGKILL`)
})

test('the demo fails with a clear message when a process cannot start', async () => {
  // This code has no question mark, because Node reads a data: URL only up to the first one.
  const endProviders = `process.argv.some(a=>a.endsWith('provider.js'))&&process.exit(7)`
  const demo = new Run('demo.ts', [], { NODE_OPTIONS: `--import=data:text/javascript,${endProviders}` })
  expect(await demo.end()).toMatchObject({ code: 1 })
  expect(demo.lines.at(-1)).toMatch(
    /^The demo failed: (?:alpha|beta|gamma) \(pid \d+\) ended unexpectedly: exit code 7$/,
  )
})

test('Ctrl-C ends the demo and all its processes', async () => {
  const demo = new Run('demo.ts')
  await demo.line(/\+ node alpha/)
  demo.signalAll('SIGINT')
  expect(await demo.end()).toMatchObject({ code: 130 })
  expect(demo.lines.at(-1)).toBe('The demo failed: interrupted by SIGINT')
})

test('SIGTERM ends the demo, which ends all its processes', async () => {
  const demo = new Run('demo.ts')
  await demo.line(/The observer runs/)
  demo.signal('SIGTERM')
  expect(await demo.end()).toMatchObject({ code: 143 })
  expect(demo.lines.at(-1)).toBe('The demo failed: interrupted by SIGTERM')
})

test('a killed demo leaves no processes behind', async () => {
  const demo = new Run('demo.ts')
  await demo.line(/\+ node alpha/)
  demo.signal('SIGKILL')
  expect(await demo.end()).toMatchObject({ signal: 'SIGKILL' })
})
