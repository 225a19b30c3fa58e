/**
 * Linearizable reads that bypass the log (thesis 6.4). A read may be served once a majority has
 * responded to a heartbeat sent after it, which confirms that this replica still leads. Round
 * numbers are never reused within a term, so a late response to an earlier round cannot confirm a
 * newer read.
 */
import type { Index, ReplicaId } from "./vocabulary.ts";

export interface Read {
  /** The leader itself, or the replica that forwarded the read. */
  readonly from: ReplicaId;
  readonly token: number;
}

interface Round {
  readonly number: number;
  /** The commit index when the read arrived. */
  readonly index: Index;
  readonly read: Read;
}

export interface ConfirmedRead extends Read {
  readonly index: Index;
}

export class Reads {
  #rounds: Round[] = [];
  #lastRound = 0;
  /** The newest round that each replica has confirmed. */
  readonly #confirmed = new Map<ReplicaId, number>();
  /** Reads that arrived before an entry of the current term was committed. */
  #waiting: Read[] = [];

  /** The newest unconfirmed round, or 0 if there is none. Every heartbeat carries it. */
  get newest(): number {
    return this.#rounds.length === 0 ? 0 : this.#lastRound;
  }

  /**
   * Defers a read: the commit index may be stale until an entry of this term commits (thesis 6.4,
   * step 1).
   */
  postpone(read: Read): void {
    this.#waiting.push(read);
  }

  takePostponed(): readonly Read[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    return waiting;
  }

  get hasPostponed(): boolean {
    return this.#waiting.length > 0;
  }

  /** Opens a confirmation round for a read, and returns the round's number. */
  open(read: Read, committed: Index, self: ReplicaId): number {
    this.#lastRound++;
    this.#rounds.push({ number: this.#lastRound, index: committed, read });
    this.#confirmed.set(self, this.#lastRound);
    return this.#lastRound;
  }

  /** Records a replica's heartbeat response. Returns whether it confirms a newer round. */
  confirm(from: ReplicaId, round: number): boolean {
    if (round > this.#lastRound || round <= (this.#confirmed.get(from) ?? 0)) return false;
    this.#confirmed.set(from, round);
    return true;
  }

  confirmedBy(id: ReplicaId): number | undefined {
    return this.#confirmed.get(id);
  }

  /** Removes and returns the reads of all rounds up to `round`. */
  take(round: number): ConfirmedRead[] {
    const taken: ConfirmedRead[] = [];
    while (this.#rounds[0] !== undefined && this.#rounds[0].number <= round) {
      const { read, index } = this.#rounds[0];
      taken.push({ ...read, index });
      this.#rounds.shift();
    }
    return taken;
  }
}
