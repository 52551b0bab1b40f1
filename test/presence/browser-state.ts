import { Presence as Phoenix } from 'phoenix'
import type { Presence, PresenceMessage, PresenceState, SubscribeOptions } from '../../src/presence/index.ts'

/** What a browser knows of a topic. The real client of Phoenix builds it from the JSON of our messages. */
export class BrowserState {
  readonly messages: PresenceMessage[] = []
  readonly unsubscribe: () => void
  state: PresenceState = {}

  constructor(presence: Presence, topic: string, options?: SubscribeOptions) {
    this.unsubscribe = presence.subscribe(topic, (message) => this.#receive(message), options)
  }

  /** Each message in short: `state ada grace`, or `diff +ada -grace`. */
  get log(): string[] {
    const keys = (state: PresenceState, sign = ''): string[] => Object.keys(state).map((key) => sign + key)
    return this.messages.map(({ event, payload }) =>
      event === 'presence_state'
        ? ['state', ...keys(payload)].join(' ')
        : ['diff', ...keys(payload.joins, '+'), ...keys(payload.leaves, '-')].join(' '),
    )
  }

  #receive(message: PresenceMessage): void {
    this.messages.push(message)
    const { event, payload } = JSON.parse(message.json) as PresenceMessage
    this.state = (
      event === 'presence_state'
        ? Phoenix.syncState(this.state, payload)
        : Phoenix.syncDiff(this.state, payload)
    ) as PresenceState
  }
}

/** A state for comparisons. Keys and metas have no defined order. */
export const sorted = (state: PresenceState): unknown[] =>
  Object.entries(state)
    .map(([key, presence]) => ({
      key,
      ...presence,
      metas: presence.metas.toSorted((a, b) => (a.phx_ref < b.phx_ref ? -1 : 1)),
    }))
    .toSorted((a, b) => (a.key < b.key ? -1 : 1))
