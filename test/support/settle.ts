/** Waits for 30 turns of the event loop, so that all pending work can finish. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 30; turn++) await new Promise(setImmediate)
}
