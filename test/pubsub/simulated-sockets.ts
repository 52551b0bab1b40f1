import type { SimNode } from '../../src/testing/index.ts'
import type { Channel, Transport } from '../../src/tracker/ports.ts'

/** Lets a simulated node open sockets for its messages, which the test can break. */
export function giveSockets({ transport }: SimNode) {
  const state = { opened: [] as Channel[], attempts: 0, isRefused: false }
  const openSocket: Transport['openSocket'] = async (peer, signal) => {
    state.attempts++
    if (state.isRefused) throw new Error('refused')
    const channel = Object.assign(await transport.open(peer, 'pubsub', signal), { isSocket: true })
    state.opened.push(channel)
    return channel
  }
  Object.assign(transport, { openSocket })
  return state
}

export function silence(channel: Channel): void {
  channel.send = () => Promise.resolve()
}
