import type { Attempt } from './load-package.ts' with { 'resolution-mode': 'import' }

export function attempt(): Attempt
