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
    else this.refusal = isDiskFull ? this.#diskFull() : this.#noProgress();
  }

  #diskFull(): ErrorOutcome {
    const text = `this node's disk is full, so its replica of partition ${this.#partition} is out of date; use another node, or free disk space`;
    return errorOutcome("DISKFULL", text, limits.diskCheckEveryMs);
  }

  #noProgress(): ErrorOutcome {
    const text = `partition ${this.#partition} makes no progress: this replica or a majority of the replicas cannot write the log (see "truba status"); nothing was done`;
    return errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs);
  }
}
