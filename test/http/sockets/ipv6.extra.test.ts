import { expect, test } from 'vitest'
import { hasIPv6 } from '../../support/loopback.ts'
import { useServer } from './server-fixture.ts'

const fixture = useServer()

test.runIf(hasIPv6)('a server listens on an IPv6 address, with brackets in the url', async () => {
  const { url, port } = await fixture.serve({ host: '::1' })
  expect(url).toBe(`http://[::1]:${port}`)
  expect((await fetch(`${url}/v1/nodes`)).status).toBe(200)
})
