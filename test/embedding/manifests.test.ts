import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { startMachine } from './machine.ts'
import { recipe } from './recipes.ts'

const SECRET = '9f86d081884c7d659a2feaa0c55ad015'
const API_SERVER =
  `kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens
  --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none
  --service-cluster-ip-range 10.0.0.0/24 --service-account-issuer test
  --service-account-key-file key --service-account-signing-key-file key`.replaceAll('\n', '')
const KUBECTL = `kubectl() {
  command kubectl --server https://127.0.0.1:6443 --certificate-authority certs/apiserver.crt --token test --warnings-as-errors "$@"
}`

// It needs no kubelet, so it also runs where the test with real pods is skipped.
test('an API server accepts the manifests as restricted, and each pod would get its options', async () => {
  const machine = await startMachine({ tokens: 'test,test,1,system:masters', 'secrets/rollcall': SECRET })
  const run = (script: string) => machine.run(`${KUBECTL}\n${script}`)
  await run(`cp -r '${resolve('examples/deploy/kubernetes')}' .; openssl genrsa -out key 2048`)
  await machine.start('etcd')
  await machine.start(API_SERVER)
  await expect.poll(() => run('kubectl get --raw /readyz'), { interval: 1_000 }).toBe('ok')
  await run('kubectl label namespace default pod-security.kubernetes.io/warn=restricted')
  await run(recipe('kubectl apply'))

  const spoil = (change: string) =>
    run(`sed '${change}' kubernetes/billing.yaml | kubectl apply --dry-run=server -f -`)
  await expect(spoil('s/readinessProbe/readyProbe/')).rejects.toThrow('unknown field')
  await expect(spoil('/runAsNonRoot/d')).rejects.toThrow('PodSecurity')

  const get = async (what: string) => JSON.parse(await run(`kubectl get ${what} --output json`))
  const { items } = await get('deployments')
  expect(items).toHaveLength(3)
  for (const deployment of items) {
    // What the kubelet would give the container, below the folder `root`.
    const { containers, volumes } = deployment.spec.template.spec
    const { name, secret } = volumes.find((volume) => volume.secret)
    const { mountPath } = containers[0].volumeMounts.find((mount) => mount.name === name)
    const root = deployment.metadata.name
    for (const [key, value] of Object.entries<string>((await get(`secret ${secret.secretName}`)).data))
      await machine.write({ [`${root}${mountPath}/${key}`]: atob(value) })
    const { data } = await get(`configmap ${containers[0].envFrom[0].configMapRef.name}`)
    const env = JSON.stringify({ ...data, ROLLCALL_SECRET_FILE: `${root}${data.ROLLCALL_SECRET_FILE}` })
    const options = await run(`node -p 'JSON.stringify(require("rollcall").optionsFromEnv(${env}))'`)
    expect(JSON.parse(options)).toMatchObject({
      secret: SECRET,
      requireSeedMajority: true,
    })
  }
})
