import type { BrokerOptions } from 'moleculer'

const nodeAt = (port: number): string => `node-${port}`

/** A broker on the TCP transporter that knows the ports of other brokers. It waits for its requests when it stops. */
export const brokerOptions = (port: number, others: readonly number[]): BrokerOptions => ({
  nodeID: nodeAt(port),
  logger: false,
  tracking: { enabled: true },
  transporter: {
    type: 'TCP',
    // UDP discovery would leave the loopback interface.
    options: {
      udpDiscovery: false,
      urls: [port, ...others].map((each) => `127.0.0.1:${each}/${nodeAt(each)}`),
    },
  },
})
