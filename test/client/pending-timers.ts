/** Shows whether a closed client leaves timers, each of which would keep a process alive. */
import type { Clock, Timer } from "../../src/base/time/clock.ts";

/** From now on, `timers` has the timers of this clock that have neither fired nor been cancelled. */
export function withPendingTimers<Given extends Clock>(clock: Given) {
  const timers = new Set<Timer>();
  const start = clock.after.bind(clock);
  const after = (delayMs: number, task: () => void): Timer => {
    const timer = start(delayMs, () => {
      timers.delete(timer);
      task();
    });
    timers.add(timer);
    return { cancel: () => (timers.delete(timer), timer.cancel()) };
  };
  return Object.assign(clock, { timers, after });
}
