import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { shell } from '../install/project.ts'
import { callBrokenRoute, followBadRollout, PROBE_FAILS, ROUTE_FAILS, STALLED } from './bad-rollout.ts'
import { Cluster, lacksKubelet } from './kubernetes/cluster.ts'
import { shopImage } from './kubernetes/images.ts'
import { recipe } from './recipes.ts'

const PAID = '200 paid'
const SLOWLY = { timeout: 120_000, interval: 500 }

let cluster: Cluster
let calls: ReturnType<Cluster['startCalls']> = []
/** The time and the number of calls when the running test began. */
let start = { time: 0, calls: 0 }
let changesBeganAt = 0
let hasFailed = false

const namesOfPods = async () => (await cluster.pods()).map(({ name }) => name)
const podOf = async (app: string) => (await cluster.pods()).find((pod) => pod.app === app)!
const signal = (name: string, { container }) =>
  cluster.run(`ctr --namespace k8s.io tasks kill --signal ${name} ${container}`)

const releaseBilling = (command: string[]) => {
  const spec = { template: { spec: { containers: [{ name: 'billing', command }] } } }
  return cluster.run(`kubectl patch deployment billing --patch '${JSON.stringify({ spec })}'`)
}

/** The services print warnings and errors to stderr. The proxy prints all lines there, with their level. */
const warningsSince = (time: number) =>
  cluster.logs
    .since(time)
    .filter(({ stream, text }) => stream === 'stderr' && !/^\S+ info /i.test(text))
    .map(({ pod, at, text }) => `${pod} ${at} ${text}`)

/** Waits until each deployment has all its pods, ready and in their latest version, and no others. */
async function settled() {
  const unfinished = async () => {
    const deployments = await cluster.deployments()
    const pods = await cluster.pods()
    return deployments.flatMap(({ metadata: { name, generation }, spec: { replicas }, status }) => {
      const own = pods.filter(({ app }) => app === name)
      const isUpdated = status.observedGeneration === generation && (status.updatedReplicas ?? 0) === replicas
      return isUpdated && own.length === replicas && own.every(({ isReady }) => isReady) ? [] : [name, own]
    })
  }
  await expect.poll(unfinished, SLOWLY).toEqual([])
}

/** Waits for the answers of all calls of this test, and of some more. */
async function expectNoFailedCall() {
  const end = calls.length + 10
  const answers = () => Array.from({ length: end - start.calls }, (_, index) => calls[start.calls + index])
  await expect.poll(answers).not.toContain(undefined)
  expect(answers().filter((call) => call!.answer !== PAID)).toEqual([])
}

/** Waits until 30 calls in a row succeed that began from now on. That is several for each pod. */
async function expectCallsToRecover() {
  const from = calls.length
  const latest = () => Array.from(calls.slice(from).slice(-30), (call) => call?.answer)
  await expect.poll(latest, SLOWLY).toEqual(Array.from({ length: 30 }, () => PAID))
}

