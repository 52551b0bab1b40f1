// A type, because an interface is not assignable to JSON.
export type Message = {
  readonly from: number
  /** Counts the messages of its sender, from 0. A greeting has -1. */
  readonly number: number
  readonly sentAt: number
  readonly text: string
}
