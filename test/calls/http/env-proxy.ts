// Prints who answers a URL of another host, through the `fetch` of Node and through a dispatcher, and who answers for a service.
import { systemClock } from '../../../src/base/time/system.ts'
import { dispatcher } from '../../../src/calls/http/index.ts'
import { observer } from '../../cluster/scripted.ts'

const [address] = process.argv.slice(2)
const { registry } = await observer({ clock: systemClock })
registry.register({ name: 'Web', version: '1.0.0', address })
const services = dispatcher(registry)
const text = async (url: string, init?: RequestInit) => await (await fetch(url, init)).text()
const answers = {
  node: await text(address),
  other: await text(address, { dispatcher: services }),
  service: await text('http://web.rollcall', { dispatcher: services }),
}
await services.close()
await registry.close()
process.stdout.write(JSON.stringify(answers))
