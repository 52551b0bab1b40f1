import { expect, test } from 'vitest'
import { createRegistry } from '../../../../../src/index.ts'
import { CLUSTER } from '../../../../support/cluster-name.ts'
import { waitFor } from '../../../../support/wait-for.ts'

test('the lever of an administrator that has stopped ends when allow no longer lists it', async () => {
  const options = { cluster: CLUSTER, logger: false } as const
  await using admin = await createRegistry(options)
  const administrators = [admin.tracker.id]
  await using node = await createRegistry({ ...options, administrators, join: admin.addresses })
  admin.reload({ administrators })
  admin.levers.pull({ kind: 'freeze', reason: 'an incident', forMs: 3_600_000 })
  await waitFor(() => expect(node.levers.list()).toHaveLength(1))
  await admin.close()
  await waitFor(() => expect(node.tracker.nodes().filter(({ status }) => status === 'up')).toHaveLength(1))
  node.reload({ allow: administrators })
  expect(node.levers.list()).toHaveLength(1)
  node.reload({ allow: [node.tracker.id] })
  expect(node.levers.list()).toEqual([])
})
