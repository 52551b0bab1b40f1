export interface Case {
  readonly path: string
  /** With it, the request is a POST. */
  readonly body?: string
  readonly answerBytes: number
  /** How many such calls are under way at a time. */
  readonly callers: number
  /** Calls before those that count. Node optimises code by its number of runs, and compiling costs CPU too. */
  readonly warmUps: number
}

export type CaseName = 'a small GET' | 'a POST of 1 kB' | 'a download of 10 MB'

export const CASES: Readonly<Record<CaseName, Case>> = {
  'a small GET': { path: '/items/7', answerBytes: 16, callers: 32, warmUps: 10_000 },
  'a POST of 1 kB': { path: '/items', body: 'a'.repeat(1_000), answerBytes: 16, callers: 32, warmUps: 4_000 },
  'a download of 10 MB': { path: '/archive', answerBytes: 10_000_000, callers: 2, warmUps: 10 },
}
