export { lastSeenSchema, readLastSeen, recordLastSeen } from './last-seen.ts'
export type { LastSeen, RecordOptions, TableOptions } from './last-seen.ts'
export type { Queryable } from './table.ts'
