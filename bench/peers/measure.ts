/** No system takes half as long. */
const LONGEST_MS = 180_000

// Node removes servers and files of the measurement only at an orderly exit.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

/** Opens a cluster of a system, does the work, and ends the cluster. Ends this process if that takes too long. */
export async function measure<Cluster extends { end(): Promise<void> }, Result>(
  system: { readonly name: string; open(): Promise<Cluster> },
  work: (cluster: Cluster) => Promise<Result>,
): Promise<Result> {
  console.log(`measuring: ${system.name}`)
  const late = setTimeout(() => {
    throw new Error(`${system.name}: not finished after ${LONGEST_MS} ms`)
  }, LONGEST_MS)
  const cluster = await system.open()
  const result = await work(cluster)
  await cluster.end()
  clearTimeout(late)
  return result
}
