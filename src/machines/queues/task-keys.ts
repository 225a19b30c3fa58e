/**
 * The in-memory index of the tasks that have a key. It is derived from the rows.
 *
 * In each queue a key has at most one leased task, at most one that is waiting or delayed, and any
 * number of dead ones. `key-rules.ts` keeps it so. A dead letter belongs to the queue in which it
 * died. Every push with a key reads the first two, so they are hash indexes of row addresses.
 */
import { assert } from "../../base/assert.ts";
import type { HeapMeter } from "../../state/heap-meter.ts";
import { RowIndex } from "../../state/row-index.ts";
import { keyHash } from "../../state/row.ts";
import { dead, leased } from "./rows/delivery-row.ts";
import { KeptKeys } from "./rows/kept-keys.ts";
import { KeyIndex } from "./rows/key-index.ts";
import { textAt, textEnd, textStart } from "./rows/short-text.ts";
import type { TaskRows } from "./rows/task-row.ts";

export class TaskKeys {
  readonly keptDead: KeptKeys;
  readonly #tasks: TaskRows;
  readonly #words: Uint32Array;
  readonly #leased = new RowIndex();
  readonly #queued = new RowIndex();
  readonly #dead: KeyIndex;
  readonly #heap: HeapMeter;

  constructor(tasks: TaskRows, heap: HeapMeter) {
    this.#heap = heap;
    this.#tasks = tasks;
    this.#words = tasks.table.order.words;
    this.#dead = new KeyIndex(tasks.table, heap);
    this.keptDead = new KeptKeys(tasks, "dead", heap);
    tasks.table.onMove = (address, before) => this.#rowMoved(address, before);
  }

  /** Returns the key's waiting or delayed task, or 0. */
  queued(queue: number, key: Buffer): number {
    return this.#find(this.#queued, queue, key);
  }

  /** Returns the key's leased task, or 0. */
  leased(queue: number, key: Buffer): number {
    return this.#find(this.#leased, queue, key);
  }

  /** Returns the dead task that keeps the key, else its newest dead task, or 0. */
  dead(queue: number, key: Buffer): number {
    return (
      this.keptDead.find(queue, key) ||
      this.#dead.find(queue, key, (number) => this.#hasKey(this.#tasks.find(number), key))
    );
  }

  /** Records that the task at this address has entered or left a state. */
  index(task: number, state: number, change: "add" | "delete"): void {
    const tasks = this.#tasks;
    const at = tasks.keyAt(task);
    if (at === 0) return;
    const origin = tasks.originOf(task)?.queue;
    if (origin !== undefined || state === dead) {
      this.keptDead.index(task, change);
      const key = textAt(tasks.table.slab.buffer(task), at);
      return this.#dead[change](origin ?? tasks.queueOf(task), key, tasks.numberOf(task));
    }
    const index = state === leased ? this.#leased : this.#queued;
    const hash = this.#hashOfRow(task, at);
    const before = index.memoryBytes;
    if (change === "add") index.insert(hash, task);
    else {
      const slot = index.slotOf(hash, task);
      assert(slot >= 0, "the task is not in the index of keys");
      index.removeAt(slot);
    }
    this.#heap.bytes += index.memoryBytes - before;
  }

  #rowMoved(task: number, before: number): void {
    const at = this.#tasks.keyAt(task);
    if (at === 0) return;
    for (const index of [this.#queued, this.#leased]) {
      const slot = index.slotOf(this.#hashOfRow(task, at), before);
      if (slot >= 0) index.replaceAt(slot, task);
    }
  }

  #find(index: RowIndex, queue: number, key: Buffer): number {
    if (index.count === 0) return 0;
    const tasks = this.#tasks;
    const hash = this.#hash(queue, key, 0, key.length);
    for (let slot = index.find(hash); slot >= 0; slot = index.next(hash, slot)) {
      const task = index.addressAt(slot);
      if (tasks.queueOf(task) === queue && this.#hasKey(task, key)) return tasks.numberOf(task);
    }
    return 0;
  }

  #hasKey(task: number, key: Buffer): boolean {
    const buffer = this.#tasks.table.slab.buffer(task);
    const at = this.#tasks.keyAt(task);
    const start = textStart(buffer, at);
    if (textEnd(buffer, at) - start !== key.length) return false;
    for (let i = 0; i < key.length; i++) if (buffer[start + i] !== key[i]) return false;
    return true;
  }

  #hashOfRow(task: number, at: number): number {
    const buffer = this.#tasks.table.slab.buffer(task);
    const start = textStart(buffer, at);
    return this.#hash(this.#tasks.queueOf(task), buffer, start, textEnd(buffer, at) - start);
  }

  #hash(queue: number, source: Buffer, start: number, bytes: number): number {
    return (keyHash(source, start, bytes, this.#words) ^ Math.imul(queue, 0x9e3779b1)) >>> 0;
  }
}
