import { describe, expect, test } from 'vitest'
import type { RollcallError } from '../../../src/base/errors.ts'
import {
  MESH_DEFAULTS,
  resolveMeshOptions,
  resolveNodeOptions,
} from '../../../src/transports/libp2p/options.ts'

const errorOf = (action: () => unknown): RollcallError => {
  try {
    action()
  } catch (error) {
    return error as RollcallError
  }
  throw new Error('nothing was thrown')
}

describe('options', () => {
  const resolve = (options: object) => () => {
    resolveMeshOptions(options)
    resolveNodeOptions(options)
  }

  test.each<[string, object]>([
    ['cluster', { cluster: '' }],
    ['cluster', { cluster: 'a/b' }],
    ['cluster', { cluster: 7 }],
    ['join', { join: 7 }],
    ['join', { join: ['127.0.0.1:1', 7] }],
    ['dialTimeoutMs', { dialTimeoutMs: 0 }],
    ['maxBackoffMs', { maxBackoffMs: Number.NaN }],
    ['memberGraceMs', { memberGraceMs: 2 ** 31 }],
    ['watchdogPeriodMs', { watchdogPeriodMs: 1.5 }],
    ['fullMeshNodes', { fullMeshNodes: 0 }],
    ['largeDegree', { largeDegree: 2 }],
    ['maxGossipBytes', { maxGossipBytes: 4 * 1024 * 1024 }],
    ['maxMessageBytes', { maxMessageBytes: '2 MiB' }],
    ['channelStallMs', { channelStallMs: Infinity }],
    ['identityFile', { identityFile: '' }],
    ['secret', { secret: 'short' }],
    ['secret', { secret: [] }],
    ['secret', { secret: ['long enough for a secret', 'short'] }],
    ['allow', { allow: [7] }],
    ['maxPendingConnections', { maxPendingConnections: 0 }],
    ['maxHandshakesPerSecond', { maxHandshakesPerSecond: Infinity }],
  ])('rejects an invalid %s: %j', (option, options) => {
    const error = errorOf(resolve(options))
    expect(error.code).toBe('ROLLCALL_INVALID_OPTION')
    expect(error.message).toContain(`option ${option} is `)
  })

  test('replaces undefined with the default', () => {
    expect(resolveMeshOptions({ cluster: undefined } as object)).toEqual(resolveMeshOptions({}))
    expect(resolveMeshOptions({}).dialTimeoutMs).toBe(MESH_DEFAULTS.dialTimeoutMs)
  })

  test('refuses secret: undefined, which usually comes from a variable that is not set', () => {
    expect(errorOf(() => resolveNodeOptions({ secret: undefined } as object)).message).toBe(
      'option secret is undefined: set it, or leave the option out for a cluster without a secret',
    )
  })

  test('never puts a secret into an error message', () => {
    expect(errorOf(resolve({ secret: 'hunter2' })).message).not.toContain('hunter2')
  })
})

test('the caller may overwrite the bytes of a secret', () => {
  const secret = Buffer.from('a secret of sixteen bytes')
  const { access } = resolveNodeOptions({ secret })
  secret.fill(0)
  expect(Buffer.from(access.secrets[0]!).toString()).toBe('a secret of sixteen bytes')
})
