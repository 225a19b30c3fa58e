/** Document types that all surfaces share: views, transactions, verdicts, events and members. */
import type { Json } from "../base/json.ts";

/**
 * The member of a change's first operation that stores its request id. The value is a checksum of
 * the operations (16 hexadecimal digits), followed by the id.
 */
export const requestIdMember = "idempotencyKey";

/** A node's name as a transaction author: 1 to 128 bytes of UTF-8, no control characters. */
export type Source = string;

/** The number of transactions held from each source, counted from its first without gaps. */
export type VectorClock = Readonly<Record<Source, number>>;

/**
 * A hybrid logical clock (Kulkarni et al. 2014): wall time that never goes back, and a counter
 * within one millisecond.
 */
export interface Stamp {
  /** Milliseconds since 1970, an integer below 2^48. */
  readonly ms: number;
  /** 0 to 2^32 - 1. */
  readonly counter: number;
}

/** The outcome of a transaction at its position in the order. */
export type Verdict = { readonly kind: "ok" } | Rejection;

/** The transaction changed nothing, because one of its operations failed at its position. */
export interface Rejection {
  readonly kind: "rejected";
  /** The index of the failed operation, from 0. */
  readonly operation: number;
  readonly op: string;
  readonly path: string;
  /** A stable code for the reason; see `PatchFailure`. */
  readonly reason: string;
  /** The human-readable reason. */
  readonly text: string;
  /** The expected and actual values of a `test`; absent if there was no value. */
  readonly expected?: Json;
  readonly actual?: Json;
}

/** A transaction in the order of its document, as history shows it. */
export interface PlacedTransaction {
  readonly source: Source;
  readonly id: number;
  /** Position in the order, from 1. It may change until the transaction is final. */
  readonly position: number;
  /** `null` for a plain peer's transaction that is not adopted yet; it is placed last. */
  readonly stamp: Stamp | null;
  /** The patch, without Truba's ordering metadata. */
  readonly operations: readonly Json[];
  readonly verdict: Verdict;
  /** Whether the position and the verdict can no longer change. */
  readonly final: boolean;
  /** `record`: an adoption, join or eviction; it does not change the document. */
  readonly kind: "patch" | "record";
  /** Wall time of arrival at this node; may be absent if that was before the last checkpoint. */
  readonly arrivedMs?: number;
  /** The transactions of other sources that its author had seen. */
  readonly seen?: VectorClock;
}

/** An overwritten value or a shifted index, found on demand among concurrent transactions. */
export interface Conflict {
  readonly kind: "rejected" | "shadowed" | "drift";
  readonly path: string;
  readonly loser: { readonly source: Source; readonly id: number };
  /** Absent where the loser failed and no single transaction is to blame. */
  readonly winner?: { readonly source: Source; readonly id: number };
  /** The loser's value and the current value. */
  readonly lost?: Json;
  readonly kept?: Json;
  readonly text: string;
}

/** A document as of one moment. */
export interface DocumentView {
  readonly name: string;
  /** Canonical JSON: no whitespace, members sorted by UTF-16 code units (RFC 8785 §3.2.3). */
  readonly text: string;
  /** SHA-256 of `text`, in hexadecimal. */
  readonly hash: string;
  readonly vclock: VectorClock;
  /** The number of transactions; `final` and `rejected` count subsets of them. */
  readonly transactions: number;
  readonly final: number;
  readonly rejected: number;
}

/** A patch that was accepted and is durable. */
export interface Accepted {
  /** Absent if no transaction was created: the patch was empty, or this was a dry run. */
  readonly source?: Source;
  readonly id?: number;
  readonly verdict: Verdict;
  readonly final: boolean;
  /**
   * The document after the patch. `hash` is absent in the response to a repeated request id, and
   * above `documentHashedMaxBytes`, because hashing a large document is slow.
   */
  readonly vclock: VectorClock;
  readonly hash?: string;
  /** In a dry run: the resulting document, as canonical JSON. */
  readonly text?: string;
}

/**
 * A watcher gets a snapshot, then changes. A slow watcher gets a new snapshot instead of the
 * changes that it missed.
 */
export type DocumentEvent =
  | ({ readonly kind: "snapshot" } & DocumentView)
  | {
      readonly kind: "change";
      /** A JSON Patch from the previously reported document to the current one; never fails. */
      readonly operations: readonly Json[];
      readonly vclock: VectorClock;
      readonly transactions: number;
      readonly final: number;
      readonly rejected: number;
      /** For new transactions, and for old ones whose verdict changed or became final. */
      readonly verdicts: readonly VerdictOf[];
    };

/** The outcome of one transaction. */
export interface VerdictOf {
  readonly source: Source;
  readonly id: number;
  readonly verdict: Verdict;
  readonly final: boolean;
}

/** A member's status, as this node knows it. */
export interface MemberStatus {
  readonly source: Source;
  readonly kind: "self" | "truba" | "plain" | "evicted";
  /** Its last reported state; `null` if it has never reported. */
  readonly vclock: VectorClock | null;
  readonly hash: string | null;
  /** Its last reported clock. It issues no transaction at or before this stamp. */
  readonly clock: Stamp | null;
  /** When it last reported, in ms since 1970. */
  readonly heardMs: number | null;
  /** An evicted member's transactions above this are refused everywhere; `null`: not agreed yet. */
  readonly cut?: number | null;
}

/**
 * Whether all members hold the same state. `converged` needs a report from every member.
 * `not heard`: the reports agree, but a member has been silent since this node started.
 */
export type Agreement = "converged" | "not heard" | "catching up" | "DIVERGED";

/** A document's status on one node. */
export interface DocumentStatus {
  readonly name: string;
  /** The name under which this node writes it. */
  readonly source: Source;
  /** The document's current state, without its value. */
  readonly view: {
    readonly name: string;
    /** SHA-256 of its canonical JSON, in hexadecimal. */
    readonly hash: string;
    readonly vclock: VectorClock;
    /** The number of transactions; `final` and `rejected` count subsets of them. */
    readonly transactions: number;
    readonly final: number;
    readonly rejected: number;
  };
  readonly agreement: Agreement;
  /** No new transaction can appear at or before this stamp; `null` if nothing is final yet. */
  readonly frontier: Stamp | null;
  readonly members: readonly MemberStatus[];
  readonly lenient: boolean;
  /** Bytes of the document in memory and of its history on disk, approximately. */
  readonly stateBytes: number;
  readonly historyBytes: number;
  /** Transactions undone and reapplied since the node started, and the most at one time. */
  readonly redone: number;
  readonly redoneLongest: number;
  /**
   * Refusals since the start: forged payloads for a known Id, Ids above an eviction's cut, and
   * messages that are not transactions.
   */
  readonly refused: {
    readonly forged: number;
    readonly evicted: number;
    readonly malformed: number;
  };
}

/** Selects a part of a document's history. */
export interface HistoryQuery {
  /** The first position, from 1. Default 1. A negative number counts from the end. */
  readonly from?: number | undefined;
  /** At most 1,000; default 100. */
  readonly count?: number | undefined;
  readonly source?: Source | undefined;
  readonly verdict?: "ok" | "rejected" | undefined;
}

/** A page of a document's transactions, in order. */
export interface HistoryPage {
  readonly transactions: readonly PlacedTransaction[];
  /** The number of transactions in the whole document. */
  readonly total: number;
  readonly final: number;
  /** `from` of the next page; absent: this was the last. */
  readonly next?: number;
}
