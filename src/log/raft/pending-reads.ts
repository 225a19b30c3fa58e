/**
 * Waiters for linearizable reads (thesis 6.4). All reads of one turn share a read index request. An
 * unanswered request is retried with the current leader until it times out. Tokens count up from a
 * random number, so a response meant for an earlier process matches no request.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Random } from "../../base/random.ts";
import type { Index } from "../../raft/vocabulary.ts";

interface Reader {
  readonly sinceTick: number;
  resolve(index: Index): void;
  reject(error: Error): void;
}

/** The retry interval. A response needs a round trip to the leader and a round of heartbeats. */
const retryTicks = 5;

export class PendingReads {
  #lastToken: number;
  #ticks = 0;
  #asking: Reader[] = [];
  readonly #asked = new Map<number, readonly Reader[]>();

  constructor(random: Random) {
    this.#lastToken = random.u32();
  }

  get hasQueuedReads(): boolean {
    return this.#asking.length > 0;
  }

  /** Resolves with a read index. Rejects with TrubaError NOQUORUM if no leader responds in time. */
  ask(): Promise<Index> {
    return new Promise((resolve, reject) => {
      this.#asking.push({ sinceTick: this.#ticks, resolve, reject });
    });
  }

  /** Assigns one token to all reads queued since the last call, and returns it. */
  takeQueuedReads(): number {
    const token = ++this.#lastToken;
    this.#asked.set(token, this.#asking);
    this.#asking = [];
    return token;
  }

  answered(token: number, index: Index): void {
    const readers = this.#asked.get(token);
    this.#asked.delete(token);
    for (const reader of readers ?? []) reader.resolve(index);
  }

  /** Requeues the unanswered reads. Returns whether any read is queued. */
  requeueUnanswered(): boolean {
    if (this.#asked.size > 0) {
      this.#asking = [...[...this.#asked.values()].flat(), ...this.#asking];
      this.#asked.clear();
    }
    return this.hasQueuedReads;
  }

  tick(): void {
    this.#ticks++;
    if (this.#ticks % retryTicks > 0 || !this.requeueUnanswered()) return;
    const isLate = ({ sinceTick }: Reader): boolean =>
      this.#ticks - sinceTick >= limits.raftUndecidedMaxTicks;
    const late = this.#asking.filter(isLate);
    if (late.length === 0) return;
    this.#asking = this.#asking.filter((reader) => !isLate(reader));
    const error = new TrubaError(
      "NOQUORUM",
      "no leader responded: a majority of the replicas cannot be reached",
      { retryAfterMs: limits.notLeaderRetryAfterMs },
    );
    for (const reader of late) reader.reject(error);
  }

  rejectAll(error: Error): void {
    this.requeueUnanswered();
    for (const reader of this.#asking.splice(0)) reader.reject(error);
  }
}
