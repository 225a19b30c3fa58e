/** The table of src/postgres/inbox-schema.ts in memory, with the steps of inbox-procedure.ts. */
import { limits } from "../../src/base/limits.ts";
import type {
  InboxAnswer,
  InboxClaim,
  InboxPage,
  InboxPush,
  InboxRead,
  InboxRequest,
  InboxSettlement,
  InboxSummary,
} from "../../src/log/database/inbox.ts";

export interface TableRow extends InboxPush {
  readonly number: number;
  readonly createdMs: number;
  readonly claim?: { readonly log: number; readonly position: number } | undefined;
  readonly error?: string;
  readonly retryOrder?: number;
}

/** Immutable, so a standby or dump only needs to keep a reference. */
export interface InboxContent {
  /** In rising order of `number`. */
  readonly rows: readonly TableRow[];
  readonly lastNumber: number;
  /** For the checker: every row that was committed, unless an operator has deleted it. */
  readonly committed: readonly TableRow[];
}

interface SimulatedTransaction {
  readonly insert: (pushes: readonly InboxPush[]) => void;
  readonly commit: () => void;
  readonly rollBack: () => void;
}

/** Appends, and returns the end of the log; `undefined`: the log lacks the node's cursor. */
type Append = (log: number, batches: readonly Buffer[]) => number | undefined;

