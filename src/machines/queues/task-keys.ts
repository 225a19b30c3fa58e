/**
 * The in-memory index of the tasks that have a key. It is derived from the rows.
 *
 * In each queue a key has at most one leased task, at most one that is waiting or delayed, and any
 * number of dead ones. `key-rules.ts` keeps it so. A dead letter belongs to the queue in which it
 * died.
 */
import { dead, leased } from "./delivery-row.ts";
import { KeyIndex } from "./key-index.ts";
import type { TaskRows } from "./task-row.ts";

export class TaskKeys {
  readonly #tasks: TaskRows;
  readonly #leased: KeyIndex;
  readonly #queued: KeyIndex;
  readonly #dead: KeyIndex;

  constructor(tasks: TaskRows) {
    this.#tasks = tasks;
    this.#leased = new KeyIndex(tasks.table);
    this.#queued = new KeyIndex(tasks.table);
    this.#dead = new KeyIndex(tasks.table);
  }

  get size(): number {
    return this.#leased.size + this.#queued.size + this.#dead.size;
  }

  /** Returns the key's waiting or delayed task, or 0. */
  queued(queue: number, key: Buffer): number {
    return this.#find(this.#queued, queue, key);
  }

  /** Returns the key's leased task, or 0. */
  leased(queue: number, key: Buffer): number {
    return this.#find(this.#leased, queue, key);
  }

  /** Returns the key's newest dead task, or 0. */
  dead(queue: number, key: Buffer): number {
    return this.#find(this.#dead, queue, key);
  }

  /** Records that the task at this address has entered or left a state. */
  index(task: number, state: number, change: "add" | "delete"): void {
    const tasks = this.#tasks;
    const key = tasks.keyOf(task);
    if (key === undefined) return;
    const origin = tasks.originOf(task)?.queue;
    const live = state === leased ? this.#leased : this.#queued;
    const index = origin !== undefined || state === dead ? this.#dead : live;
    index[change](origin ?? tasks.queueOf(task), key, tasks.numberOf(task));
  }

  #find(index: KeyIndex, queue: number, key: Buffer): number {
    if (index.size === 0) return 0;
    const tasks = this.#tasks;
    return index.find(
      queue,
      key,
      (number) => tasks.keyOf(tasks.find(number))?.equals(key) === true,
    );
  }
}
