/**
 * Waiters for linearizable reads (thesis 6.4). All reads of one turn share a round. An unanswered
 * read is retried with the current leader until it times out. Tokens count up from a random number,
 * so an answer matches only its own request in this run.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Random } from "../base/random.ts";
import type { Index } from "../raft/vocabulary.ts";

interface Reader {
  readonly sinceTick: number;
  resolve(index: Index): void;
  reject(error: Error): void;
}

/** An answer takes a round trip and a round of heartbeats. */
const askAgainTicks = 5;

export class PendingReads {
  #lastToken: number;
  #ticks = 0;
  #asking: Reader[] = [];
  readonly #asked = new Map<number, readonly Reader[]>();

  constructor(random: Random) {
    this.#lastToken = random.u32();
  }

  get isAsking(): boolean {
    return this.#asking.length > 0;
  }

  /** Rejects with TrubaError NOQUORUM when nobody has answered for too long. */
  ask(): Promise<Index> {
    return new Promise((resolve, reject) => {
      this.#asking.push({ sinceTick: this.#ticks, resolve, reject });
    });
  }

  /** Assigns one token to all reads since the last call. */
  takeAsking(): number {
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
  askAgain(): boolean {
    if (this.#asked.size > 0) {
      this.#asking = [...[...this.#asked.values()].flat(), ...this.#asking];
      this.#asked.clear();
    }
    return this.isAsking;
  }

  tick(): void {
    this.#ticks++;
    if (this.#ticks % askAgainTicks > 0 || !this.askAgain()) return;
    const isLate = ({ sinceTick }: Reader): boolean =>
      this.#ticks - sinceTick >= limits.raftUndecidedMaxTicks;
    const late = this.#asking.filter(isLate);
    if (late.length === 0) return;
    this.#asking = this.#asking.filter((reader) => !isLate(reader));
    const error = new TrubaError(
      "NOQUORUM",
      "no leader has answered: a majority of the copies cannot be reached",
      { retryAfterMs: limits.notLeaderRetryAfterMs },
    );
    for (const reader of late) reader.reject(error);
  }

  rejectAll(error: Error): void {
    this.askAgain();
    for (const reader of this.#asking.splice(0)) reader.reject(error);
  }
}