// The tests share one cluster, and each leaves it with two pods of each deployment. The faults come last.
describe.skipIf(lacksKubelet('the test with real pods is skipped'))('examples/deploy on Kubernetes', () => {
  beforeAll(async () => {
    cluster = await Cluster.create()
    const [image] = await Promise.all([shopImage('registry.example.com/shop:1.0.0'), cluster.started()])
    await cluster.load(image)
    await shell('.', `cp -r examples/deploy/kubernetes '${cluster.folder}'`)
    await cluster.run(`mkdir secrets; openssl rand -hex 32 >secrets/rollcall
      kubectl label namespace default pod-security.kubernetes.io/{warn,enforce}=restricted`)
    // Twelve pods must fit on a node with two cores.
    await cluster.run(`sed -i 's/cpu: 250m/cpu: 100m/' kubernetes/*.yaml`)
    await shell('.', 'node examples/deploy/identity.mjs "$folder/secrets/admin" >"$folder/.env"', {
      folder: cluster.folder,
    })
  }, 300_000)
  afterAll(() => cluster.stop())
  beforeEach(({ onTestFailed, skip }) => {
    skip(hasFailed, 'an earlier test has failed, and left the cluster in an unknown state')
    start = { time: Date.now(), calls: calls.length }
    onTestFailed(async () => {
      hasFailed = true
      const state = await cluster.run('kubectl get pods --output wide; kubectl events --types Warning | tail')
      process.stderr.write(`${[state, ...warningsSince(start.time).slice(0, 60)].join('\n')}\n`)
    })
  })

  test('the first deployment becomes ready, under the Pod Security Standard restricted', async () => {
    await cluster.run(recipe('admin.yaml'))
    await cluster.run(recipe('kubectl apply'))
    await settled()
    expect(await namesOfPods()).toHaveLength(7)
    calls = cluster.startCalls()
    await expectCallsToRecover()
  })

  test('a release with one broken route stalls, and the runbook takes it out', async ({ onTestFinished }) => {
    onTestFinished(async () => {
      await cluster.run('kubectl delete statefulset admin --cascade=foreground')
    })
    const old = await namesOfPods()
    await cluster.run(callBrokenRoute(`${(await podOf('proxy')).address}:8080`))
    await releaseBilling(ROUTE_FAILS)
    await expect
      .poll(() => warningsSince(start.time).filter((line) => STALLED.test(line)).length, SLOWLY)
      .toBeGreaterThan(2)
    expect((await cluster.pods()).filter(({ isReady }) => isReady).map(({ name }) => name)).toEqual(old)
    await followBadRollout({
      platform: 'Kubernetes',
      run: (script) => cluster.run(script),
      onOtherNode: (args) => `kubectl exec deploy/orders -- node_modules/.bin/rollcall ${args}`,
      rollBack: (script) => cluster.run(`${script}; rm calling`),
    })
    await settled()
    await expectCallsToRecover()
  })

  test('a rolling restart of each deployment fails no call, and logs no warning', async () => {
    const old = await namesOfPods()
    changesBeganAt = start.time
    await cluster.run(recipe('kubectl rollout restart'))
    await settled()
    expect((await namesOfPods()).filter((name) => old.includes(name))).toEqual([])
    await expectNoFailedCall()
    expect(warningsSince(start.time)).toEqual([])
  })

  test('scaling from 2 pods to 5, to 1 and back fails no call, and logs no warning', async () => {
    for (const replicas of [5, 1, 2]) {
      await cluster.run(`kubectl scale deployment billing orders --replicas ${replicas}`)
      await settled()
    }
    await expectNoFailedCall()
    expect(warningsSince(start.time)).toEqual([])
  })

  test('the commands work through kubectl exec, name every pod, and the doctor has no finding', async () => {
    const ask = (app: string, command: string) =>
      `kubectl exec --stdin deploy/${app} -- node_modules/.bin/rollcall ${command}`
    const nodes = await cluster.run(recipe('rollcall nodes'))
    for (const name of await namesOfPods()) expect(nodes).toContain(name)
    expect(await cluster.run(`echo 'services().length' | ${ask('orders', 'console')}`)).toMatch(/\b4\b/)
    // It ends with 7 if it has findings.
    const examination = JSON.parse(await cluster.run(`: | ${ask('proxy', 'doctor --json')} || [ $? = 7 ]`))
    expect(examination.views).toHaveLength(6)
    // That finding is about this machine, on which twelve pods and other tests may share two cores.
    expect(examination.findings.filter(({ code }) => code !== 'node-blocked')).toEqual([])
    for (const app of ['billing', 'proxy'])
      expect(await cluster.run(`: | ${ask(app, 'metrics')}`)).toMatch(/^rollcall_nodes\{.*"up".* 6$/m)
    // A dial to a pod that has gone takes seconds to fail.
    expect(warningsSince(changesBeganAt)).toEqual([])
  })

  /** Starts a rollout of billing and of the proxy, whose new pods must stay unready and log these causes. Undoes it. */
  async function expectStall(script: string, causes: { billing: RegExp; proxy: RegExp }) {
    const old = await namesOfPods()
    const newPods = async () => (await cluster.pods()).filter(({ name }) => !old.includes(name))
    await cluster.run(script)
    for (const [app, cause] of Object.entries(causes)) {
      const log = async () => {
        const pods = await newPods()
        const { name } = pods.find((pod) => pod.app === app) ?? {}
        return warningsSince(start.time)
          .filter((line) => line.startsWith(`${name} `))
          .join('\n')
      }
      // A node says that after 10 s. A pod that did not wait for the others would be ready by then.
      await expect.poll(log, { interval: 500 }).toContain('this node is alone')
      // On a busy machine, the time-out of a dial is longer than that.
      await expect.poll(log, SLOWLY).toMatch(cause)
    }
    expect(await newPods()).toMatchObject([{ isReady: false }, { isReady: false }])
    expect((await cluster.pods()).filter(({ isReady }) => isReady).map(({ name }) => name)).toEqual(old)
    await cluster.run('kubectl rollout undo deployment billing proxy')
    await settled()
    expect(await namesOfPods()).toEqual(old)
    await expectNoFailedCall()
  }

  test('a rollout stalls if the probe of the new pod fails', async () => {
    const old = await namesOfPods()
    await releaseBilling(PROBE_FAILS)
    await expect.poll(() => warningsSince(start.time).join('\n'), SLOWLY).toContain('no database')
    // 100 calls take 10 s, in which the kubelet asks the pod several times.
    const from = calls.length
    await expect.poll(() => calls.length).toBeGreaterThan(from + 100)
    expect((await cluster.pods()).filter(({ isReady }) => isReady).map(({ name }) => name)).toEqual(old)
    await cluster.run('kubectl rollout undo deployment billing')
    await settled()
    await expectNoFailedCall()
  })

  const MISTAKES = {
    'cluster name': { variables: 'ROLLCALL_CLUSTER=other', cause: /belongs to the cluster "shop"/ },
    secret: {
      variables: 'ROLLCALL_SECRET_FILE= ROLLCALL_SECRET=not-the-secret-of-the-shop',
      cause: /probably has another secret/,
    },
  }

  test.each([
    ['cluster name', 'secret'],
    ['secret', 'cluster name'],
  ])('a rollout stalls if billing has a wrong %s, and the proxy a wrong %s', async (ofBilling, ofProxy) => {
    const [billing, proxy] = [MISTAKES[ofBilling], MISTAKES[ofProxy]]
    await expectStall(
      `kubectl set env deployment/billing ${billing.variables}; kubectl set env deployment/proxy ${proxy.variables}`,
      { billing: billing.cause, proxy: proxy.cause },
    )
  })

  test('a scale-up during a stalled rollout adds wrong pods that find each other, but none becomes ready', async () => {
    const old = await namesOfPods()
    const outvoted = () =>
      warningsSince(start.time).filter((line) => line.includes('too few nodes at its seeds'))
    // An attempt to join dials four addresses at random. Without a name of their own, the wrong pods can miss each other for minutes.
    const labels = { mistake: 'cluster-name' }
    const service = {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'wrong' },
      spec: { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels, ports: [{ port: 7400 }] },
    }
    const env = [
      { name: 'ROLLCALL_CLUSTER', value: 'other' },
      { name: 'ROLLCALL_JOIN', value: 'rollcall:7400,wrong:7400' },
    ]
    const spec = { template: { metadata: { labels }, spec: { containers: [{ name: 'billing', env }] } } }
    await cluster.run(`echo '${JSON.stringify(service)}' | kubectl create --filename -
      kubectl patch deployment billing --patch '${JSON.stringify({ spec })}'`)
    await expect
      .poll(() => warningsSince(start.time).join('\n'), SLOWLY)
      .toMatch(MISTAKES['cluster name'].cause)
    // Kubernetes divides the new pods between both versions.
    await cluster.run('kubectl scale deployment billing --replicas 5')
    await expect.poll(() => new Set(outvoted().map((line) => line.split(' ')[0])).size, SLOWLY).toBe(2)
    const wrong = outvoted().map((line) => line.split(' ')[0])
    const readyPods = async () =>
      (await cluster.pods()).filter(({ isReady }) => isReady).map(({ name }) => name)
    await expect.poll(readyPods, SLOWLY).toHaveLength(old.length + 2)
    await expectNoFailedCall()
    expect(await readyPods()).toEqual(expect.arrayContaining(old))
    expect((await readyPods()).filter((name) => wrong.includes(name))).toEqual([])
    await cluster.run(
      'kubectl rollout undo deployment billing; kubectl scale deployment billing --replicas 2',
    )
    await settled()
  })

  test('a rollout stalls if a firewall blocks the port of the new pods', async ({ onTestFinished }) => {
    const old = (await cluster.pods()).map(({ address }) => address).join(', ')
    await cluster.run(`nft 'add table ip firewall
      add chain ip firewall pods { type filter hook forward priority 0; }
      add rule ip firewall pods ip saddr { ${old} } ip daddr { ${old} } accept
      add rule ip firewall pods tcp dport 7400 drop'`)
    onTestFinished(async () => {
      await cluster.run('nft delete table ip firewall')
    })
    const cause = /cannot connect to rollcall:7400: no answer.*firewall/
    await expectStall('kubectl rollout restart deployment billing proxy', { billing: cause, proxy: cause })
  })

  test('after a container is killed, calls succeed again, and no pod blames join or the firewall', async () => {
    const victim = await podOf('billing')
    await signal('KILL', victim)
    await expect
      .poll(() => cluster.pods(), SLOWLY)
      .toContainEqual(expect.objectContaining({ name: victim.name, restarts: 1, isReady: true }))
    await expectCallsToRecover()
    expect(warningsSince(start.time).filter((line) => line.includes('cannot connect'))).toEqual([])
  })

  test('calls succeed again while a pod is frozen', async () => {
    const victim = await podOf('orders')
    await signal('STOP', victim)
    await expectCallsToRecover()
    expect(await podOf('orders')).toMatchObject({ container: victim.container })
    await signal('CONT', victim)
    await settled()
  })

  test('after all pods are deleted for a new cluster name, the new ones become ready, and calls succeed again', async () => {
    const old = await namesOfPods()
    await cluster.run(recipe('kubectl patch configmap'))
    await settled()
    expect((await namesOfPods()).filter((name) => old.includes(name))).toEqual([])
    await expectCallsToRecover()
  })

  test('the only pod of a cluster becomes ready', async () => {
    await cluster.run('kubectl scale deployment billing orders proxy --replicas 0')
    await settled()
    await cluster.run('kubectl scale deployment billing --replicas 1')
    await settled()
    expect(await cluster.pods()).toMatchObject([{ app: 'billing', isReady: true }])
  })
})
