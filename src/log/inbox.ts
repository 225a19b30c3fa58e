/**
 * The inbox of a `LogStore`: pushes that committed in the users' own SQL transactions, and are not
 * in a log yet. docs/inside/inbox.md explains why each becomes exactly one task.
 *
 *     waiting ── claim ──► claimed ── settle ──► deleted, if its push was accepted
 *                   ▲                    │
 *                   └────── refused ◄────┘
 *
 * A claim and a settlement act only if the store has the cursor of their log's `LogRequest`.
 */
import type { Position } from "./shared-log.ts";

/** The content of a row. `node/store/inbox-row.ts` knows the forms of its fields. */
export interface InboxPush {
  readonly id: string;
  readonly verb: string;
  /** The name of the queue, or `session KIND`. */
  readonly target: string;
  /** JSON. */
  readonly options: string;
  readonly payload: Buffer | undefined;
}

export interface InboxRow extends InboxPush {
  /** The order of insertion, not of commit. A failover may give it out again, with another id. */
  readonly number: number;
  /** The store has an error for it from an earlier attempt. */
  readonly wasRefused: boolean;
}

/** Error texts by row number. Each begins with its code. */
export type InboxErrors = readonly (readonly [number: number, error: string])[];

/** Appends the batch and claims its rows in one step, unless any of them is gone or claimed. */
export interface InboxClaim {
  readonly log: number;
  /** In rising order of `number`. */
  readonly rows: readonly Pick<InboxRow, "number" | "id">[];
  readonly batch: Buffer;
}

/** Rows that the entry at this position has claimed. */
export interface ClaimedRows {
  readonly log: number;
  readonly position: Position;
  readonly numbers: readonly number[];
}

/** Of the rows that still have this claim, those in `errors` become refused, and the others go. */
export interface InboxSettlement extends ClaimedRows {
  /** Their rows are among `numbers`. */
  readonly errors: InboxErrors;
  /** Appended in the same step, if none of the rows has the claim afterwards. */
  readonly batch: Buffer | undefined;
}

export interface InboxRead {
  /** Waiting rows up to this number are left out. */
  readonly after: number;
  /** Waiting rows at most. With 0 the answer still names the first. */
  readonly count: number;
  /** So many refused rows of each target, those that were tried longest ago first. */
  readonly retries: readonly (readonly [target: string, count: number])[];
}

/** The inbox's part of an exchange. The store reads after it has committed all else. */
export interface InboxRequest {
  readonly settlements: readonly InboxSettlement[];
  /** Rows that cannot be encoded. They become refused, unless they are claimed. */
  readonly invalid: readonly (Pick<InboxRow, "number" | "id"> & { readonly error: string })[];
  readonly claims: readonly InboxClaim[];
  readonly read: InboxRead;
}

export interface InboxAnswer {
  /** For each claim, the position of its entry; 0: it was not appended. */
  readonly positions: readonly Position[];
  /** The number of the first waiting row above `after`; 0: there is none. */
  readonly first: number;
  /** Unclaimed, in rising order. They end with the row that reaches `limits.inboxReadBytes`. */
  readonly rows: readonly InboxRow[];
  /** Pushes send no notifications for the next `limits.inboxQuietMs`, so the node must poll. */
  readonly isQuiet: boolean;
}

/** The rows of one target that were refused. */
export interface RefusedRows {
  readonly target: string;
  readonly count: number;
  /** The error of one of them. */
  readonly error: string;
}

/** The result of reading the whole inbox. */
export interface InboxSummary {
  readonly waiting: number;
  /** The lowest number of a waiting row; 0: there is none. */
  readonly first: number;
  /** Since the oldest waiting or refused row was inserted. */
  readonly oldestMs: number;
  /** The same for the waiting rows alone. */
  readonly oldestWaitingMs: number;
  readonly refused: readonly RefusedRows[];
  readonly claimed: readonly ClaimedRows[];
}

/** A row in any state, with its claim if it has one. */
export interface StoredRow extends InboxPush, Partial<Pick<ClaimedRows, "log" | "position">> {
  readonly number: number;
}

export interface InboxPage {
  /** In rising order. Empty: there are no more. */
  readonly rows: readonly StoredRow[];
  /** The highest number in the inbox; 0: it is empty. */
  readonly last: number;
}

export interface StoreInbox {
  /** `false`: the schema has no inbox yet, or the role may not use it. */
  readonly isUsable: boolean;
  /** The schema that holds it, for pushes. */
  readonly schema: string;
  /** Called when a row may have been committed. News can be late or missing. One listener. */
  onNews(listener: () => void): void;
  /** `undefined`: the schema has no inbox yet, or the role may not use it. */
  summary(): Promise<InboxSummary | undefined>;
  /**
   * For backups: the next rows above this number. A schema without an inbox has none. Rejects with
   * TrubaError BADCONFIG if the role may not read them, or TOOLARGE for a row that no entry holds.
   */
  page(after: number): Promise<InboxPage>;
}
