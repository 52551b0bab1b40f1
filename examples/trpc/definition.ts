import { defineService } from 'rollcall'

// Billing and its callers share this file. Each procedure is the function `name/0`, because its path is `/trpc/name`.
// So during a rollout, a call of a procedure goes only to the instances that have it.
export const Billing = defineService({
  name: 'Billing',
  version: '2.2.0',
  functions: { 'pay/0': {}, 'refund/0': {} },
})
