/** Throttles background work, so that writes get their share of the thread and the disk. */
import { limits } from "../limits.ts";
import { type Clock, delay } from "./clock.ts";

export interface Pace {
  readonly clock: Clock;
  /** The length of a pause, relative to the work before it. */
  pauseRatio(): number;
  /** Grows while the node writes. Work on an idle node never pauses. */
  writesCount(): number;
}

/** Pauses between steps. The time that the caller spends on a step does not count as work. */
export async function* paced<T>(steps: AsyncIterable<T>, pace: Pace): AsyncGenerator<T> {
  const { clock } = pace;
  let workedMs = 0;
  let writesCount = pace.writesCount();
  let resumedMs = clock.monotonicMs();
  for await (const step of steps) {
    workedMs += clock.monotonicMs() - resumedMs;
    yield step;
    if (workedMs >= limits.pacedSliceMs) {
      const pauseMs = Math.min(workedMs * pace.pauseRatio(), limits.pacedPauseMaxMs);
      if (pauseMs > 0 && pace.writesCount() > writesCount) await delay(clock, pauseMs);
      workedMs = 0;
      writesCount = pace.writesCount();
    }
    resumedMs = clock.monotonicMs();
  }
}
