/** Indexes the done or the dead tasks that keep their keys, because their own rule keeps them. */
import { must } from "../../../base/assert.ts";
import type { HeapMeter } from "../../../state/heap-meter.ts";
import { KeyIndex } from "./key-index.ts";
import { keepRuleIn } from "./task-profile.ts";
import type { TaskRows } from "./task-row.ts";

export class KeptKeys {
  readonly #rows: TaskRows;
  readonly #end: "done" | "dead";
  readonly #index: KeyIndex;

  constructor(rows: TaskRows, end: "done" | "dead", heap: HeapMeter) {
    this.#rows = rows;
    this.#end = end;
    this.#index = new KeyIndex(rows.table, heap);
  }

  /** Returns the task that keeps the key, or 0. */
  find(queue: number, key: Buffer): number {
    const rows = this.#rows;
    return this.#index.find(queue, key, (task) => must(rows.keyOf(rows.find(task))).equals(key));
  }

  /** Call for each task that has entered or left the state. */
  index(task: number, change: "add" | "delete"): void {
    const rows = this.#rows;
    if (rows.keyAt(task) !== 0 && keepRuleIn(rows.overridesOf(task), this.#end))
      this.#index[change](rows.queueOf(task), must(rows.keyOf(task)), rows.numberOf(task));
  }
}
