import type { ExplainReason } from '../../registry/api/lookups.ts'

/** The values of the parameter `reason`. */
export const EXPLAIN_REASONS: readonly string[] = [
  ...([
    'returned',
    'stale',
    'version',
    'function',
    'node',
    'state',
    'capability',
    'metadata',
    'schema',
    'loopback',
    'bridge',
  ] as const),
  ...([
    'older',
    'weight',
    'outlier',
    'zone',
    'suspected',
    'flapping',
    'down',
    'invalid',
    'unauthorized',
    'unlisted',
  ] as const),
  ...(['out-of-service', 'shift', 'key'] as const),
] satisfies readonly ExplainReason[]
