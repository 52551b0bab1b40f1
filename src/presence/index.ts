export { guardSocket } from './guard-socket.ts'
export type { GuardedSocket, GuardOptions } from './guard-socket.ts'
export { PRESENCE_DEFAULTS } from './options.ts'
export type { PresenceFetch, PresenceOptions, PresenceShow } from './options.ts'
export { createPresence } from './presence.ts'
export type { Presence, SubscribeOptions } from './presence.ts'
export type {
  KeyEvent,
  KeyPresence,
  KeySubscription,
  PresenceCount,
  PresenceCountMessage,
  PresenceDiff,
  PresenceEvents,
  PresenceKey,
  PresenceMessage,
  PresenceMeta,
  PresenceState,
  StatusEvent,
} from './types.ts'
