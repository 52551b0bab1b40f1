import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { vi } from 'vitest'
import { emptyFolder, shell, USER_ENV, writeFiles } from '../../install/project.ts'
import { firstMissing, mustSkip } from '../../support/programs.ts'
import { list } from './api.mjs'
import { sandboxImage } from './images.ts'
import { followLogs } from './pod-logs.ts'
import { NETWORK_PLUGINS, NODE_ADDRESS, POD_RANGE, settingsFor } from './settings.ts'

const PROGRAMS = [
  'kube-apiserver kube-controller-manager kube-scheduler kubelet kubectl etcd coredns',
  'containerd ctr runc busybox ip nft openssl',
].flatMap((names) => names.split(' '))

/** What the test reads of a deployment or a pod. */
interface Resource {
  metadata: { name: string; generation: number; labels: { app: string }; deletionTimestamp?: string }
  spec: { replicas: number }
  status: {
    observedGeneration?: number
    updatedReplicas?: number
    podIP?: string
    containerStatuses?: [{ ready: boolean; restartCount: number; containerID?: string }]
  }
}

interface Call {
  number: number
  /** When it began, ms since the epoch. */
  at: number
  answer: string
}

const beside = (name: string) => fileURLToPath(new URL(name, import.meta.url))

/** Whether this machine cannot run a kubelet. It then prints why. */
export function lacksKubelet(skipped: string): boolean {
  // CI can install what is missing, but it cannot change the kernel.
  if (!existsSync('/sys/fs/cgroup/cpu/cpu.shares')) {
    process.stdout.write(`      ${skipped}: this machine has no cgroup v1\n`)
    return true
  }
  if (process.getuid?.() !== 0) return mustSkip(skipped, 'a kubelet needs root')
  const missing = existsSync(NETWORK_PLUGINS) ? firstMissing(PROGRAMS) : NETWORK_PLUGINS
  return mustSkip(
    skipped,
    missing && `${missing} is missing. test/embedding/vitest.config.ts lists the packages`,
  )
}

/** A Kubernetes of one node, with real pods. It has no kube-proxy, so cluster IPs do not work. */
export class Cluster {
  readonly folder: string
  readonly logs: ReturnType<typeof followLogs>
  readonly #node
  readonly #ended: Promise<unknown>
  readonly #env: NodeJS.ProcessEnv
  /** The arguments of nsenter that lead into the node. */
  #enter: string[] = []

  private constructor(folder: string) {
    this.folder = folder
    this.logs = followLogs(`${folder}/logs`)
    // Without the variables of this process, which may name a proxy or another cluster.
    this.#env = { PATH: USER_ENV['PATH'], HOME: folder, KUBECONFIG: `${folder}/kubeconfig` }
    this.#node = spawn('bash', [beside('node.sh'), NODE_ADDRESS, POD_RANGE], {
      cwd: folder,
      env: this.#env,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#ended = once(this.#node, 'exit')
  }

  static async create(): Promise<Cluster> {
    const folder = await emptyFolder()
    await writeFiles(folder, settingsFor(folder))
    return new Cluster(folder)
  }

  /** Resolves when pods can run. */
  async started(): Promise<void> {
    await Promise.race([once(this.#node.stdout, 'data'), this.#ended])
    if (this.#node.exitCode !== null) throw new Error('node.sh has failed')
    // The script starts unshare, which starts the first process of the node.
    const childOf = (pid?: number) => parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'))
    this.#enter = [`--target=${childOf(childOf(this.#node.pid))}`, '--net', '--mount', '--pid']
    const options = { timeout: 90_000, interval: 500 }
    await vi.waitFor(() => this.#list('/api/v1/nodes'), options)
    await this.load(await sandboxImage())
    await vi.waitFor(() => this.run('kubectl wait --for condition=Ready node/test-node'), options)
    await vi.waitFor(() => this.run('kubectl get serviceaccount default'), options)
  }

  /** Runs a script on the node, in `folder`, and returns its output. kubectl fails if it gets a warning. */
  run(script: string): Promise<string> {
    const kubectl = 'kubectl() { command kubectl --warnings-as-errors "$@"; }'
    const env = Object.entries(this.#env).map(([name, value]) => `${name}='${value}'`)
    return shell('.', `nsenter ${this.#enter.join(' ')} env -i ${env.join(' ')} bash -ec "$script"`, {
      script: `cd; ${kubectl}\n${script}`,
    })
  }

  async load(image: string): Promise<void> {
    await this.run(`ctr --namespace k8s.io images import '${image}'`)
  }

  #list(path: string) {
    return list(this.folder, path) as Promise<Resource[]>
  }

  deployments() {
    return this.#list('/apis/apps/v1/deployments')
  }

  async pods() {
    return (await this.#list('/api/v1/pods')).map(({ metadata, status }) => ({
      name: metadata.name,
      app: metadata.labels.app,
      address: status.podIP,
      isReady: status.containerStatuses?.[0].ready === true && metadata.deletionTimestamp === undefined,
      restarts: status.containerStatuses?.[0].restartCount,
      container: status.containerStatuses?.[0].containerID?.replace('containerd://', ''),
    }))
  }

  /** Starts `ingress.mjs`. The list grows in the order of the calls, and has holes for those that are open. */
  startCalls() {
    const calls: (Call | undefined)[] = []
    const command = [...this.#enter, process.execPath, beside('ingress.mjs'), this.folder]
    const { stdout } = spawn('nsenter', command, { env: this.#env, stdio: ['ignore', 'pipe', 'inherit'] })
    createInterface({ input: stdout }).on('line', (line) => {
      const call = JSON.parse(line) as Call
      calls[call.number] = call
    })
    return calls
  }

  /** Ends every process of the node. */
  async stop(): Promise<void> {
    this.logs.stop()
    this.#node.stdin.end()
    await this.#ended
  }
}
