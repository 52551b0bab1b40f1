import { RollcallError } from '../../base/errors.ts'

/** What the resolver and the policy use of `experimental`, and its type. */
const PARTS = {
  registerResolver: 'function',
  registerLoadBalancerType: 'function',
  createChildChannelControlHelper: 'function',
  endpointHasAddress: 'function',
  parseDuration: 'function',
  statusOrFromValue: 'function',
  statusOrFromError: 'function',
  SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX: 'string',
  'QueuePicker.prototype.pick': 'function',
  'UnavailablePicker.prototype.pick': 'function',
  'LeafLoadBalancer.prototype.startConnecting': 'function',
  'LeafLoadBalancer.prototype.getConnectivityState': 'function',
  'LeafLoadBalancer.prototype.getEndpoint': 'function',
  'LeafLoadBalancer.prototype.getPicker': 'function',
  'LeafLoadBalancer.prototype.exitIdle': 'function',
  'LeafLoadBalancer.prototype.destroy': 'function',
} as const

const partAt = (root: unknown, path: string): unknown =>
  path.split('.').reduce<unknown>((owner, name) => Reflect.get(Object(owner) as object, name), root)

/**
 * Any minor version of grpc-js may change its API `experimental`. A missing part would fail later, in a callback of gRPC,
 * and end the process. Throws `ROLLCALL_PACKAGE_MISMATCH`.
 */
export function checkApi(experimental: unknown): void {
  const missing = Object.entries(PARTS).filter(([path, type]) => typeof partAt(experimental, path) !== type)
  if (missing.length === 0) return
  const names = missing.map(([path]) => `experimental.${path}`).join(', ')
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    `The installed @grpc/grpc-js lacks ${names}. Install a version that has it: npm install @grpc/grpc-js@1.14`,
  )
}
