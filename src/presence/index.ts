export { PRESENCE_DEFAULTS } from './options.ts'
export type { PresenceFetch, PresenceOptions } from './options.ts'
export { createPresence } from './presence.ts'
export type { Presence, SubscribeOptions } from './presence.ts'
export type {
  KeyEvent,
  KeyPresence,
  PresenceDiff,
  PresenceEvents,
  PresenceMessage,
  PresenceMeta,
  PresenceState,
} from './types.ts'
