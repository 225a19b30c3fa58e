/**
 * The types of documents, and the service that surfaces use.
 *
 * A document is the fold of its transactions in one total order. Nodes that hold the same
 * transactions hold the same document (P6).
 */
import type {
  Accepted,
  Conflict,
  DocumentEvent,
  DocumentStatus,
  DocumentView,
  HistoryPage,
  HistoryQuery,
  Source,
} from "../protocol/documents.ts";
import type { HistoryPoint } from "../protocol/moment.ts";

export type { HistoryPoint } from "../protocol/moment.ts";
export type {
  Accepted,
  Agreement,
  Conflict,
  DocumentEvent,
  DocumentStatus,
  DocumentView,
  HistoryPage,
  HistoryQuery,
  MemberStatus,
  PlacedTransaction,
  Rejection,
  Source,
  Stamp,
  VectorClock,
  Verdict,
  VerdictOf,
} from "../protocol/documents.ts";

export interface ChangeOptions {
  /** Resolve only when the verdict is final. Default: when it is durable. */
  readonly untilFinal?: boolean;
  /** The required hash; `"*"`: it must exist; `"none"`: it must not. Otherwise HASHCONFLICT. */
  readonly ifHash?: string;
  /** A `replace` of a missing member becomes an `add` before the transaction is made. */
  readonly lenient?: boolean;
  /** Preview the result without creating a transaction. */
  readonly dryRun?: boolean;
  /** A repeat with the same id returns the first transaction, without a hash (P3). */
  readonly requestId?: string;
  readonly signal?: AbortSignal;
}

/** A connection to another node, as this one sees it. */
export interface LinkStatus {
  /** The configured address of a dialed link, or the remote address of an accepted link. */
  readonly address: string;
  readonly direction: "dialed" | "accepted";
  readonly state: "up" | "connecting" | "waiting";
  /** `unknown` until the peer has sent a message. */
  readonly kind: "truba" | "plain" | "unknown";
  /** The name of a Truba peer. */
  readonly source: Source | null;
  readonly sinceMs: number;
  /** Round trip and difference of wall clocks (theirs minus ours), ms; `null`: not measured. */
  readonly roundTripMs: number | null;
  readonly skewMs: number | null;
  readonly transactionsSent: number;
  readonly transactionsReceived: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Transactions that have not been sent to the peer yet. */
  readonly backlog: number;
  /** A description of the link's current problem; empty if there is none. */
  readonly trouble: string;
  /** Until the next attempt; `null` unless waiting. */
  readonly retryInMs: number | null;
}

/**
 * A node's documents as surfaces use them. Beside its own errors, each method may throw TrubaError
 * BADDOCUMENTNAME, NODOCUMENT, DOCUMENTDAMAGED, STOPPED, SHUTTINGDOWN or OVERLOADED.
 */
export interface DocumentService {
  /** The node's own name as an author. A document may use a name derived from it. */
  readonly source: Source;
  /** Sorted names after `after`: at most `count` (default 100, at most 1,000). */
  list(after?: string, count?: number): readonly string[];
  /** Waits for pending commits, so a crash never loses the state read. `default` always exists. */
  read(name: string, moment?: HistoryPoint): Promise<DocumentView>;
  /**
   * Applies a JSON Patch, and resolves when it is durable. A new document begins as `{}`. Throws
   * BADPATCH, TOOLARGE, HASHCONFLICT, or PATCHFAILED with a {@link Rejection} as its cause.
   */
  patch(name: string, patch: string, options?: ChangeOptions): Promise<Accepted>;
  /** Replaces the document, and resolves when that is durable. BADJSON, TOOLARGE, HASHCONFLICT. */
  put(name: string, text: string, options?: ChangeOptions): Promise<Accepted>;
  history(name: string, query?: HistoryQuery): Promise<HistoryPage>;
  /** Finds conflicts among the last `count` transactions (default 1,000). */
  conflicts(name: string, count?: number): Promise<readonly Conflict[]>;
  status(name: string): Promise<DocumentStatus>;
  links(): readonly LinkStatus[];
  /** Sends a snapshot, then changes. A document that does not exist is watched as `{}`. */
  watch(name: string, listener: DocumentListener): DocumentWatch;
  /**
   * Evicts a member, so that it no longer holds back finality. Resolves with the agreed cut, above
   * which all nodes refuse its transactions. Throws NOMEMBER, or BADVALUE for this node.
   */
  evict(name: string, source: Source, signal?: AbortSignal): Promise<number>;
}

export interface DocumentListener {
  event(event: DocumentEvent): void;
  /** Whether it accepts events. If not, it gets a snapshot after {@link DocumentWatch.resume}. */
  ready(): boolean;
  /** The watch has ended; no further events follow. */
  ended(error: Error): void;
}

export interface DocumentWatch {
  /** The listener is ready again. */
  resume(): void;
  close(): void;
}
