import type { CallOptions, Instance } from '../../registry/api/types.ts'
import { NOTHING } from '../../registry/definition/definition.ts'
import { functionOfPath } from '../../registry/api/function-of-path.ts'
import type { CallPlan } from './options.ts'

/** An instance, or a definition. */
type Declaration = Pick<Instance, 'functions' | keyof CallOptions>

/** The time-out and retries of a request: its own, or else those declared for its function, or else those for all calls. */
export function callOptionsFor(plan: CallPlan, path: string, declaration: Declaration): CallOptions {
  const declared = declaration.functions === NOTHING ? declaration : declaredFor(plan, path, declaration)
  if (plan.timeoutMs === undefined && plan.retry === undefined) return declared
  return { timeoutMs: plan.timeoutMs ?? declared.timeoutMs, retry: plan.retry ?? declared.retry }
}

function declaredFor(plan: CallPlan, path: string, declaration: Declaration): CallOptions {
  const fn = plan.lookup?.function ?? functionOfPath(path, plan.basePath)
  return (Object.hasOwn(declaration.functions, fn) ? declaration.functions[fn] : undefined) ?? declaration
}

/** The time of all attempts and pauses, ms. */
export const totalMs = ({ timeoutMs, retry: { limit, afterMs } }: CallOptions): number =>
  timeoutMs + limit * (afterMs + timeoutMs)
