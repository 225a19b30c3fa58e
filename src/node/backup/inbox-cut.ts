/**
 * Finds the inbox rows missing from a backup's cuts, while nodes keep claiming and deleting rows.
 *
 *     1. record each partition's position and rejected rows, and watch which rows it accepts later
 *     2. read the rows
 *     3. cut the partitions
 *
 * A row that step 2 misses was deleted, so its entry precedes the barriers of step 3. A row that
 * step 2 finds is omitted if its partition accepted it before the cut. Up to the recorded position,
 * a row was accepted if it is claimed and not rejected. The watcher reports later acceptances.
 *
 * This reasoning assumes a single log history, so a database failover fails the backup.
 */
import { must } from "../../base/assert.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import type { InboxPage, InboxPush, DatabaseInbox, StoredRow } from "../../log/database/inbox.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import type { Partition } from "../../partition/partition.ts";
import type { InboxSpool, SpooledPage } from "./inbox-pages.ts";
import type { Cut, CutSource } from "./local-cut.ts";

export interface InboxSource extends CutSource {
  /** `undefined` unless the log is in a database. */
  readonly inbox: DatabaseInbox | undefined;
}

export class InboxCut {
  readonly #node: InboxSource;
  readonly #spool: InboxSpool;
  readonly #pages: { readonly page: SpooledPage; readonly numbers: Float64Array }[] = [];
  readonly #watches: Watch[] = [];
  /** The numbers of the rows that the watchers saw accepted before the cuts, in ascending order. */
  #accepted = new Float64Array();

  constructor(node: InboxSource, spool: InboxSpool) {
    this.#node = node;
    this.#spool = spool;
  }

  /** Steps 1 and 2. Throws TrubaError, or a system error. `mustRun` throws to cancel. */
  async read(mustRun: () => void): Promise<void> {
    const node = this.#node;
    if (node.inbox === undefined) return;
    // Wait for any reconnection to finish, which would otherwise be mistaken for a failover.
    await Promise.all(node.partitions.map((partition) => partition.barrier()));
    for (const partition of node.partitions) this.#watches.push(new Watch(partition));
    // Stop at the first page's `last`: later rows are newer than the backup and may keep arriving.
    for (let after = -Infinity, last = Infinity; after < last;) {
      mustRun();
      const found: InboxPage = await node.inbox.page(after).catch(unreadable);
      last = Math.min(last, found.last);
      after = found.rows.at(-1)?.number ?? last;
      const rows = found.rows.filter((row) => !this.#watches[row.log ?? -1]?.hadAccepted(row));
      if (rows.length === 0) continue;
      const numbers = Float64Array.from(rows, ({ number }) => number);
      this.#pages.push({ page: await this.#spool.add(rows), numbers });
    }
  }

  /** Call after step 3. Throws TrubaError STOPPED. */
  cutAt(cuts: readonly Cut[]): void {
    for (const watch of this.#watches) watch.stop();
    if (!this.#watches.every((watch) => watch.isUnbroken(this.#node))) {
      const text =
        "the node reconnected to the database or reloaded a partition while reading the inbox; retry the backup";
      throw new TrubaError("STOPPED", text);
    }
    const accepted = this.#watches.flatMap((watch, id) => {
      const { position } = stateOfManifest(must(cuts[id]).manifest, "the cut", id);
      return watch.acceptedUpTo(position);
    });
    this.#accepted = Float64Array.from(accepted).sort();
  }

  /** Yields the rows to back up, in order. Call after {@link cutAt}. */
  async *pages(): AsyncGenerator<readonly InboxPush[]> {
    let next = 0;
    const isAccepted = (number: number): boolean => {
      while ((this.#accepted[next] ?? Infinity) < number) next++;
      return this.#accepted[next] === number;
    };
    for (const { page, numbers } of this.#pages) {
      const rows = (await this.#spool.read(page)).filter((_, at) => !isAccepted(must(numbers[at])));
      if (rows.length > 0) yield rows;
    }
  }

  release(): void {
    for (const watch of this.#watches) watch.stop();
    this.#spool.close();
  }
}

/** Tracks which inbox rows one partition has accepted. */
class Watch {
  readonly #partition: Partition;
  /** The term changes after a failed database request, and when a different server responds. */
  readonly #term: number;
  readonly #position: number;
  /** The numbers of the rejected rows, by log position, as of {@link #position}. */
  readonly #refused = new Map<number, Set<number>>();
  readonly #numbers: number[] = [];
  readonly #positions: number[] = [];

  constructor(partition: Partition) {
    const { inbox } = partition.stack;
    this.#partition = partition;
    this.#term = partition.log.status().term;
    this.#position = partition.position;
    for (const position of inbox.positions())
      this.#refused.set(position, new Set(inbox.refusalsAt(position).map(([number]) => number)));
    inbox.onAccepted = (number, position) => {
      this.#numbers.push(number);
      this.#positions.push(position);
    };
  }

  /** Whether the row was accepted before the watch began. */
  hadAccepted({ number, position = Infinity }: StoredRow): boolean {
    return position <= this.#position && this.#refused.get(position)?.has(number) !== true;
  }

  acceptedUpTo(position: number): number[] {
    return this.#numbers.filter((_, at) => must(this.#positions[at]) <= position);
  }

  isUnbroken({ partitions }: CutSource): boolean {
    const { id, log } = this.#partition;
    return partitions[id] === this.#partition && log.status().term === this.#term;
  }

  stop(): void {
    if (this.#partition.hasState) this.#partition.stack.inbox.onAccepted = undefined;
  }
}

function unreadable(cause: unknown): never {
  if (cause instanceof TrubaError) throw cause;
  const text = `the inbox cannot be read: ${errorText(cause)}; retry the backup`;
  throw new TrubaError("STOPPED", text, { cause });
}
