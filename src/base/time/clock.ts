/**
 * The source of time for all core code. `SystemClock` is the real clock; the simulator's clock
 * advances only when nothing is left to run.
 */
export interface Clock {
  /** Whole milliseconds since 1970-01-01 UTC. May jump forward or backward. */
  wallMs(): number;
  /** Fractional milliseconds since an arbitrary start. Never decreases. */
  monotonicMs(): number;
  /**
   * Runs `task` once, after at least `delayMs`, which may be any length. After a stall of the
   * process, pending input is read first. The timer keeps the process alive only with `keepsAlive`.
   * Timers that are due within a few milliseconds of each other may run in any order.
   */
  after(delayMs: number, task: () => void, keepsAlive?: boolean): Timer;
  /**
   * Like {@link after}, for a periodic check that has nothing to do while the system is idle. The
   * clock may postpone the task during idle time, up to `latestMs` from now. A clock may implement
   * this only if it never stalls and knows about every change of its wall time.
   */
  afterOrLater?(delayMs: number, task: () => void, latestMs: number): Timer;
  /** Runs `task` once in the next turn of the event loop, after ready input has been read. */
  soon(task: () => void): void;
  /** @internal The clock that a database uses instead, so that its timers differ from the program's. */
  forDatabase?(): Clock;
  /** @internal Lets `VirtualClock.until` see a database, until the returned function is called. */
  watch?(user: ClockUser): () => void;
}

/** A database, as its clock sees it. */
export interface ClockUser {
  /** The number of steps and handlers whose code is running. */
  handlersCount(): number;
  /** A line for each of its first unfinished runs, which says what that waits for. */
  describeWaits(): Promise<string[]>;
}

/** The result of `Clock.after`. */
export interface Timer {
  /**
   * Prevents the task from running. Does nothing if it has already run.
   * @example clock.after(60_000, () => console.log("too late")).cancel();
   */
  cancel(): void;
}

/** Schedules a periodic check, with {@link Clock.afterOrLater} if the clock implements it. */
export function checkAfter(
  clock: Clock,
  delayMs: number,
  task: () => void,
  latestMs = Infinity,
): Timer {
  return clock.afterOrLater?.(delayMs, task, latestMs) ?? clock.after(delayMs, task);
}

/** A timer this late means that the process stalled: SIGSTOP, a paused container, a migration. */
export const processStallMs = 1_000;

/**
 * Like {@link Clock.after}, for idle timeouts. The timer restarts after a stall of this process,
 * because no input could be read during the stall.
 */
export function afterSilence(clock: Clock, maxMs: number, task: () => void): Timer {
  const dueMs = clock.monotonicMs() + maxMs;
  let timer = clock.after(maxMs, () => {
    if (clock.monotonicMs() - dueMs > processStallMs) timer = afterSilence(clock, maxMs, task);
    else task();
  });
  return { cancel: () => timer.cancel() };
}

/** Resolves one event loop turn later. Long-running work awaits it to let other tasks run. */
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

/**
 * Like {@link delay}, for a wait in which input must be read. A stall of this process uses up a
 * quarter of it at most, so it still ends on a machine that stalls all the time. It ends early once
 * `isWaiting` returns false.
 */
export async function delayInTicks(
  clock: Clock,
  delayMs: number,
  isWaiting = (): boolean => true,
): Promise<void> {
  for (let leftMs = delayMs; leftMs > 0 && isWaiting();) {
    const startMs = clock.monotonicMs();
    await delay(clock, 1);
    leftMs -= Math.min(clock.monotonicMs() - startMs, delayMs / 4);
  }
}
