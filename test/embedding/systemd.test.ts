import { expect, test } from 'vitest'
import { readPage, snippetsOf } from '../docs/pages.ts'
import { readRunbook } from '../drills/runbook.ts'
import { projectWith } from '../install/project.ts'
import { followBadRollout } from './bad-rollout.ts'
import { startLoad } from './load.ts'
import { startMachine } from './machine.ts'
import { recipe } from './recipes.ts'
import { bootHost, type Host } from './systemd/host.ts'

const SECRET = '9f86d081884c7d659a2feaa0c55ad015'
const SLOWLY = { interval: 500 }

const runbook = readRunbook('secret-or-identity').steps.filter(({ section }) => section === 'What to do')
const preparation = snippetsOf(readPage('docs/runbooks/index.md')).find(({ code }) =>
  code.includes('OWNER='),
)!

/** Runs a step of the runbook "A secret or an identity is wrong". */
const step = (host: Host, number: number) =>
  host.run(`${preparation.code}
    IDENTITY_BACKUP=/root/identity CURRENT_SECRET=/root/secret NEW_SECRET=/root/new-secret
    ${runbook[number - 1]!.code}`)

const property = (host: Host, name: string) => host.run(`systemctl show billing --value --property ${name}`)
const journal = (host: Host) => host.run('journalctl --unit billing --output cat')
const upNodes = async (host: Host) => {
  const nodes = await host.run(
    `${preparation.code}runuser -u billing -- rollcall nodes --json --socket $SOCKET`,
  )
  return JSON.parse(nodes).flatMap(({ id, status }) => (status === 'up' ? [id] : [])) as string[]
}

test('the unit of examples/deploy starts, restarts without a failed call, and fits the runbook', async () => {
  const [machine, files] = await Promise.all([startMachine({}), projectWith('')])
  await machine.run(`chmod 755 '${files}'
    ip link add lan up type bridge; ip address add 10.0.0.254/24 dev lan`)
  const [first, second] = await Promise.all([
    bootHost(machine, 'first', '10.0.0.1', files),
    bootHost(machine, 'second', '10.0.0.2', files),
  ])
  const install = `echo ${SECRET} >secret; chmod 600 secret
    mkdir /opt/billing; cp -r /mnt/node_modules /opt/billing; cd /opt/billing; echo '{}' >package.json
    secret=/root/secret
    ${recipe('useradd')}`

  // Nobody answers the first host. The starts of the second host fail more than five times in a row.
  await second.run(`mkdir /etc/systemd/system/billing.service.d
    printf '[Service]\\nExecStartPre=/usr/bin/test -e /etc/is-online\\nRestartSec=100ms' >/etc/systemd/system/billing.service.d/late.conf`)
  // A host name in `join` does not show at once that it means the host itself.
  const byName = install.replace('systemctl enable', 'sed -i s/10.0.0.1:/first:/ /etc/billing/env; $&')
  await Promise.all([first.run(byName), expect(second.run(install)).rejects.toThrow('billing.service')])
  expect(await property(first, 'ActiveState')).toBe('active')
  expect(Number(await property(second, 'NRestarts'))).toBeGreaterThan(5)
  await second.run('touch /etc/is-online')
  await expect.poll(() => property(second, 'ActiveState'), SLOWLY).toBe('active')
  await second.run('rm -r /etc/systemd/system/billing.service.d; systemctl daemon-reload')

  const score = await first.run(
    'systemd-analyze security --offline true /etc/systemd/system/billing.service | tail -n 1',
  )
  expect(Number(/\d+\.\d/.exec(score)?.[0])).toBeLessThan(2)

  const caller = `ROLLCALL_CLUSTER=shop ROLLCALL_SECRET=${SECRET} ROLLCALL_LISTEN=10.0.0.254:7400 ROLLCALL_JOIN=10.0.0.1:7400,10.0.0.2:7400`
  const load = await startLoad(machine, undefined, `${caller} node`)
  await load.sees(2)
  for (const host of [first, second, first, second]) await host.run('systemctl restart billing')
  await load.sees(2, 4)
  await load.expectNoLoss()

  const ids = (await upNodes(first)).sort()
  expect(ids).toHaveLength(3)
  const expectAllUp = async () => {
    await expect.poll(() => property(second, 'ActiveState'), SLOWLY).toBe('active')
    await expect.poll(async () => (await upNodes(second)).sort(), SLOWLY).toEqual(ids)
  }
  const crashed = await property(second, 'MainPID')
  await second.run(`kill -KILL ${crashed}`)
  await expect.poll(() => property(second, 'MainPID')).not.toBe(crashed)
  await expectAllUp()

  await second.run(`install -m 600 /var/lib/billing/identity identity; echo damaged >/var/lib/billing/identity
    systemctl restart --no-block billing`)
  await expect.poll(() => journal(second), SLOWLY).toContain('ROLLCALL_IDENTITY_FILE')
  await step(second, 1)
  await expectAllUp()

  // A host that the others refuse does not pass for the first one, so a rolling restart stops there.
  await second.run('echo the-secret-of-last-year >/etc/billing/secret; systemctl restart --no-block billing')
  const invocation = async () => `_SYSTEMD_INVOCATION_ID=${await property(second, 'InvocationID')}`
  await expect.poll(() => property(second, 'ActiveState')).toBe('activating')
  await expect.poll(async () => second.run(`journalctl ${await invocation()}`), SLOWLY).toContain('is alone')
  expect(await step(second, 2)).toContain('other-secret')
  expect(await property(second, 'ActiveState')).toBe('activating')
  await step(second, 3)
  await expectAllUp()

  for (const host of [first, second]) {
    await host.run('echo the-secret-of-next-year >new-secret; chmod 600 new-secret')
    await step(host, 4)
  }
  await second.run('systemctl restart billing')
  expect(await upNodes(second)).toContain((await upNodes(first))[0])

  // The caller lists no administrator. It would ignore the lever, and the command would exit with 1.
  await load.kill()
  const variable = await first.run(`cd /opt/billing; ${recipe('rollcall-admin.service')}`)
  await first.run('systemctl restart billing')
  await second.run(`echo '${variable}' >>/etc/billing/env
    sed -i.good 's/2.1.0/2.2.0/; s/response.end/response.writeHead(500).end/' /opt/billing/server.js
    systemctl restart billing`)
  await followBadRollout({
    platform: 'systemd',
    run: first.run,
    onOtherNode: (args) => `${preparation.code}runuser -u billing -- rollcall ${args} --socket $SOCKET`,
    rollBack: (script) => second.run(`mv /opt/billing/server.js{.good,}; ${script}`),
  })

  // A host whose probe fails is not ready, also if no seed answers it. The short limit only saves time.
  await first.run('systemctl stop billing')
  await second.run(`sed -i '/^await serve/s/)$/, { health: { readiness: () => false } })/' /opt/billing/server.js
    sed -i s/StartSec=60/StartSec=18/ /etc/systemd/system/billing.service; systemctl daemon-reload`)
  await expect(second.run('systemctl restart billing')).rejects.toThrow('timeout was exceeded')
})
