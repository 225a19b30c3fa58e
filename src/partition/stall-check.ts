/**
 * Detects a replica that applies nothing although requests wait for it. Raft's own timers miss this
 * case, because a replica that cannot write its log still exchanges heartbeats.
 */
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";

/** Longer than an election or a slow sync, through which requests wait. */
const stallMaxTicks = 7;
/** The limit if the cause is known to be this node's full disk. */
const fullDiskMaxTicks = 2;

/**
 * The error of reads and waiters at a replica whose log cannot grow. Clients retry LOADING, at
 * another node if there is one, whereas DISKFULL would stop their workers for good.
 */
export const logBlocked = errorOutcome(
  "LOADING",
  "the replica cannot follow the log while its disk is full; use another node, or free disk space",
  limits.diskCheckEveryMs,
);

export class StallCheck {
  /** The error for the requests that need this replica, while it is stalled. */
  refusal: ErrorOutcome | undefined;
  readonly #partition: number;
  #ticks = 0;

  constructor(partition: number) {
    this.#partition = partition;
  }

  /** Called when entries were applied. */
  progressed(): void {
    this.#ticks = 0;
    this.refusal = undefined;
  }

  /** Called every second. It counts ticks, so a pause of this process is not a stall. */
  tick({ isAwaited, isDiskFull }: { isAwaited: boolean; isDiskFull: boolean }): void {
    this.#ticks = isAwaited ? this.#ticks + 1 : 0;
    if (this.#ticks < (isDiskFull ? fullDiskMaxTicks : stallMaxTicks)) this.refusal = undefined;
    else this.refusal = isDiskFull ? logBlocked : this.#noProgress();
  }

  #noProgress(): ErrorOutcome {
    const text = `partition ${this.#partition} makes no progress: this replica or a majority of the replicas cannot write the log (see "truba status"); nothing was done`;
    return errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs);
  }
}
