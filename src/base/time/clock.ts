/**
 * Time for all code below the surfaces. `SystemClock` is the real clock; the simulator's clock
 * advances only when nothing is left to run.
 */
export interface Clock {
  /** Milliseconds since 1970-01-01 UTC, whole. May jump either way. */
  wallMs(): number;
  /** Milliseconds since an arbitrary start, with a fraction. Never goes back. */
  monotonicMs(): number;
  /**
   * Runs `task` once, after at least `delayMs`, which may be any length. After a stall of the
   * process, pending input is read first. The timer keeps the process alive only with `keepsAlive`.
   */
  after(delayMs: number, task: () => void, keepsAlive?: boolean): Timer;
  /**
   * As {@link after}, for a periodic check that finds nothing new while nothing else happens. The
   * clock may postpone it through idle time, until `latestMs` from now. Only a clock that never
   * stalls, and knows of every change of its wall time, may have this method.
   */
  afterOrLater?(delayMs: number, task: () => void, latestMs: number): Timer;
  /** Runs `task` once in the next turn of the event loop, after ready input has been read. */
  soon(task: () => void): void;
}

/** The result of `Clock.after`. */
export interface Timer {
  /** The task will not run; nothing happens if it has run. */
  cancel(): void;
}

/** Sets the timer of a periodic check: {@link Clock.afterOrLater} if the clock has it. */
export function checkAfter(
  clock: Clock,
  delayMs: number,
  task: () => void,
  latestMs = Infinity,
): Timer {
  return clock.afterOrLater?.(delayMs, task, latestMs) ?? clock.after(delayMs, task);
}

/** A timer this late means that the process stalled: SIGSTOP, a paused container, a migration. */
export const standstillMs = 1_000;

/** As {@link Clock.after}, for idle timeouts. It restarts after a stall, which blocks input. */
export function afterSilence(clock: Clock, maxMs: number, task: () => void): Timer {
  const dueMs = clock.monotonicMs() + maxMs;
  let timer = clock.after(maxMs, () => {
    if (clock.monotonicMs() - dueMs > standstillMs) timer = afterSilence(clock, maxMs, task);
    else task();
  });
  return { cancel: () => timer.cancel() };
}

/** Resolves one turn of the event loop later: how long work in slices lets others run. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    clock.soon(resolve);
  });
}

/** Resolves after `delayMs`, and keeps the process alive until then. */
export function delay(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    clock.after(delayMs, resolve, true);
  });
}
