/**
 * One group's durable state in the WAL, excluding staged records. Recovery and the running log
 * change it through the same two methods, so a restart rebuilds the same state.
 */
import { assert, must } from "../base/assert.ts";
import { TermRuns } from "../raft/term-runs.ts";
import type { BatchBuffer, RecordOwner } from "./batch-buffer.ts";
import { EntryIndex } from "./entry-index.ts";
import { damageMark, decodeVote, encodeVote, kinds, restatedFlag } from "./format.ts";
import type { WalRecordKind } from "./format.ts";

/**
 * Raft's hard state. A crash may interrupt a flush between the batch with the hard state and the
 * batch with the entries, leaving `commit` above the last index. Nothing has acted on such a commit
 * index, so use the smaller of the two.
 */
export interface StoredHardState {
  readonly term: number;
  /** 0 if the replica has not voted in this term. */
  readonly votedFor: number;
  readonly commit: number;
}

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

export interface ResetPoint extends LogPosition {
  /** Opaque bytes that the caller passed with the reset. */
  readonly token: Buffer;
}

/** A read-only view of one group. */
export interface WalGroup {
  readonly id: number;
  /** The lowest readable index, one above {@link trimmedTo}; `lastIndex + 1` without entries. */
  readonly firstIndex: number;
  /** 0 when there was never an entry, trim or reset. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The terms of all readable entries, with {@link trimmedTo} as base. Read-only. */
  readonly terms: TermRuns;
  readonly hardState: StoredHardState | undefined;
  /** The last entry that was trimmed or replaced by a checkpoint. */
  readonly trimmedTo: LogPosition;
  /** The last reset since the replica was added to this node, if any. */
  readonly reset: ResetPoint | undefined;
  /** The last hard state of a replica that left this node. It survives a new replica's reset. */
  readonly removed: { readonly term: number; readonly votedFor: number } | undefined;
}

const origin: LogPosition = { index: 0, term: 0 };

export class GroupLog implements WalGroup, RecordOwner {
  readonly id: number;
  readonly entries = new EntryIndex();
  terms = new TermRuns();
  /**
   * During recovery: whether the base term of `terms` is only a lower bound, until a trim sets it.
   */
  #baseTermIsLowerBound = false;
  hardState: StoredHardState | undefined;
  trimmedTo = origin;
  reset: ResetPoint | undefined;
  removed: { readonly term: number; readonly votedFor: number } | undefined;
  /**
   * Why the group's records cannot be trusted. Set by recovery; cleared by the replica's removal.
   */
  damage: string | undefined;
  /** The value of `damage` once all staged records are durable. Maintained by `Wal`. */
  stagedDamage: string | undefined;
  /** The group's positions once all staged records are durable. Maintained by `Wal`. */
  stagedLast = 0;
  stagedLastTerm = 0;
  stagedTrim = 0;

  constructor(id: number) {
    this.id = id;
  }

  /** Resets the staged positions to the durable ones. */
  stageFromDurable(): void {
    this.stagedDamage = this.damage;
    if (this.damage !== undefined) return;
    assert(this.terms.base === this.trimmedTo.index, "the terms must begin at the trim point");
    this.stagedLast = this.lastIndex;
    this.stagedLastTerm = this.lastTerm;
    this.stagedTrim = this.trimmedTo.index;
  }

  get firstIndex(): number {
    return this.trimmedTo.index + 1;
  }

  get lastIndex(): number {
    return this.entries.last;
  }

  get lastTerm(): number {
    return this.terms.lastTerm;
  }

  /** Whether any record of the group is in the log. */
  get known(): boolean {
    return (
      this.lastIndex > 0 ||
      this.hardState !== undefined ||
      this.reset !== undefined ||
      this.removed !== undefined
    );
  }

  /**
   * The segment of the oldest needed entry, or Infinity if there is none. A damaged group pins all
   * segments, so that the next start detects the damage again.
   */
  get oldestSegment(): number {
    if (this.damage !== undefined) return 0;
    return this.entries.count === 0 ? Infinity : this.entries.segmentOf(this.entries.first);
  }

  applyEntry(index: number, term: number, segment: number, offset: number): void {
    this.entries.put(index, segment, offset);
    if (index <= this.terms.base) {
      this.terms.restart(index - 1, this.trimmedTo.term);
      this.#baseTermIsLowerBound = true;
    }
    this.terms.put(index, term);
  }

  /**
   * The lowest term allowed at `index`: the previous entry's, or the trim point's if that entry's
   * segment was recycled. `index` must be above the trim point and at most one above the last
   * entry.
   */
  leastTerm(index: number): number {
    return this.terms.termAt(index - 1) ?? this.trimmedTo.term;
  }

