import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../test/support/free-port.ts'
import { until } from '../test/processes/fleet.ts'
import { firstMissing } from '../test/support/programs.ts'
import { startBackend } from './calls/backend.ts'
import { quantile } from './cluster/report.ts'
import { formatTime, tableOfRecords } from './markdown.ts'
import { publish } from './record/publish.ts'
import { expectEqual } from './services.ts'

// The proxy beside nginx and bare httpxy, each with one process, before the same server. Then a storm.

const ROUNDS = 3
const STORM_SECONDS = 2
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

type Worker = ReturnType<Awaited<ReturnType<typeof startBackend>>['workers']['spawn']>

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
  // This opens the connections, and lets Node compile the code that receives changes.
  for (let round = 0; round < ROUNDS; round++) await measure(STORM_SECONDS * 1_000)
  for (let round = 0; round < ROUNDS; round++) {
    calm.push(await measure(0))
    storm.push(await measure(STORM_SECONDS * 1_000))
  }
  const median = (samples: readonly Sample[], field: keyof Sample): number =>
    quantile(
      samples.map((sample) => sample[field]),
      0.5,
    )
  const row = (samples: readonly Sample[]) => ({
    'changes per second': Math.round(median(samples, 'changes')),
    'CPU for a request': formatTime(median(samples, 'cpuUs') / 1_000),
    ratio: (median(samples, 'cpuUs') / median(calm, 'cpuUs')).toFixed(2),
    'requests per second': Math.round(median(samples, 'perSecond')),
    p99: formatTime(median(samples, 'p99Us') / 1_000),
  })
  publish('proxy storm', tableOfRecords('service', { calm: row(calm), storm: row(storm) }))
}

async function compare(): Promise<void> {
  const { workers, cluster, address, answer, end } = await startBackend()
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-nginx-'))
  const nginx = await startNginx(address, folder)
  try {
    const proxy = workers.spawn()
    const urls = {
      'no proxy': address,
      nginx: nginx.url,
      httpxy: await workers.spawn().ask('httpxyProxy', address),
      rollcall: await proxy.ask('rollcallProxy', cluster),
    }
    const samples = Object.entries(urls).map(([name, url]) => ({
      name,
      url,
      perSecond: [] as number[],
      us: [] as number[],
    }))
    for (const { url } of samples) {
      expectEqual(`the answer of ${url}`, await (await fetch(url)).text(), answer)
      await load(url, 32, 2)
    }
    for (let round = 0; round < ROUNDS; round++) {
      for (const { url, perSecond, us } of samples) {
        perSecond.push((await load(url, 32)).perSecond)
        us.push((await load(url, 1)).p50Us)
      }
    }
    const medians = samples.map(({ name, perSecond, us }) => ({
      name,
      perSecond: quantile(perSecond, 0.5),
      us: quantile(us, 0.5),
    }))
    const [directUs, own] = [medians[0]?.us ?? NaN, medians.at(-1) ?? { perSecond: NaN, us: NaN }]
    const rows = medians.map(
      ({ name, perSecond, us }) =>
        [
          name,
          {
            'requests per second': Math.round(perSecond),
            ratio: (perSecond / own.perSecond).toFixed(2),
            'added latency': `${Math.round(us - directUs)} µs`,
            'its ratio': ((us - directUs) / (own.us - directUs)).toFixed(2),
          },
        ] as const,
    )
    publish('proxy', tableOfRecords('proxy', Object.fromEntries(rows)))

    const writer = workers.spawn()
    await writer.ask('prepareStorm', cluster)
    await compareStorm(urls.rollcall, proxy, writer)
  } finally {
    if (nginx.child.kill()) await once(nginx.child, 'exit')
    await Promise.all([end(), rm(folder, { recursive: true })])
  }
}

const missing = firstMissing(['wrk', 'nginx'])
if (missing === undefined) await compare()
else console.log(`The comparison is skipped: ${missing} is missing (Debian's packages wrk and nginx-light).`)
