import { afterEach, describe, expect, test, vi } from 'vitest'
import { NO_LOAD } from '../../../../src/base/time/load.ts'
import { Neighbours } from '../../../../src/transports/libp2p/mesh/neighbours.ts'
import { until } from '../harness.ts'

const cleanups: (() => void)[] = []
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup()
})

describe('neighbours', () => {
  function neighbours(graceMs = 100) {
    const events: string[] = []
    const state = { subscribed: false, reaches: false }
    const made = new Neighbours(
      {
        cluster: 'mine',
        syncProtocol: '/sync/1',
        graceMs,
        load: () => NO_LOAD,
        isSubscribed: () => state.subscribed,
        canReach: () => state.reaches,
      },
      {
        connected: (peer) => events.push(`+${peer}`),
        disconnected: (peer) => events.push(`-${peer}`),
        graceExpired: (peer, standing) => events.push(`?${peer} ${standing}`),
        otherClusterFound: (peer, clusters) => events.push(`#${peer} ${clusters.join()}`),
        identifyOutdated: (peer) => events.push(`!${peer}`),
      },
    )
    cleanups.push(() => {
      made.stop()
    })
    return { made, events, state }
  }

  test('a peer becomes a neighbour once it is identified, subscribed and reached; this is reported once', async () => {
    const { made, events, state } = neighbours()
    made.opened('p')
    made.identified('p', ['/sync/1'])
    state.subscribed = true
    made.update('p')
    expect(events).toEqual([])
    state.reaches = true
    await until('the open gossip stream is noticed without an event', () => events.length > 0)
    made.update('p')
    made.opened('p')
    expect(events).toEqual(['+p'])
    expect(made.list()).toEqual(['p'])
    expect(made.closed('p')).toBe(true)
    expect(made.closed('p')).toBe(false)
    expect(events).toEqual(['+p', '-p'])
  })

  test('a peer that unsubscribes is no longer a neighbour', () => {
    const { made, events, state } = neighbours()
    Object.assign(state, { subscribed: true, reaches: true })
    made.identified('p', ['/sync/1'])
    state.subscribed = false
    made.update('p')
    expect(events).toEqual(['+p', '-p'])
    expect(made.closed('p')).toBe(false)
  })

  test('a subscribed peer that did not list the sync protocol is identified once more', () => {
    const { made, events, state } = neighbours()
    Object.assign(state, { subscribed: true, reaches: true })
    made.identified('p', ['/other'])
    made.update('p')
    expect(events).toEqual(['!p'])
    made.identified('p', ['/sync/1'])
    expect(events).toEqual(['!p', '+p'])
  })

  describe('a peer of another cluster', () => {
    const OTHER = ['/ipfs/id/1.0.0', '/rollcall/theirs/sync/1', '/rollcall/theirs/probe/1']

    function identifiedPeer(protocols: readonly string[]) {
      vi.useFakeTimers()
      cleanups.push(() => vi.useRealTimers())
      const all = neighbours(10_000)
      all.made.opened('p')
      // A slow peer: it identifies itself late.
      vi.advanceTimersByTime(5_000)
      expect(all.events).toEqual([])
      all.made.identified('p', protocols)
      return all
    }

    test('is reported once, one second after it identified itself', () => {
      const { events } = identifiedPeer(OTHER)
      vi.advanceTimersByTime(999)
      expect(events).toEqual([])
      vi.advanceTimersByTime(1)
      expect(events).toEqual(['#p theirs'])
      vi.advanceTimersByTime(3_000)
      expect(events).toHaveLength(1)
    })

    test('is not reported if it joins this cluster too, or disconnects', () => {
      const { made, events, state } = identifiedPeer(OTHER)
      state.subscribed = true
      made.update('p')
      vi.advanceTimersByTime(1_000)
      expect(events).toEqual(['!p'])
      state.subscribed = false
      made.identified('p', OTHER)
      made.closed('p')
      vi.advanceTimersByTime(10_000)
      expect(events).toEqual(['!p'])
    })

    test.each([
      ['no protocol of rollcall', ['/ipfs/id/1.0.0'], '?p not-member'],
      ['another version of this cluster', ['/rollcall/mine/sync/2'], '?p other-version'],
    ])('differs from a peer with %s, reported after the grace period', (_name, protocols, report) => {
      const { events } = identifiedPeer(protocols)
      vi.advanceTimersByTime(4_999)
      expect(events).toEqual([])
      vi.advanceTimersByTime(1)
      expect(events).toEqual([report])
    })
  })

  test('a peer that does not become a neighbour in time is reported repeatedly, until it disconnects', async () => {
    const { made, events, state } = neighbours()
    made.opened('s')
    await until('two reports', () => events.length > 1)
    expect(new Set(events)).toEqual(new Set(['?s unidentified']))
    made.identified('s', ['/other'])
    await until('the report that it is not a member', () => events.includes('?s not-member'))
    made.identified('s', ['/sync/1'])
    await until('the report that gossip does not flow', () => events.includes('?s no-gossip'))
    made.closed('s')
    events.splice(0)
    Object.assign(state, { subscribed: true, reaches: true })
    made.identified('p', ['/sync/1'])
    const from = performance.now()
    await until('two grace periods have passed', () => performance.now() - from > 200)
    expect(events).toEqual(['+p'])
  })
})
