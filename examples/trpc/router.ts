import { initTRPC, TRPCError } from '@trpc/server'
import { z } from 'zod'

// The functions of Billing. Callers import only the type `Router`.

const { router, procedure } = initTRPC.create()
const invoice = z.object({ id: z.number() })

export const billingRouter = router({
  pay: procedure.input(invoice).mutation(({ input: { id } }) => {
    // tRPC answers this with 404, which does not count against the instance. An unexpected error gives 500, which does.
    if (id < 1) throw new TRPCError({ code: 'NOT_FOUND', message: `there is no invoice ${id}` })
    return { id, state: 'paid' }
  }),
  refund: procedure.input(invoice).mutation(({ input: { id } }) => ({ id, state: 'refunded' })),
})

export type Router = typeof billingRouter
