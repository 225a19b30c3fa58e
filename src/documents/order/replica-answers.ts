/** Arguments and results of a replica's methods. */
import type { Json } from "../../base/json.ts";
import type { Gap } from "../exchange.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { Rejection, Source, Stamp } from "../vocabulary.ts";
import { type FoldChange, noChange } from "./change-recorder.ts";
import type { HybridClock } from "./hybrid-clock.ts";
import type { ReplicaBase } from "./replica-base.ts";

export interface ReplicaOptions {
  readonly name: string;
  readonly source: Source;
  /** Fold a `replace` of a missing member as `add`: the document `default`. */
  readonly lenient: boolean;
  readonly clock: HybridClock;
  /** Its value is the replica's from then on: it is changed in place. */
  readonly base?: ReplicaBase;
  /** The stored frontier, passed only after `commitFrontier`. Absent: there is no storage. */
  readonly frontier?: Stamp;
  /** How many transactions keep their undo. Default: `limits.documentTailMaxCount`. */
  readonly maxTail?: number;
}

/** The result of `Replica.receive`. */
export interface Received {
  /** New transactions in arrival order, without gaps. Store them before `issued`. */
  readonly accepted: readonly StoredTransaction[];
  /** This node's resulting adoptions and answers to evictions. Store them in the same batch. */
  readonly issued: readonly StoredTransaction[];
  /** To be asked for again, as wire Ids. */
  readonly missing: readonly Gap[];
  readonly duplicates: number;
  /** Another payload under a known Id, or an Id of ours that we did not issue: refused. */
  readonly forged: readonly { readonly source: Source; readonly id: number }[];
  /** Above an eviction's cut, or of a source whose eviction is under way: refused. */
  readonly evicted: number;
  /** No transactions at all (no source, Id not a whole number…): passed over. */
  readonly malformed: number;
  /** New transactions at or before the frontier: their author was not a known member. */
  readonly late: number;
  /**
   * The batch changes the settled part, or voids transactions. All other fields are empty, and the
   * replica is read-only from now on. Restore all stored transactions into a `Replica.successor`,
   * and give it the batch before `settle`. Repeat if needed: each successor knows more cuts.
   */
  readonly belowBase: boolean;
  readonly change: FoldChange;
}

/** Own transactions that a call made: to be stored. */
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
  /** A `replace` of a missing member becomes an `add` before the transaction is made. */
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
