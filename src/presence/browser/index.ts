export { followPresence, shareState } from './follow.ts'
export type { PresenceSocket, PresenceView } from './follow.ts'
