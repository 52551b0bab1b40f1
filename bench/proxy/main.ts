import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../test/support/free-port.ts'
import { Fleet, until } from '../../test/processes/fleet.ts'
import { LAST_RELEASE, releasedProject } from '../../test/released/project.ts'
import { bundled, projectWithPackage } from '../../test/support/bundled.ts'
import { firstMissing } from '../../test/support/programs.ts'
import { startBackend } from '../calls/backend.ts'
import { CASES } from '../calls/cases.ts'
import { formatTime, tableOfRecords } from '../markdown.ts'
import type { WorkerCommands } from './worker.ts'
import { publish } from '../record/publish.ts'
import { medianOf } from '../runs.ts'
import { expectEqual } from '../services.ts'

// The proxy beside its last release, nginx, httpxy and bare undici before the same server. Then a storm.

const ROUNDS = 3
/** Of each proxy in Node. Two processes with the same code can differ by a fifth. */
const PROCESSES = 3
const STORM_SECONDS = 2
/**
 * V8 drops the optimised code of a process that has been idle for about ten seconds, and its next requests cost over twice as much.
 * So each proxy is measured right after its own warm-up.
 */
const WARM_UP_SECONDS = 10
const UNITS: Readonly<Record<string, number>> = { us: 1, ms: 1_000, s: 1_000_000 }

/** Runs wrk. Throws if a request fails. */
async function load(url: string, connections: number, seconds = 1) {
  const { stdout } = await promisify(execFile)('wrk', [
    '-t1',
    `-c${connections}`,
    `-d${seconds}s`,
    '--timeout=10s',
    '--latency',
    url,
  ])
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`requests to ${url} failed:\n${stdout}`)
  const latencyUs = (percent: number): number => {
    const [, value, unit = ''] = new RegExp(`${percent}% +([\\d.]+)(\\w+)`).exec(stdout) ?? []
    return Number(value) * (UNITS[unit] ?? NaN)
  }
  return {
    requests: Number(/(\d+) requests in/.exec(stdout)?.[1]),
    perSecond: Number(/Requests\/sec: +([\d.]+)/.exec(stdout)?.[1]),
    p50Us: latencyUs(50),
    p99Us: latencyUs(99),
  }
}

async function startNginx(target: string, folder: string) {
  const port = await freePort()
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path "${folder}";`,
  )
  const config = `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; keepalive_requests 1000000; ${temporary.join(' ')}
      upstream web { server ${new URL(target).host}; keepalive 64; }
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://web; proxy_http_version 1.1;
        proxy_set_header Connection ""; proxy_set_header X-Forwarded-For $remote_addr; } } }`
  await writeFile(join(folder, 'nginx.conf'), config)
  const child = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' })
  const url = `http://127.0.0.1:${port}`
  await until(
    () =>
      fetch(url).then(
        ({ ok }) => ok,
        () => false,
      ),
    { what: 'nginx answers' },
  )
  return { url, child }
}

type Worker = ReturnType<Fleet<WorkerCommands>['spawn']>

/** Calm and storm take turns, with the same instances. The writer shares the cores, so the proxy's own CPU time says most. */
async function compareStorm(url: string, proxy: Worker, writer: Worker): Promise<void> {
  const measure = async (stormMs: number) => {
    const before = await proxy.ask('usage')
    const [result] = await Promise.all([load(url, 32, STORM_SECONDS), writer.ask('storm', stormMs)])
    const after = await proxy.ask('usage')
    return {
      ...result,
      cpuUs: (after.cpuUs - before.cpuUs) / result.requests,
      changes: (after.changes - before.changes) / STORM_SECONDS,
    }
  }
  type Sample = Awaited<ReturnType<typeof measure>>
  const calm: Sample[] = []
  const storm: Sample[] = []
  await load(url, 32, WARM_UP_SECONDS)
  // This lets Node compile the code that receives changes.
  for (let round = 0; round < ROUNDS; round++) await measure(STORM_SECONDS * 1_000)
  for (let round = 0; round < ROUNDS; round++) {
    calm.push(await measure(0))
    storm.push(await measure(STORM_SECONDS * 1_000))
  }
  const median = (samples: readonly Sample[], field: keyof Sample): number =>
    medianOf(samples, (sample) => sample[field])
  const row = (samples: readonly Sample[]) => ({
    'changes per second': Math.round(median(samples, 'changes')),
    'CPU for a request': formatTime(median(samples, 'cpuUs') / 1_000),
    ratio: (median(samples, 'cpuUs') / median(calm, 'cpuUs')).toFixed(2),
    'requests per second': Math.round(median(samples, 'perSecond')),
    p99: formatTime(median(samples, 'p99Us') / 1_000),
  })
  publish('proxy storm', tableOfRecords('service', { calm: row(calm), storm: row(storm) }))
}

