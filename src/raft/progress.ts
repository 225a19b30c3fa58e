/**
 * The leader's view of one member's log, and its flow control. Other replicas keep these objects
 * without using them.
 *
 *   probe      the match index is unknown: send one append, then wait for any response
 *   replicate  the match index is known: appends are pipelined, as far as the window allows
 *   snapshot   the needed entries are trimmed: no appends until the snapshot arrives or fails
 *
 * Invariant: match < next. Entries from match+1 to next-1 are in flight or lost.
 */
import { assert } from "../base/assert.ts";
import { Inflights } from "./inflights.ts";
import type { Index } from "./vocabulary.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

export interface ProgressOptions {
  /** The index of the first entry to send; at least 1. */
  readonly next: Index;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
}

/** A read-only view of Progress. */
export interface ProgressView {
  readonly match: Index;
  readonly next: Index;
  readonly state: ProgressState;
  readonly pendingSnapshot: Index;
  readonly recentActive: boolean;
  readonly isLearner: boolean;
  readonly isPaused: boolean;
  describe(): string;
}

const stateNames: Readonly<Record<ProgressState, string>> = {
  probe: "StateProbe",
  replicate: "StateReplicate",
  snapshot: "StateSnapshot",
};

export class Progress implements ProgressView {
  readonly inflights: Inflights;
  #match: Index = 0;
  #next: Index;
  #state: ProgressState = "probe";
  #pendingSnapshot: Index = 0;
  /**
   * Whether the member responded within the current election timeout (CheckQuorum). A new member
   * starts as active, so that adding it does not make the leader step down.
   */
  recentActive = true;
  /** Pauses appends until the member responds. Set after a probe, or when the window is full. */
  awaitsResponse = false;
  /** The highest commit index sent to the member; initially 0. */
  sentCommit: Index = 0;
  /** The first index of the entries that are being read from disk for the next append, or 0. */
  fetchingFrom: Index = 0;
  /** {@link Members} keeps this flag in sync with the configuration. */
  isLearner = false;

  constructor({ next, maxInflightMessages, maxInflightBytes }: ProgressOptions) {
    assert(next >= 1, "the next index must be at least 1");
    this.#next = next;
    this.inflights = new Inflights(maxInflightMessages, maxInflightBytes);
  }

  /** The highest index up to which the member's durable log is known to match the leader's. */
  get match(): Index {
    return this.#match;
  }

  /** The index of the first entry of the next append. */
  get next(): Index {
    return this.#next;
  }

  get state(): ProgressState {
    return this.#state;
  }

  /** The index of the snapshot in flight; 0 outside the `snapshot` state. */
  get pendingSnapshot(): Index {
    return this.#pendingSnapshot;
  }

  /** Whether appends are paused: after a probe, with a full window, or during a snapshot. */
  get isPaused(): boolean {
    return this.#state === "snapshot" || this.awaitsResponse;
  }

  /**
   * Resets the progress for a new term. Acknowledgements from earlier terms must not count, because
   * another leader may have overwritten those entries since (thesis 3.5).
   */
  reset(match: Index, next: Index): void {
    assert(match < next, "the next index must be above the match index");
    this.#enter("probe");
    this.#match = match;
    this.#next = next;
    this.sentCommit = 0;
    this.recentActive = false;
    this.fetchingFrom = 0;
  }

  /**
   * Enters the `probe` state. If a snapshot was pending, probing starts after its index, because it
   * may have arrived without being reported.
   */
  becomeProbe(): void {
    const snapshot = this.#pendingSnapshot;
    this.#enter("probe");
    this.#moveNext(Math.max(this.#match, snapshot) + 1);
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.#next = this.#match + 1;
  }

  /** Enters the `snapshot` state: a snapshot of the entries up to `index` is in flight. */
  becomeSnapshot(index: Index): void {
    assert(index > 0, "a snapshot's index must be positive");
    this.#enter("snapshot");
    this.#pendingSnapshot = index;
    this.#next = Math.max(this.#match, index) + 1;
    this.sentCommit = index;
  }

  /** Ends the snapshot transfer. If the snapshot arrived, probing continues after its index. */
  snapshotEnded(arrived: boolean): void {
    if (!arrived) this.#pendingSnapshot = 0;
    this.becomeProbe();
  }

  /**
   * Records that the member holds all entries up to `index`. Returns false for a stale or duplicate
   * response, which must not lower the match index.
   */
  maybeUpdate(index: Index): boolean {
    if (index <= this.#match) return false;
    this.#match = index;
    this.#next = Math.max(this.#next, index + 1);
    this.awaitsResponse = false;
    return true;
  }

  /**
   * Moves `next` back after the member rejected the append that follows entry `rejected`. The logs
   * may match at `hint`. Returns false for a stale or duplicate rejection.
   */
  maybeDecrTo(rejected: Index, hint: Index): boolean {
    if (this.#state === "replicate") {
      if (rejected <= this.#match) return false;
      // The appends after a lost one are rejected too, so resend everything after the match index.
      this.#moveNext(this.#match + 1);
      return true;
    }
    if (this.#next - 1 !== rejected) return false;
    this.#moveNext(Math.max(Math.min(rejected, hint + 1), this.#match + 1));
    this.awaitsResponse = false;
    return true;
  }

  /** Records a sent append of `count` entries (possibly 0) with `bytes` of payload. */
  sentEntries(count: number, bytes: number): void {
    if (this.#state === "replicate") {
      if (count > 0) {
        this.#next += count;
        this.inflights.add(this.#next - 1, bytes);
      }
      // With a full window this append acts as a probe: its response reveals lost appends.
      this.awaitsResponse = this.inflights.full;
    } else if (count > 0) {
      assert(this.#state === "probe", "cannot append to a member that is waiting for a snapshot");
      this.awaitsResponse = true;
    }
  }

  /**
   * Whether sending commit index `index`, even in an empty append, could advance the member's
   * commit index. The member can commit only entries that were sent to it.
   */
  canBumpCommit(index: Index): boolean {
    return index > this.sentCommit && this.sentCommit < this.#next - 1;
  }

  /** Formats the progress on one line, as etcd raft's test scenarios do. */
  describe(): string {
    const { count, full } = this.inflights;
    const words = [stateNames[this.#state], `match=${this.#match}`, `next=${this.#next}`];
    if (this.isLearner) words.push("learner");
    if (this.isPaused) words.push("paused");
    if (this.#pendingSnapshot > 0) words.push(`pendingSnap=${this.#pendingSnapshot}`);
    if (!this.recentActive) words.push("inactive");
    if (count > 0) words.push(`inflight=${count}${full ? "[full]" : ""}`);
    return words.join(" ");
  }

  #enter(state: ProgressState): void {
    this.#state = state;
    this.#pendingSnapshot = 0;
    this.awaitsResponse = false;
    this.inflights.reset();
  }

  /** Also lowers `sentCommit`, so that the commit index is sent again with the resent entries. */
  #moveNext(next: Index): void {
    this.#next = next;
    this.sentCommit = Math.min(this.sentCommit, next - 1);
  }
}
