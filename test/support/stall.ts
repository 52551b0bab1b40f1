/** Blocks this thread, as a long computation or a suspension does. It needs no CPU. */
export function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
