import { once } from 'node:events'
import { get } from 'node:http'
import { json } from 'node:stream/consumers'

/** Reads a list from the API of Kubernetes, through the socket of `node.sh`. A start of kubectl costs much more. */
export async function list(folder, path) {
  const [response] = await once(get({ socketPath: `${folder}/api.sock`, path }), 'response')
  return (await json(response)).items
}
