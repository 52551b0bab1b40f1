import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { createRegistry, type Instance, type Registry } from '../../src/index.ts'
import { bundled } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { Fleet, until, type Child } from '../processes/fleet.ts'
import type { RealEngine } from './real-engine.ts'
import type { RegistrarCommands } from './registrar-process.ts'

/** A node that watches what registrar processes make of an engine. */
export class Watcher implements AsyncDisposable {
  readonly registry: Registry
  readonly #engine: RealEngine
  readonly #fleet: Fleet<RegistrarCommands>

  private constructor(registry: Registry, engine: RealEngine, fleet: Fleet<RegistrarCommands>) {
    this.registry = registry
    this.#engine = engine
    this.#fleet = fleet
  }

  static async open(engine: RealEngine): Promise<Watcher> {
    const fleet = new Fleet<RegistrarCommands>(
      await bundled(new URL('./registrar-process.ts', import.meta.url)),
    )
    return new Watcher(await createRegistry({ name: 'watcher', cluster: CLUSTER }), engine, fleet)
  }

  async addRegistrar(name: string): Promise<Child<RegistrarCommands>> {
    const child = this.#fleet.spawn()
    await child.ask('open', { name, cluster: CLUSTER, join: this.registry.addresses }, this.#engine.address)
    return child
  }

  instanceOf(container: string): Instance | undefined {
    return this.registry.services('web').find(({ metadata }) => metadata['containerName'] === container)
  }

  /** Waits until exactly these containers are registered, each once, and in these states. */
  async sees(states: ReadonlyMap<string, string>): Promise<void> {
    const wanted = [...states].map((pair) => pair.join(' ')).sort()
    const seen = () =>
      this.registry
        .services('web')
        .map(({ metadata, state }) => `${metadata['containerName'] as string} ${state}`)
        .sort()
    await until(() => isDeepStrictEqual(seen(), wanted), {
      what: () => `${wanted.join()}, but it is ${seen().join()}`,
      deadlineMs: 45_000,
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#fleet.end()
    await this.registry.close()
  }
}

/**
 * Takes containers through their lives, and checks after each step what another node sees. Each step ends before the periodic
 * list could hide a missed event.
 *
 * @param count - at least 4
 */
export async function followContainers(
  engine: RealEngine,
  count: number,
  log: (step: string) => void = () => undefined,
): Promise<void> {
  const watcher = await Watcher.open(engine)
  const states = new Map<string, string>()
  const step = async (
    what: string,
    line: string,
    names: readonly string[],
    state: string | undefined,
  ): Promise<void> => {
    await engine.run(`${line} ${names.join(' ')}`)
    for (const name of names)
      if (state === undefined) states.delete(name)
      else states.set(name, state)
    await watcher.sees(states)
    log(`${what}: ${states.size} instances`)
  }
  try {
    const first = await watcher.addRegistrar('first')
    const all = Array.from({ length: count }, (_, index) => `web${index}`)
    const [killed = [], paused = [], restarted = []] = [0, 1, 2].map((part) =>
      all.filter((_, index) => index % 4 === part),
    )
    for (const name of all) await engine.startWeb(name)
    await step('started', 'true', all, 'ready')
    await step('killed', 'docker kill', killed, undefined)
    await step('paused', 'docker pause', paused, 'unready')
    await step('unpaused', 'docker unpause', paused, 'ready')
    const { id } = watcher.instanceOf('web2') ?? {}
    await step('restarted', 'docker restart -t 0', restarted, 'ready')
    await until(() => ![id, undefined].includes(watcher.instanceOf('web2')?.id), {
      what: 'a new instance after the restart',
    })

    const { address } = watcher.instanceOf('web3') ?? {}
    states.delete('web3')
    await step(
      'connected and renamed',
      'docker network create aaa; docker network connect aaa web3; docker rename web3',
      ['other'],
      'ready',
    )
    assert.equal(watcher.instanceOf('other')?.address, address)
    await engine.run(`docker network disconnect ${engine.kind === 'docker' ? 'bridge' : 'podman'} other`)
    await until(() => ![address, undefined].includes(watcher.instanceOf('other')?.address), {
      what: 'the address in the other network',
    })

    const survivor = watcher.instanceOf('other')?.id
    const killBoth = `pid=$(docker inspect -f '{{.State.Pid}}' web1); kill -9 $(cat '${engine.folder}/engine.pid') $pid; true`
    await step('the engine and a container killed', killBoth, ['web1'], undefined)
    assert.equal(watcher.instanceOf('other')?.id, survivor)

    const second = await watcher.addRegistrar('second')
    await engine.startWeb('late')
    await step('a second registrar', 'true', ['late'], 'ready')
    await first.kill()
    await until(() => watcher.registry.services('web').every(({ nodeName }) => nodeName === 'second'), {
      what: 'the first registrar is gone',
    })
    await step('the first registrar killed', 'true', [], undefined)
    await second.kill()
    await step('both registrars killed', 'true', [...states.keys()], undefined)
  } finally {
    await watcher[Symbol.asyncDispose]()
  }
}