export class SimulatedInbox {
  content: InboxContent = { rows: [], lastNumber: 0, committed: [] };
  /** The numbers of the rows that an operator's open transaction has locked. */
  readonly locked = new Set<number>();
  /** For the checker: the ids of rows that lost their place, by a refusal or an operator's lock. */
  readonly displaced = new Set<string>();
  /** Notification listeners of the connected nodes. */
  readonly listeners = new Set<() => void>();
  readonly #wallMs: () => number;
  #quietUntilMs = 0;
  readonly #open = new Set<number>();
  #lastTransaction = 0;

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }

  /** Consumes row numbers, as rolled-back transactions do. */
  skipNumbers(count: number): void {
    this.content = { ...this.content, lastNumber: this.content.lastNumber + count };
  }

  /**
   * Begins a transaction. Its rows get their numbers at once, and are invisible until it commits.
   */
  begin(): SimulatedTransaction {
    const id = ++this.#lastTransaction;
    const added: TableRow[] = [];
    let notifies = false;
    this.#open.add(id);
    return {
      insert: (pushes) => {
        const createdMs = this.#wallMs();
        const first = this.content.lastNumber + 1;
        added.push(...pushes.map((push, index) => ({ ...push, number: first + index, createdMs })));
        this.skipNumbers(pushes.length);
        const quietMs = this.#quietUntilMs - createdMs;
        notifies ||= quietMs < 0 || quietMs > 1_000;
      },
      commit: () => {
        const { rows, lastNumber, committed } = this.content;
        this.#open.delete(id);
        this.content = {
          rows: [...rows, ...added].sort(byNumber),
          lastNumber,
          committed: [...committed, ...added],
        };
        if (notifies) for (const listener of this.listeners) listener();
      },
      rollBack: () => void this.#open.delete(id),
    };
  }

  /** Inserts the rows in a new transaction, and returns the function that commits it. */
  insert(pushes: readonly InboxPush[]): () => void {
    const transaction = this.begin();
    transaction.insert(pushes);
    return transaction.commit;
  }

  /** An operator's DELETE. */
  delete(matches: (row: TableRow) => boolean): void {
    const { rows, lastNumber, committed } = this.content;
    const ids = new Set(rows.filter(matches).map(({ id }) => id));
    const stays = ({ id }: TableRow): boolean => !ids.has(id);
    this.content = { rows: rows.filter(stays), lastNumber, committed: committed.filter(stays) };
  }

  /** The part of an exchange before its commit. Returns the positions of the claims. */
  write({ invalid, settlements, claims }: InboxRequest, append: Append): number[] {
    for (const { number, id, error } of invalid)
      this.#update((row) =>
        row.number === number && row.id === id && !row.claim ? this.#refused(row, error) : row,
      );
    for (const settlement of settlements) this.#settle(settlement, append);
    return claims.map((claim) => this.#claim(claim, append));
  }

  /** Reads the due rows. After a failed claim, locked rows are skipped. */
  read(asked: InboxRead, positions: readonly number[]): InboxAnswer {
    const { count, retries, open: known = [] } = asked;
    const ended = known.filter(([id]) => !this.#open.has(id));
    const after = Math.min(asked.after, ...ended.map(([, start]) => start));
    const isFree = ({ number, claim }: TableRow): boolean => !claim && !this.locked.has(number);
    const waiting = this.content.rows.filter((row) => row.number > after && isWaiting(row));
    const again = retries.flatMap(([target, wanted]) =>
      this.content.rows
        .filter((row) => row.target === target && row.error !== undefined && isFree(row))
        .sort((a, b) => (a.retryOrder ?? 0) - (b.retryOrder ?? 0))
        .slice(0, wanted),
    );
    const fresh = positions.includes(0) ? waiting.filter(isFree) : waiting;
    if (fresh !== waiting) for (const row of waiting) if (!isFree(row)) this.displaced.add(row.id);
    const due = [...fresh.slice(0, count), ...again].sort(byNumber);
    const rows = [];
    let bytes = 0;
    for (const { number, id, verb, target, options, payload, error } of due) {
      if (rows.length === limits.inboxReadMaxCount || bytes >= limits.inboxReadBytes) break;
      rows.push({ number, id, verb, target, options, payload, wasRefused: error !== undefined });
      bytes += payload?.length ?? 0;
    }
    const isQuiet = rows.filter(({ wasRefused }) => !wasRefused).length > 1;
    if (isQuiet) this.#quietUntilMs = this.#wallMs() + limits.inboxQuietMs;
    const first = waiting[0]?.number ?? 0;
    const open = [...this.#open].filter((id) => first > 0 || known.some(([each]) => each === id));
    const last = waiting.at(-1)?.number;
    return {
      positions,
      first,
      rows,
      isQuiet,
      ...(last && { last }),
      ...(open.length > 0 && { open }),
    };
  }

  summary(): InboxSummary {
    const refused = new Map<string, { target: string; count: number; error: string }>();
    const claimed = new Map<string, { log: number; position: number; numbers: number[] }>();
    let oldestMs = 0;
    for (const { number, target, claim, error, createdMs } of this.content.rows) {
      if (claim !== undefined) {
        const key = `${claim.log} ${claim.position}`;
        claimed.set(key, { ...claim, numbers: [...(claimed.get(key)?.numbers ?? []), number] });
      }
      if (error !== undefined)
        refused.set(target, { target, count: (refused.get(target)?.count ?? 0) + 1, error });
      if (error !== undefined || claim === undefined)
        oldestMs = Math.max(oldestMs, this.#wallMs() - createdMs);
    }
    const waiting = this.content.rows.filter(isWaiting);
    return {
      waiting: waiting.length,
      first: waiting[0]?.number ?? 0,
      oldestMs,
      oldestWaitingMs: Math.max(0, ...waiting.map(({ createdMs }) => this.#wallMs() - createdMs)),
      refused: [...refused.values()],
      claimed: [...claimed.values()],
    };
  }

  page(after: number): InboxPage {
    const all = this.content.rows;
    const rows = all
      .filter(({ number }) => number > after)
      .slice(0, limits.backupInboxPageMaxCount)
      .map(({ number, id, verb, target, options, payload, claim }) => ({
        number,
        id,
        verb,
        target,
        options,
        payload,
        ...claim,
      }));
    return { rows, last: rows.length > 0 ? (all.at(-1)?.number ?? 0) : 0 };
  }

  #claim({ log, rows, batch }: InboxClaim, append: Append): number {
    const ids = new Map(rows.map(({ number, id }) => [number, id]));
    const matches = ({ number, id, claim }: TableRow): boolean =>
      ids.get(number) === id && !claim && !this.locked.has(number);
    if (this.content.rows.filter(matches).length < rows.length) return 0;
    const position = append(log, [batch]);
    if (position === undefined) return 0;
    this.#update((row) => (matches(row) ? { ...row, claim: { log, position } } : row));
    return position;
  }

  #settle({ log, position, numbers, errors, batch }: InboxSettlement, append: Append): void {
    if (append(log, []) === undefined) return;
    const errorOf = new Map(errors);
    const isClaimed = ({ claim }: TableRow): boolean =>
      claim?.log === log && claim.position === position;
    this.#update((row) => {
      if (!isClaimed(row) || !numbers.includes(row.number)) return row;
      const error = errorOf.get(row.number);
      return error === undefined ? undefined : this.#refused(row, error);
    });
    const isLeft = this.content.rows.some((row) => errorOf.has(row.number) && isClaimed(row));
    if (batch !== undefined && !isLeft) append(log, [batch]);
  }

  #refused(row: TableRow, error: string): TableRow {
    this.displaced.add(row.id);
    const retryOrder = /^NO(QUEUE|KIND) /.test(error) ? 0 : this.#wallMs();
    return { ...row, claim: undefined, error, retryOrder };
  }

  /** Skips locked rows. `undefined` deletes a row. */
  #update(change: (row: TableRow) => TableRow | undefined): void {
    const rows = this.content.rows.flatMap((row) =>
      this.locked.has(row.number) ? row : (change(row) ?? []),
    );
    this.content = { ...this.content, rows };
  }
}

function isWaiting({ claim, error }: TableRow): boolean {
  return claim === undefined && error === undefined;
}

function byNumber(a: TableRow, b: TableRow): number {
  return a.number - b.number;
}
