/** Document types that all surfaces share: views, transactions, verdicts, events and members. */
import type { Json } from "../base/json.ts";

/**
 * The member of a change's first operation that stores its request id. The value is a checksum of
 * the operations (16 hexadecimal digits), followed by the id.
 */
export const requestIdMember = "idempotencyKey";

/** A node's name as a transaction author: 1 to 128 bytes of UTF-8, no control characters. */
export type Source = string;

/** How many transactions of each source are held, from its first on without a gap. */
export type VectorClock = Readonly<Record<Source, number>>;

/**
 * A hybrid logical clock (Kulkarni et al. 2014): wall time that never goes back, and a counter
 * within one millisecond.
 */
export interface Stamp {
  /** Milliseconds since 1970, whole, below 2^48. */
  readonly ms: number;
  /** 0 to 2^32 - 1. */
  readonly counter: number;
}

/** The outcome of a transaction at its place in the order. */
export type Verdict = { readonly kind: "ok" } | Rejection;

/** The transaction changed nothing: one of its operations could not be done at its place. */
export interface Rejection {
  readonly kind: "rejected";
  /** Which operation, from 0. */
  readonly operation: number;
  readonly op: string;
  readonly path: string;
  /** Stable word for the reason, see `PatchFailure`. */
  readonly reason: string;
  /** For people. */
  readonly text: string;
  /** The expected and actual values of a `test`; absent if there was no value. */
  readonly expected?: Json;
  readonly actual?: Json;
}

/** A transaction in the order of its document, as history shows it. */
export interface PlacedTransaction {
  readonly source: Source;
  readonly id: number;
  /** Place in the order, from 1; that of a transaction that is not final may change. */
  readonly position: number;
  /** `null`: a plain peer's, not adopted yet; it stands at the end. */
  readonly stamp: Stamp | null;
  /** Without Truba's own member. */
  readonly operations: readonly Json[];
  readonly verdict: Verdict;
  /** Nothing can come before it any more: place and verdict stay. */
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
  /** Canonical JSON: no blanks, members sorted by UTF-16 code units (RFC 8785 §3.2.3). */
  readonly text: string;
  /** SHA-256 of `text`, in hexadecimal. */
  readonly hash: string;
  readonly vclock: VectorClock;
  /** Transactions in the order, final ones among them, and rejected ones. */
  readonly transactions: number;
  readonly final: number;
  readonly rejected: number;
}

/** A patch that was accepted and is durable. */
export interface Accepted {
  /** Absent: the patch had no operations, or it was a dry run, and no transaction was made. */
  readonly source?: Source;
  readonly id?: number;
  readonly verdict: Verdict;
  readonly final: boolean;
  /**
   * The document after the patch. `hash` is absent above `documentHashedMaxBytes`, because hashing
   * a large document is slow.
   */
  readonly vclock: VectorClock;
  readonly hash?: string;
  /** Of a dry run: the document as it would be, canonical. */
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
  /** Its clock as last heard: it issues nothing at or before that. */
  readonly clock: Stamp | null;
  /** Wall-clock time when it was last heard of, ms. */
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
  readonly view: Omit<DocumentView, "text">;
  readonly agreement: Agreement;
  /** Nothing can come at or before this; `null`: nothing is final yet. */
  readonly frontier: Stamp | null;
  readonly members: readonly MemberStatus[];
  readonly lenient: boolean;
  /** Bytes of the document in memory and of its history on disk, approximately. */
  readonly stateBytes: number;
  readonly historyBytes: number;
  /** Transactions that were undone and done again since the start, and the longest such run. */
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

/** Which part of a history is asked for. */
export interface HistoryQuery {
  /** First place, from 1. Default 1; negative: so many from the end. */
  readonly from?: number;
  /** At most 1,000; default 100. */
  readonly count?: number;
  readonly source?: Source;
  readonly verdict?: "ok" | "rejected";
}

/** A part of the transactions of a document, in their order. */
export interface HistoryPage {
  readonly transactions: readonly PlacedTransaction[];
  /** Of the whole document. */
  readonly total: number;
  readonly final: number;
  /** `from` of the next page; absent: this was the last. */
  readonly next?: number;
}
