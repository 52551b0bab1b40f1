import { createHash } from 'node:crypto'
import { nameOf, requirementOf } from '../../registry/lookup/query.ts'
import type { ServiceRef } from '../../registry/api/types.ts'
import { GenerationCache } from '../../registry/versions/generation-cache.ts'
import { DEFAULT_DOMAIN } from './options.ts'

/** Services whose origin is remembered. */
const MAX_ORIGINS = 4_096

/** The `fetch` of Node accepts only HTTP URLs. So each service gets an origin, which the URLs of its responses have too. */
export class ServiceOrigins {
  readonly #services = new GenerationCache<string, ServiceRef>(MAX_ORIGINS)

  /** The host is the name in lower case. It is a hash if the name is no host name, or if another service or version has that host. */
  originOf(service: ServiceRef): string {
    const name = nameOf(service)
    const plain = `http://${name.toLowerCase()}.${DEFAULT_DOMAIN}`
    const holder = this.#services.get(plain) ?? service
    const [version, held = version] = [service, holder].map((each) => requirementOf(each, undefined))
    const isFree = nameOf(holder) === name && (version ?? held) === held
    if (isFree && /^[a-z\d]+(?:[._-][a-z\d]+)*$/i.test(name)) return plain
    return `http://service--${createHash('sha256')
      .update(name)
      .update(version ?? '')
      .digest('hex')
      .slice(0, 16)}.${DEFAULT_DOMAIN}`
  }

  /** A call goes to this origin. */
  remember(origin: string, service: ServiceRef): void {
    if (this.#services.get(origin) !== service) this.#services.set(origin, service)
  }

  serviceAt(origin: string): ServiceRef | undefined {
    return this.#services.get(origin)
  }
}
