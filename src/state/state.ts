/**
 * One partition's state: its tables, their row memory, the undo list of a running group, and the
 * digest. It changes only by applying log entries, which continues while a checkpoint is written.
 */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { DigestSum } from "./digest-sum.ts";
import { FrozenRows } from "./frozen-rows.ts";
import { HeapMeter } from "./heap-meter.ts";
import { type KeyOrder, keyOrder } from "./key-order.ts";
import { type RowSink, fileRowHeaderBytes } from "./sorted-file-format.ts";
import { Slab } from "./slab.ts";
import { Table } from "./table.ts";
import { TimeSlice } from "./time-slice.ts";
import { UndoList } from "./undo-list.ts";

/** The assumed size of a deleted row's key. Those of tasks and sessions are numbers. */
const deletedKeyBytes = 8;

export class State {
  /** Distinguishes this state from others, and determines its tables' private order. */
  readonly seed: number;
  readonly slab: Slab;
  /** The memory of the machines' indexes, which {@link memoryBytes} does not include. */
  readonly heap = new HeapMeter();
  readonly undo = new UndoList();
  readonly #sum = new DigestSum();
  readonly #order: KeyOrder;
  readonly #tables = new Map<number, Table>();
  #frozen = false;

  /**
   * `seed` is for the indexes' hash function. It is random per process and does not affect data.
   */
  constructor(seed: number, slab = new Slab()) {
    this.seed = seed;
    this.#order = keyOrder(seed);
    this.slab = slab;
  }

  /** Adds a table. Its id, 1 to 255, is stored in checkpoints and must never change its meaning. */
  addTable(id: number): Table {
    assert(!this.#tables.has(id), "the table id is already in use");
    assert(id >= 1, "a table id must be at least 1");
    assert(id <= 255, "a table id must be at most 255");
    const table = new Table({
      id,
      slab: this.slab,
      order: this.#order,
      undo: this.undo,
      sum: this.#sum,
    });
    this.#tables.set(id, table);
    return table;
  }

  /**
   * Like {@link addTable}, but rows may move: the owner must keep no address between operations.
   */
  addMovableTable(id: number): Table {
    const table = this.addTable(id);
    table.onMove = () => {};
    return table;
  }

  table(id: number): Table | undefined {
    return this.#tables.get(id);
  }

  /** Sum of the hashes of all live rows: equal states have equal digests. */
  get digest(): number {
    return this.#sum.value;
  }

  /** The size that all live rows would have in a sorted file. */
  get liveBytes(): number {
    return this.#sum.liveBytes + this.rows * fileRowHeaderBytes;
  }

  /** The size of the keys and bodies of the live rows. It takes constant time. */
  get contentBytes(): number {
    return this.#sum.liveBytes;
  }

  /** Estimates the size of a sorted file with the changes since the last freeze. */
  get changedBytes(): number {
    let bytes = this.changedRows * (fileRowHeaderBytes + deletedKeyBytes);
    for (const table of this.#tables.values()) bytes += table.changedBytes;
    return bytes;
  }

  get rows(): number {
    let rows = 0;
    for (const table of this.#tables.values()) rows += table.count;
    return rows;
  }

  /** Memory held for rows and their indexes. */
  get memoryBytes(): number {
    let bytes = this.slab.memoryBytes;
    for (const table of this.#tables.values()) bytes += table.indexBytes;
    return bytes;
  }

  /** The memory that counts against the limit: rows, their indexes, and those of the machines. */
  get usedBytes(): number {
    const untouchedBytes = this.slab.memoryBytes - this.slab.touchedBytes;
    return this.memoryBytes - untouchedBytes + this.heap.bytes;
  }

  /** The number of rows that changed since the last checkpoint. */
  get changedRows(): number {
    let rows = 0;
    for (const table of this.#tables.values()) rows += table.changedCount;
    return rows;
  }

  /** Estimates the bytes that a checkpoint would write now for keys already in an earlier one. */
  get rewrittenBytes(): number {
    let bytes = 0;
    for (const table of this.#tables.values()) bytes += table.rewrittenBytes;
    return bytes;
  }

  /**
   * Loads a checkpoint row, oldest sorted file first. Throws TrubaError DATAVERSION for unknown
   * tables.
   */
  readonly load: RowSink = (table, source, keyStart, keyBytes, bodyStart, bodyBytes, deleted) => {
    const target = this.#tables.get(table);
    if (target === undefined) {
      throw new TrubaError(
        "DATAVERSION",
        `the checkpoint holds rows of table ${table}, which this version does not know`,
      );
    }
    target.load(source, keyStart, keyBytes, bodyStart, bodyBytes, deleted);
  };

  /** Marks all rows as changed, in slices, so that the next freeze holds every live row. */
  async touchAll(clock: Clock): Promise<void> {
    const slice = new TimeSlice(clock);
    for (const table of this.#tables.values()) {
      let { order } = table;
      let hash = 0;
      do {
        // In a new order, rows that were not yet marked may precede the cursor.
        if (order !== table.order) [order, hash] = [table.order, 0];
        hash = table.touch(hash, 1_024);
        if (slice.isOver()) await slice.yieldToEventLoop();
      } while (hash !== 0);
    }
  }

  /**
   * Moves rows out of sparsely used slab chunks, in time slices, if that frees at least 5% of the
   * slab. A chunk serves one size class, so it must be empty before its memory can hold values of
   * other sizes. A checkpoint that starts meanwhile aborts the compaction.
   */
  async compact(clock: Clock): Promise<void> {
    try {
      if (this.slab.beginDraining() < this.slab.memoryBytes / 20) return;
      const slice = new TimeSlice(clock);
      for (const table of this.#tables.values()) {
        let hash = 0;
        do {
          if (this.#frozen) return;
          hash = table.evacuate(hash, 256);
          if (slice.isOver()) await slice.yieldToEventLoop();
        } while (hash !== 0);
      }
    } finally {
      this.slab.endDraining();
    }
  }

  /** Returns the rows changed since the last freeze, in constant time. Valid until {@link thaw}. */
  freeze(): FrozenRows {
    assert(!this.#frozen, "a checkpoint is already in progress");
    this.#frozen = true;
    const parts = [...this.#tables.values()]
      .sort((a, b) => a.id - b.id)
      .map((table) => ({ table, addresses: table.freeze() }));
    return new FrozenRows(this.slab, parts);
  }

  /** Ends a freeze, in time slices. `durable` says whether the checkpoint reached the disk. */
  async thaw(frozen: FrozenRows, durable: boolean, clock: Clock): Promise<void> {
    assert(this.#frozen, "the state is not frozen");
    const slice = new TimeSlice(clock);
    for (const { table, addresses } of frozen.parts) {
      let from = 0;
      do {
        const to = Math.min(from + 1_024, addresses.length);
        table.thaw({ durable, from, to });
        from = to;
        if (slice.isOver()) await slice.yieldToEventLoop();
      } while (from < addresses.length);
      while (table.freeKept(1_024)) if (slice.isOver()) await slice.yieldToEventLoop();
    }
    this.#frozen = false;
  }
}
