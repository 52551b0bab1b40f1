// ingress.mjs FOLDER: calls the ready pods of the Service `shop` in turn, ten times a second, and repeats no call.
// It prints a line for each answer: when the call began, and what came.
import { setTimeout as pause } from 'node:timers/promises'
import { list } from './api.mjs'

const SLICES = '/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name=shop'

async function readyHosts() {
  const endpoints = (await list(process.argv[2], SLICES)).flatMap((slice) => slice.endpoints ?? [])
  return endpoints.filter(({ conditions }) => conditions.ready).map(({ addresses }) => addresses[0])
}

async function answerOf(host) {
  if (host === undefined) return 'no proxy is ready'
  try {
    const signal = AbortSignal.timeout(30_000)
    const response = await fetch(`http://${host}:8080/orders`, { method: 'POST', signal })
    return `${response.status} ${await response.text()}`
  } catch (error) {
    return `${host}: ${String(error.cause ?? error)}`
  }
}

async function call(number, host) {
  const at = Date.now()
  process.stdout.write(`${JSON.stringify({ number, at, answer: await answerOf(host) })}\n`)
}

let hosts = []
for (let number = 0; ; number++) {
  if (number % 5 === 0) hosts = await readyHosts()
  void call(number, hosts[number % hosts.length])
  await pause(100)
}
