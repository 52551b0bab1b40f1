import { systemClock } from '../base/time/system.ts'
import { TurnLimiter } from '../base/time/turn-limiter.ts'

/** 1,000 watches that reconnect at once block the event loop for 470 ms of CPU without this limit, and 80 ms with it. */
const TASKS_PER_TURN = 32

export const httpTurns = (maxWaiting?: number): TurnLimiter =>
  new TurnLimiter(systemClock, TASKS_PER_TURN, maxWaiting)
