import { Monitor } from '../../src/index.ts'

const kept: Monitor[] = []

/** A monitor that stays open. The garbage collector closes one that nobody keeps, at any moment of a test. */
export function keptMonitor(): Monitor {
  const monitor = new Monitor()
  kept.push(monitor)
  return monitor
}
