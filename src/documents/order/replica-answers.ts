/** Arguments and results of a replica's methods. */
import type { Json } from "../../base/json.ts";
import type { ForgedId, Gap } from "../exchange.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { Rejection, Source, Stamp } from "../vocabulary.ts";
import { type FoldChange, noChange } from "./change-recorder.ts";
import type { HybridClock } from "./hybrid-clock.ts";
import type { ReplicaBase } from "./replica-base.ts";

export interface ReplicaOptions {
  readonly name: string;
  readonly source: Source;
  /** Whether to treat a `replace` of a missing member as `add`. Set for the document `default`. */
  readonly lenient: boolean;
  readonly clock: HybridClock;
  /** The replica takes ownership of the base's value and modifies it in place. */
  readonly base?: ReplicaBase;
  /**
   * The stored frontier, which only `commitFrontier` lets the replica pass. Omit without storage.
   */
  readonly frontier?: Stamp;
  /** How many transactions keep their undo records. Default: `limits.documentTailMaxCount`. */
  readonly maxTail?: number;
}

/** The result of `Replica.receive`. */
export interface Received {
  /** New transactions in arrival order, without gaps. Store them before `issued`. */
  readonly accepted: readonly StoredTransaction[];
  /** This node's resulting adoptions and answers to evictions. Store them in the same batch. */
  readonly issued: readonly StoredTransaction[];
  /** The gaps to request again, as wire Ids. */
  readonly missing: readonly Gap[];
  readonly duplicates: number;
  /** Rejected: a different payload under a known Id, or an own Id that this node did not issue. */
  readonly forged: readonly ForgedId[];
  /** The number rejected for being above an eviction's cut, or from a source being evicted. */
  readonly evicted: number;
  /** The number skipped as invalid, for example without a source or with a non-integer Id. */
  readonly malformed: number;
  /** New transactions at or before the frontier: their author was not a known member. */
  readonly late: number;
  /**
   * Set if the batch changes the settled part or voids transactions. All other fields are then
   * empty, and the replica becomes read-only. Restore all stored transactions into a
   * `Replica.successor`, and pass it the batch before calling `settle`. Repeat if needed: each
   * successor knows more cuts.
   */
  readonly belowBase: boolean;
  readonly change: FoldChange;
}

/** The transactions that a call issued on this node. The caller must store them. */
export interface Issued {
  readonly kind: "issued";
  readonly transactions: readonly StoredTransaction[];
  readonly change: FoldChange;
}

/** The document that a patch would produce. */
export interface Preview {
  readonly kind: "would";
  readonly text: string;
  readonly hash: string;
}

export interface IssueOptions {
  /** Converts a `replace` of a missing member to an `add` before the transaction is created. */
  readonly lenient?: boolean;
}

/** Transactions reissued under a new name, and the patches that no longer apply. */
export interface Reissued extends Issued {
  readonly lost: readonly {
    readonly operations: readonly Json[];
    readonly rejection: Rejection;
  }[];
}

export const issuedNothing: Issued = { kind: "issued", transactions: [], change: noChange };

export const voidReceived: Received = {
  accepted: [],
  issued: [],
  missing: [],
  duplicates: 0,
  forged: [],
  evicted: 0,
  malformed: 0,
  late: 0,
  belowBase: true,
  change: noChange,
};
