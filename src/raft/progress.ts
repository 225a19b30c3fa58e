/**
 * The leader's view of one member's log, and its flow control. Other replicas keep these objects
 * without using them.
 *
 *   probe      the match is unknown: one append, then wait for an append or heartbeat response
 *   replicate  the match is known: appends are pipelined, as far as the window allows
 *   snapshot   the needed entries are trimmed: no appends until the snapshot arrives or fails
 *
 * Always match < next. Entries from match+1 to next-1 are in flight or lost.
 */
import { assert } from "../base/assert.ts";
import { Inflights } from "./inflights.ts";
import type { Index } from "./vocabulary.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

export interface ProgressOptions {
  /** The first entry to try, from 1. */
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
   * Heard from within the current election timeout (CheckQuorum). A new member starts as active, so
   * that it does not count against the quorum at once.
   */
  recentActive = true;
  /** Appends pause until the member answers. Set by a probe, or when the window fills. */
  awaitsAnswer = false;
  /** The highest commit index sent to the member, 0 at first. */
  sentCommit: Index = 0;
  /** The entries for the next append are being read from disk. */
  fetching = false;
  /** Kept in step with the configuration by {@link Members}. */
  isLearner = false;

  constructor({ next, maxInflightMessages, maxInflightBytes }: ProgressOptions) {
    assert(next >= 1, "the first entry has index 1");
    this.#next = next;
    this.inflights = new Inflights(maxInflightMessages, maxInflightBytes);
  }

  /** The highest entry that the member is known to hold durably, the same as the leader's. */
  get match(): Index {
    return this.#match;
  }

  /** The entry that the next append begins with. */
  get next(): Index {
    return this.#next;
  }

  get state(): ProgressState {
    return this.#state;
  }

  /** Index of the snapshot on its way; 0 outside state `snapshot`. */
  get pendingSnapshot(): Index {
    return this.#pendingSnapshot;
  }

  /** Whether appends wait: for a heartbeat response (probe, full window), or for the snapshot. */
  get isPaused(): boolean {
    return this.#state === "snapshot" || this.awaitsAnswer;
  }

  /** Begins a term: the member's answers to another leader do not count (thesis 3.5). */
  reset(match: Index, next: Index): void {
    assert(match < next, "what the member holds is not sent again");
    this.#enter("probe");
    this.#match = match;
    this.#next = next;
    this.sentCommit = 0;
    this.recentActive = false;
    this.fetching = false;
  }

  /** Probes for the match again; after a pending snapshot, which may have arrived unreported. */
  becomeProbe(): void {
    const snapshot = this.#pendingSnapshot;
    this.#enter("probe");
    this.#moveNext(Math.max(this.#match, snapshot) + 1);
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.#next = this.#match + 1;
  }

  /** A snapshot of everything up to `index` is on its way. */
  becomeSnapshot(index: Index): void {
    assert(index > 0, "a snapshot has an index");
    this.#enter("snapshot");
    this.#pendingSnapshot = index;
    this.#next = Math.max(this.#match, index) + 1;
    this.sentCommit = index;
  }

  /** Ends the snapshot transfer. If it arrived, probing goes on after its index. */
  snapshotEnded(arrived: boolean): void {
    if (!arrived) this.#pendingSnapshot = 0;
    this.becomeProbe();
  }

  /** The member holds everything up to `index`. Returns false for a stale or duplicate answer. */
  maybeUpdate(index: Index): boolean {
    if (index <= this.#match) return false;
    this.#match = index;
    this.#next = Math.max(this.#next, index + 1);
    this.awaitsAnswer = false;
    return true;
  }

  /**
   * The member refused the append after entry `rejected`; the logs may agree at `hint`. Returns
   * false for a stale or duplicate refusal.
   */
  maybeDecrTo(rejected: Index, hint: Index): boolean {
    if (this.#state === "replicate") {
      if (rejected <= this.#match) return false;
      // Appends after the lost one are refused too: go back to the match index.
      this.#moveNext(this.#match + 1);
      return true;
    }
    if (this.#next - 1 !== rejected) return false;
    this.#moveNext(Math.max(Math.min(rejected, hint + 1), this.#match + 1));
    this.awaitsAnswer = false;
    return true;
  }

  /** An append with so many entries (0 allowed), of so many bytes of data, was sent. */
  sentEntries(count: number, bytes: number): void {
    if (this.#state === "replicate") {
      if (count > 0) {
        this.#next += count;
        this.inflights.add(this.#next - 1, bytes);
      }
      // With a full window this append is a probe: only its answer can reveal a lost window.
      this.awaitsAnswer = this.inflights.full;
    } else if (count > 0) {
      assert(this.#state === "probe", "no append goes to a member that waits for a snapshot");
      this.awaitsAnswer = true;
    }
  }

  /**
   * Whether an append, even an empty one, with commit index `index` would tell the member anything
   * new. The member can commit only entries that it was sent.
   */
  canBumpCommit(index: Index): boolean {
    return index > this.sentCommit && this.sentCommit < this.#next - 1;
  }

  /** One line, as the published scenarios print it. */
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
    this.awaitsAnswer = false;
    this.inflights.reset();
  }

  /** Resent entries carry their commit index again. */
  #moveNext(next: Index): void {
    this.#next = next;
    this.sentCommit = Math.min(this.sentCommit, next - 1);
  }
}