interface Contender {
  readonly url: string
  /** Its process, if that can tell its CPU time. */
  readonly worker?: Worker
}

async function measureOnce({ url, worker }: Contender) {
  const cpuUs = async (): Promise<number> => (await worker?.ask('usage'))?.cpuUs ?? NaN
  const before = await cpuUs()
  const { perSecond, requests } = await load(url, 32)
  return { perSecond, cpuUs: ((await cpuUs()) - before) / requests, us: (await load(url, 1)).p50Us }
}

/** The first one is the server itself, and the last one has the ratios 1. */
async function compareProxies(
  starts: Readonly<Record<string, () => Contender | Promise<Contender>>>,
): Promise<void> {
  const samples = new Map<string, Awaited<ReturnType<typeof measureOnce>>[]>()
  for (let count = 0; count < PROCESSES; count++) {
    for (const [name, start] of Object.entries(starts)) {
      const contender = await start()
      const { url, worker } = contender
      const { length } = await (await fetch(url)).text()
      expectEqual(`the length of the answer of ${url}`, length, CASES['a small GET'].answerBytes)
      await load(url, 32, worker === undefined ? 2 : WARM_UP_SECONDS)
      for (let round = 0; round < ROUNDS; round++)
        samples.getOrInsert(name, []).push(await measureOnce(contender))
      await worker?.kill()
    }
  }
  const medians = [...samples].map(([name, runs]) => ({
    name,
    perSecond: medianOf(runs, (run) => run.perSecond),
    cpuUs: medianOf(runs, (run) => run.cpuUs),
    us: medianOf(runs, (run) => run.us),
  }))
  const [directUs, own] = [medians[0]?.us ?? NaN, medians.at(-1) ?? { perSecond: NaN, us: NaN }]
  const rows = medians.map(
    ({ name, perSecond, cpuUs, us }) =>
      [
        name,
        {
          'requests per second': Math.round(perSecond),
          ratio: (perSecond / own.perSecond).toFixed(2),
          'added latency': `${Math.round(us - directUs)} µs`,
          'its ratio': ((us - directUs) / (own.us - directUs)).toFixed(2),
          'CPU for a request': Number.isNaN(cpuUs) ? '–' : formatTime(cpuUs / 1_000),
        },
      ] as const,
  )
  console.log(tableOfRecords('proxy', Object.fromEntries(rows)))
  // The manual describes this version, so it leaves out the last release, and the ratios that compare with it.
  const recorded = rows
    .filter(([name]) => !/^rollcall \d/.test(name))
    .map(([name, { ratio: _ratio, 'its ratio': _latencyRatio, ...figures }]) => [name, figures] as const)
  publish('proxy', tableOfRecords('proxy', Object.fromEntries(recorded)))
}

async function compare(): Promise<void> {
  const [project, released] = [await projectWithPackage(), await releasedProject(LAST_RELEASE)]
  const manifest = await readFile(join(released, 'node_modules/rollcall/package.json'), 'utf8')
  const { version } = JSON.parse(manifest) as { version: string }
  const workers = new Fleet<WorkerCommands>(await bundled(new URL('./worker.ts', import.meta.url)))
  const { cluster, address, end } = await startBackend()
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-nginx-'))
  const nginx = await startNginx(address, folder)
  try {
    const inWorker = (start: (worker: Worker) => Promise<string>) => async (): Promise<Contender> => {
      const worker = workers.spawn()
      return { url: await start(worker), worker }
    }
    await compareProxies({
      'no proxy': () => ({ url: address }),
      nginx: () => ({ url: nginx.url }),
      httpxy: inWorker((worker) => worker.ask('httpxyProxy', address)),
      'bare undici': inWorker((worker) => worker.ask('undiciProxy', address)),
      [`rollcall ${version}`]: inWorker((worker) => worker.ask('rollcallProxy', released, cluster)),
      rollcall: inWorker((worker) => worker.ask('rollcallProxy', project, cluster)),
    })

    const proxy = workers.spawn()
    const url = await proxy.ask('rollcallProxy', project, cluster)
    const writer = workers.spawn()
    await writer.ask('prepareStorm', project, cluster)
    await compareStorm(url, proxy, writer)
  } finally {
    if (nginx.child.kill()) await once(nginx.child, 'exit')
    await Promise.all([workers.end(), end(), rm(folder, { recursive: true })])
  }
}

const missing = firstMissing(['wrk', 'nginx'])
if (missing === undefined) await compare()
else console.log(`The comparison is skipped: ${missing} is missing (Debian's packages wrk and nginx-light).`)
