import {
  Server,
  ServerCredentials,
  type handleUnaryCall,
  type ServerOptions,
  type ServiceDefinition,
} from '@grpc/grpc-js'

const serialize = (text: string): Buffer => Buffer.from(text)
const deserialize = (bytes: Buffer): string => bytes.toString()

/** A gRPC service whose messages are plain text. */
export const ECHO = {
  who: {
    path: '/test.Echo/Who',
    requestStream: false,
    responseStream: false,
    requestSerialize: serialize,
    requestDeserialize: deserialize,
    responseSerialize: serialize,
    responseDeserialize: deserialize,
  },
} as const satisfies ServiceDefinition

/** Starts a gRPC server, by default on a free port. */
export async function listen(
  who: handleUnaryCall<string, string>,
  address = '127.0.0.1:0',
  options: ServerOptions = {},
): Promise<{ server: Server; address: string }> {
  const server = new Server(options)
  server.addService(ECHO, { who })
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync(address, ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  )
  return { server, address: `127.0.0.1:${port}` }
}
