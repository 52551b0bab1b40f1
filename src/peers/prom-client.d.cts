import type { Attempt } from './load-peer.ts' with { 'resolution-mode': 'import' }

export function attempt(): Attempt
