import type { Container } from '../../src/docker/engine.ts'

export const WEB = { 'rollcall.name': 'Web', 'rollcall.version': '1.0.0', 'rollcall.port': '80' } as const

/** A running container in the default network, as an inspection describes it. */
export const containerWith = (
  Labels: Readonly<Record<string, string>>,
  others: Partial<Container> = {},
): Container => ({
  Id: 'c1',
  Name: '/web-1',
  Config: { Labels },
  State: { Status: 'running', StartedAt: 'first' },
  HostConfig: { NetworkMode: 'default' },
  NetworkSettings: { Networks: { bridge: { IPAddress: '172.17.0.2' } } },
  ...others,
})