  /** The term of an entry or of the trim point; `undefined` unless it is known exactly. */
  termAt(index: number): number | undefined {
    if (this.#baseTermIsLowerBound && index === this.terms.base) return undefined;
    return this.terms.termAt(index);
  }

  apply(kind: number, index: number, term: number, body: Buffer): void {
    if (kind === kinds.hardState) {
      this.hardState = { term, votedFor: decodeVote(body), commit: index };
    } else if (kind === kinds.trim) {
      this.trimmedTo = { index, term };
      this.entries.dropTo(index);
      this.#trimTerms(index, term);
    } else if (kind === kinds.reset) {
      this.reset = { index, term, token: Buffer.from(body) };
      this.trimmedTo = { index, term };
      this.#restart(index, term);
    } else if (kind === kinds.removed) {
      this.removed = { term, votedFor: decodeVote(body) };
      this.damage = undefined;
      this.reset = undefined;
      this.hardState = undefined;
      this.trimmedTo = origin;
      this.#restart(0, 0);
    }
  }

  #restart(index: number, term: number): void {
    this.entries.restart(index);
    this.terms.restart(index, term);
    this.#baseTermIsLowerBound = false;
  }

  #trimTerms(index: number, term: number): void {
    if (this.#baseTermIsLowerBound && index === this.terms.base) {
      // The base term is now known. This happens at most once per recovery, so it need not be fast.
      const known = new TermRuns(index, term);
      for (let at = index + 1; at <= this.terms.last; at++)
        known.put(at, must(this.terms.termAt(at)));
      this.terms = known;
      this.#baseTermIsLowerBound = false;
    } else if (index > this.terms.base) {
      this.terms.compact(index);
      this.#baseTermIsLowerBound = false;
    }
  }

  /** Applies a restated record of the oldest segment, which stands in for the recycled records. */
  establish(kind: number, index: number, term: number, body: Buffer): void {
    const last = kind === kinds.last || kind === kinds.trim;
    if (last) {
      if (kind === kinds.trim) this.trimmedTo = { index, term };
      if (index >= this.lastIndex) this.#restart(index, term);
    } else {
      this.apply(kind, index, term, body);
    }
  }

  /** Applies a record of a damaged group: only votes and removals count. */
  applyDamaged(
    kind: number,
    index: number,
    term: number,
    restated: boolean,
    body: Buffer | undefined,
  ): void {
    if (kind === kinds.hardState) this.apply(kind, index, term, must(body));
    else if (kind !== kinds.removed) return;
    else if (restated) this.removed = { term, votedFor: decodeVote(must(body)) };
    else this.apply(kind, index, term, must(body));
  }

  /** Stages the group's metadata again, at the start of a segment. */
  restate(batch: BatchBuffer): void {
    const stage = (kind: WalRecordKind, index: number, term: number, body?: Uint8Array) =>
      batch.stage(kind, this, index, term, body, restatedFlag);
    // The known metadata would contradict the lost records, if their file is put back.
    if (this.damage !== undefined) return stage(damageMark.kind, damageMark.index, damageMark.term);
    const { removed, reset, trimmedTo, hardState } = this;
    if (removed) stage(kinds.removed, 0, removed.term, encodeVote(removed.votedFor));
    if (reset) stage(kinds.reset, reset.index, reset.term, reset.token);
    if (trimmedTo.index > (reset?.index ?? 0)) stage(kinds.trim, trimmedTo.index, trimmedTo.term);
    if (this.lastIndex > trimmedTo.index) stage(kinds.last, this.lastIndex, this.lastTerm);
    if (hardState) {
      stage(kinds.hardState, hardState.commit, hardState.term, encodeVote(hardState.votedFor));
    }
  }

  /** Whether a restated record agrees with the earlier records. */
  agrees(kind: number, index: number, term: number, body: Buffer): boolean {
    switch (kind) {
      case kinds.removed:
        return this.removed?.term === term && this.removed.votedFor === decodeVote(body);
      case kinds.reset:
        return samePoint(this.reset, index, term) && must(this.reset).token.equals(body);
      case kinds.trim:
        return samePoint(this.trimmedTo, index, term);
      case kinds.last:
        return this.lastIndex === index && this.lastTerm === term;
      case kinds.hardState:
        return (
          this.hardState?.term === term &&
          this.hardState.commit === index &&
          this.hardState.votedFor === decodeVote(body)
        );
      default:
        return false;
    }
  }
}

function samePoint(point: LogPosition | undefined, index: number, term: number): boolean {
  return point !== undefined && point.index === index && point.term === term;
}
