/**
 * The inbox of a `LogDatabase`: pushes that committed in the users' own SQL transactions, and are
 * not in a log yet. docs/inside/inbox.md explains why each becomes exactly one task.
 *
 *     waiting ── claim ──► claimed ── settle ──► deleted, if its push was accepted
 *                   ▲                    │
 *                   └────── refused ◄────┘
 *
 * A claim or settlement takes effect only if the database finds the cursor of its log's
 * `LogRequest`.
 */
import type { Position } from "../shared-log.ts";

/** The content of an inbox row. `node/database/inbox-row.ts` defines the formats of its fields. */
export interface InboxPush {
  readonly id: string;
  readonly verb: string;
  /** The name of the queue, or `session KIND`. */
  readonly target: string;
  /** The push's options, as JSON. */
  readonly options: string;
  readonly payload: Buffer | undefined;
}

export interface InboxRow extends InboxPush {
  /** Ascends in insertion order, not commit order. After a failover, another id may reuse it. */
  readonly number: number;
  /** Whether the database holds an error from an earlier attempt to push this row. */
  readonly wasRefused: boolean;
}

/** Error texts by row number. Each begins with its code. */
export type InboxErrors = readonly (readonly [number: number, error: string])[];

/** Appends the batch and claims its rows atomically, unless a row is deleted or already claimed. */
export interface InboxClaim {
  readonly log: number;
  /** In ascending order of `number`. */
  readonly rows: readonly Pick<InboxRow, "number" | "id">[];
  readonly batch: Buffer;
}

/** The rows claimed by the log entry at `position`. */
export interface ClaimedRows {
  readonly log: number;
  readonly position: Position;
  readonly numbers: readonly number[];
}

/**
 * Settles the rows that still have this claim: rows in `errors` become refused, and the others are
 * deleted.
 */
export interface InboxSettlement extends ClaimedRows {
  /** The errors of refused rows. Every row must be listed in `numbers`. */
  readonly errors: InboxErrors;
  /** A batch that is appended atomically with the settlement, if no row keeps the claim. */
  readonly batch: Buffer | undefined;
}

export interface InboxRead {
  /** Only waiting rows with a higher number are read. */
  readonly after: number;
  /** Transactions from `InboxAnswer.open`. Each one that has ended lowers `after` to its own. */
  readonly open?: readonly (readonly [id: number, after: number])[];
  /** The maximum number of waiting rows to read. With 0, the response still reports `first`. */
  readonly count: number;
  /** How many refused rows to read for each target, least recently tried first. */
  readonly retries: readonly (readonly [target: string, count: number])[];
}

/** The inbox's part of an exchange. The database performs the read after committing the rest. */
export interface InboxRequest {
  readonly settlements: readonly InboxSettlement[];
  /** Rows that cannot be encoded. They become refused, unless they are claimed. */
  readonly invalid: readonly (Pick<InboxRow, "number" | "id"> & { readonly error: string })[];
  readonly claims: readonly InboxClaim[];
  readonly read: InboxRead;
}

export interface InboxAnswer {
  /** For each claim, the position of its entry, or 0 if it was not appended. */
  readonly positions: readonly Position[];
  /** The number of the first waiting row above `after`, or 0 if there is none. */
  readonly first: number;
  /** The number of the last waiting row. Absent if there is none, or the schema is too old. */
  readonly last?: number;
  /**
   * The transactions of the request that were still open when `first` was read, and all others that
   * may yet commit a row below `first`. Absent if there are none, or the schema is too old to tell.
   */
  readonly open?: readonly number[];
  /** Unclaimed rows in ascending order, up to the row that reaches `limits.inboxReadBytes`. */
  readonly rows: readonly InboxRow[];
  /** If set, pushes send no notifications for `limits.inboxQuietMs`, so the node must poll. */
  readonly isQuiet: boolean;
}

/** The refused rows of one target. */
export interface RefusedRows {
  readonly target: string;
  readonly count: number;
  /** The error of one of these rows. */
  readonly error: string;
}

/** The result of reading the whole inbox. */
export interface InboxSummary {
  readonly waiting: number;
  /** The lowest number of a waiting row, or 0 if there is none. */
  readonly first: number;
  /** The age of the oldest waiting or refused row. */
  readonly oldestMs: number;
  /** The age of the oldest waiting row. */
  readonly oldestWaitingMs: number;
  readonly refused: readonly RefusedRows[];
  readonly claimed: readonly ClaimedRows[];
}

/** A row in any state, with its claim if it has one. */
export interface StoredRow extends InboxPush, Partial<Pick<ClaimedRows, "log" | "position">> {
  readonly number: number;
}

export interface InboxPage {
  /** In ascending order. Empty if there are no more rows. */
  readonly rows: readonly StoredRow[];
  /** The highest row number in the inbox, or 0 if it is empty. */
  readonly last: number;
}

export interface DatabaseInbox {
  /** False if the schema has no inbox yet, or the database role may not use it. */
  readonly isUsable: boolean;
  /** The schema that contains the inbox, for use by pushes. */
  readonly schema: string;
  /** Sets the listener for possibly committed rows. Notifications can be late or lost. */
  onNews(listener: () => void): void;
  /** Resolves with `undefined` if the schema has no inbox yet, or the role may not use it. */
  summary(): Promise<InboxSummary | undefined>;
  /**
   * Reads the next rows above number `after`, for backups. A schema without an inbox has no rows.
   * Rejects with TrubaError BADCONFIG if the role may not read them, or TOOLARGE if a row does not
   * fit into a log entry.
   */
  page(after: number): Promise<InboxPage>;
}
