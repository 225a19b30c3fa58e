/**
 * The random numbers that distinguish a partition's tasks from those of other partitions and
 * databases (`protocol/task-uid.ts`). The first push draws a salt, and so does the first one after
 * each restore, since a restore may split or clone the partition. Earlier tasks keep theirs.
 *
 * They share one row in the table of queues. Its key is two zero bytes, which is not a valid name.
 */
import { saltedOrigin } from "../../../protocol/task-uid.ts";
import type { Table } from "../../../state/table.ts";
import { bool, f64, listToEnd, struct, u32 } from "../../layout.ts";
import { putRow, readRow } from "../../layout-rows.ts";

const rowKey = Buffer.of(0, 0);

interface Salt {
  readonly firstTask: number;
  readonly salt: number;
}

interface SaltsRow {
  /** Whether new tasks get the last salt. */
  readonly isOpen: boolean;
  readonly salts: readonly Salt[];
}

const rowLayout = struct<SaltsRow>({
  isOpen: bool,
  salts: listToEnd(struct<Salt>({ firstTask: f64, salt: u32 })),
});

export class TaskSalts {
  isOpen = false;
  #salts: readonly (Salt & { readonly origin: string })[] = [];
  readonly #table: Table;

  constructor(queues: Table) {
    this.#table = queues;
  }

  /** Returns `undefined` for a task from before the first salt. */
  originOf(task: number): string | undefined {
    let origin: string | undefined;
    for (const each of this.#salts) if (each.firstTask <= task) origin = each.origin;
    return origin;
  }

  open(salt: Salt): void {
    putRow(this.#table, rowKey, rowLayout, { isOpen: true, salts: [...this.#salts, salt] });
  }

  close(): void {
    if (this.isOpen) putRow(this.#table, rowKey, rowLayout, { isOpen: false, salts: this.#salts });
  }

  /** Call when a row of the table has changed that is not a queue's, also in an undo or a load. */
  changed(before: number, after: number): void {
    if (this.#table.keyBytes(after || before) !== rowKey.length) return;
    const row = after === 0 ? undefined : readRow(this.#table, after, rowLayout);
    this.isOpen = row?.isOpen === true;
    this.#salts = row?.salts.map((each) => ({ ...each, origin: saltedOrigin(each.salt) })) ?? [];
  }
}
