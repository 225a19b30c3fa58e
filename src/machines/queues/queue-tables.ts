/**
 * The tables of queues and their indexes: queues by name and number, tasks by state and order,
 * deadlines, and holdings. Table hooks maintain the indexes, so undoing a group restores them too.
 * After a checkpoint is loaded they are rebuilt from the rows.
 *
 * A task's state spans its own row and its delivery row. Write the delivery row first when creating
 * a task, and remove it last when removing the task. Then the task hook always sees the state.
 */
import { must } from "../../base/assert.ts";
import type { State } from "../../state/state.ts";
import type { Moment } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import { NumberSet } from "../number-set.ts";
import { Holdings } from "../owner.ts";
import { SortedRows } from "../sorted-rows.ts";
import { DedupRows } from "./dedup-rows.ts";
import { DeliveryRows, delayed, leased, waiting } from "./delivery-row.ts";
import { EventRows } from "./event-rows.ts";
import { NoteRows } from "./note-rows.ts";
import { QueueState, orderOf } from "./queue.ts";
import { QueueRows } from "./queue-row.ts";
import { defaultRules } from "./queue-rules.ts";
import { RateRows } from "./rate-rows.ts";
import { TaskGroups, absent } from "./task-groups.ts";
import { TaskRows } from "./task-row.ts";

/** Tasks of all queues. */
export interface QueueTotals {
  readonly waiting: number;
  readonly delayed: number;
  readonly leased: number;
  readonly dead: number;
  readonly queues: number;
}

export class QueueTables {
  readonly context: MachineContext;
  readonly queues: QueueRows;
  readonly tasks: TaskRows;
  readonly deliveries: DeliveryRows;
  readonly dedup: DedupRows;
  readonly notes: NoteRows;
  readonly rates: RateRows;
  readonly events: EventRows;
  /** Ends of leases, with the numbers of tasks. */
  readonly leases = new SortedRows(2);
  readonly delays = new SortedRows(2);
  /** Ends of delays that go by the wall clock. */
  readonly moments = new SortedRows(2);
  /** Of tasks that wait or are delayed. */
  readonly expiries = new SortedRows(2);
  readonly holdings = new Holdings();
  /** Numbers of queues that are gone and have tasks left. */
  readonly #gone = new NumberSet();
  /** A task of the queue can be handed out now. */
  onReady: ((queue: string) => void) | undefined;
  /** Something happened to a task; without a task, the queue was altered or deleted. */
  onEvent: ((queue: string, task?: number) => void) | undefined;
  /** Number of a queue → its dead tasks that are in other queues. */
  readonly deadLetters = new Map<number, NumberSet>();
  readonly #byNumber = new Map<number, QueueState>();
  readonly #byName = new Map<string, QueueState>();
  readonly #moment: Moment;
  #sortedNames: string[] | undefined;
  #deadLetterQueues: Set<string | null> | undefined;
  /** By state; those of queues that are gone do not count. */
  readonly #totals = [0, 0, 0, 0];
  #latest: QueueState | undefined;
  #loading = false;
  /** The groups of tasks in all queues. */
  groupsCount = 0;

  constructor(state: State, moment: Moment, context: MachineContext) {
    this.#moment = moment;
    this.context = context;
    this.queues = new QueueRows(state);
    this.tasks = new TaskRows(state);
    this.deliveries = new DeliveryRows(state);
    this.dedup = new DedupRows(state);
    this.notes = new NoteRows(state);
    this.rates = new RateRows(state, (queue) => this.#limitLifted(this.#byNumber.get(queue)));
    this.events = new EventRows(state);
    this.queues.table.onChange = (before, after) => this.#queueChanged(before, after);
    this.tasks.table.onChange = (before, after) => this.#taskChanged(before, after);
    this.deliveries.table.onChange = (before, after) => this.#deliveryChanged(before, after);
  }

  get totals(): QueueTotals {
    const [inWaiting = 0, inDelayed = 0, inLeased = 0, inDead = 0] = this.#totals;
    return {
      waiting: inWaiting,
      delayed: inDelayed,
      leased: inLeased,
      dead: inDead,
      queues: this.#byName.size,
    };
  }

  loaded(): void {
    this.#loading = true;
    this.queues.table.each((address) => this.#queueChanged(0, address));
    this.tasks.table.each((address) => this.#taskChanged(0, address));
    this.deliveries.table.each((address) =>
      this.#noteDelivery(address, this.deliveries.numberOf(address)),
    );
    this.dedup.loaded();
    this.rates.loaded();
    this.events.loaded();
    this.#loading = false;
  }

  named(name: string): QueueState | undefined {
    return this.#byName.get(name);
  }

  /** The queue whose name stands in `source`. */
  find(source: Buffer, start: number, bytes: number): QueueState | undefined {
    const latest = this.#latest;
    if (latest !== undefined && isName(latest.nameBytes, source, start, bytes)) return latest;
    const address = this.queues.table.find(source, start, bytes);
    if (address === 0) return undefined;
    const queue = must(this.#byNumber.get(this.queues.numberOf(address)));
    this.#latest = queue;
    return queue;
  }

  /** The queue of a task, which may be gone. */
  queueOf(task: number): QueueState {
    const number = this.tasks.queueOf(task);
    return this.#latest?.number === number ? this.#latest : this.#withNumber(number);
  }

  /** The address of a task of this queue or of one of its dead letters, or 0. */
  taskOf(queue: QueueState, number: number): number {
    const task = this.tasks.find(number);
    if (task === 0 || this.tasks.queueOf(task) === queue.number) return task;
    return this.tasks.originOf(task)?.queue === queue.number ? task : 0;
  }

  /** How many more tasks the pause, the concurrency and the rate of a queue let out now. */
  allowance(queue: QueueState): number {
    if (queue.paused) return 0;
    const { concurrency, rate } = queue.rules;
    const slots = concurrency === null ? Infinity : concurrency - queue.count(leased);
    const window = rate === null ? Infinity : rate - this.rates.usedBy(queue.number);
    return Math.max(0, Math.min(slots, window));
  }

  /** Names of all queues in the order of their bytes. */
  get names(): readonly string[] {
    this.#sortedNames ??= [...this.#byName.keys()].sort();
    return this.#sortedNames;
  }

  get all(): Iterable<QueueState> {
    return this.#byName.values();
  }

  /** The names that queues give in their option `deadLetter`. */
  get deadLetterQueues(): ReadonlySet<string | null> {
    return (this.#deadLetterQueues ??= new Set([...this.all].map(({ rules }) => rules.deadLetter)));
  }

  /** Takes the task and its delivery row away. Its notes stay, for it may enter another queue. */
  removeTask(number: number, task: number): void {
    this.tasks.removeAt(task);
    this.deliveries.remove(number);
  }

  /** Whether tasks are left of queues that are gone. */
  get hasGone(): boolean {
    return this.#gone.size > 0;
  }

  /** The lowest task of the oldest queue that is gone. */
  lowestGone(): number | undefined {
    return this.#gone.size === 0 ? undefined : this.#withNumber(this.#gone.first).lowest();
  }

  /** The queue of this number. A queue without a row gets a placeholder marked as gone. */
  #withNumber(number: number): QueueState {
    const known = this.#byNumber.get(number);
    if (known !== undefined) return known;
    const row = {
      name: Buffer.alloc(0),
      number,
      createdAtMs: 0,
      paused: false,
      rules: defaultRules,
    };
    const queue = this.#make(row);
    queue.gone = true;
    this.#gone.add(number);
    return queue;
  }

  #make(row: QueueState["row"]): QueueState {
    const queue = new QueueState(row);
    this.#byNumber.set(row.number, queue);
    return queue;
  }

  #queueChanged(before: number, after: number): void {
    if (!this.queues.isQueue(after === 0 ? before : after)) return;
    this.#deadLetterQueues = undefined;
    if (after !== 0) {
      const row = this.queues.read(after);
      if (before === 0) this.#queueMade(row);
      else this.#queueAltered(row);
    } else this.#queueGone(this.queues.read(before).number);
  }

  #queueMade(row: QueueState["row"]): void {
    const known = this.#byNumber.get(row.number);
    const queue = known ?? this.#make(row);
    queue.row = row;
    // The queue's deletion was undone.
    if (queue.gone) {
      this.#count(queue, 1);
      this.#gone.delete(row.number);
      queue.gone = false;
    }
    this.#byName.set(queue.name, queue);
    this.#sortedNames = undefined;
  }

  #queueAltered(row: QueueState["row"]): void {
    const queue = must(this.#byNumber.get(row.number));
    const before = this.allowance(queue);
    queue.row = row;
    if (this.allowance(queue) > before) this.#limitLifted(queue);
    this.onEvent?.(queue.name);
  }

  #queueGone(number: number): void {
    const queue = must(this.#byNumber.get(number));
    this.#byName.delete(queue.name);
    this.#sortedNames = undefined;
    if (this.#latest === queue) this.#latest = undefined;
    this.#count(queue, -1);
    queue.gone = true;
    // Wake its waiters.
    this.onReady?.(queue.name);
    this.onEvent?.(queue.name);
    if (queue.isEmpty) this.#byNumber.delete(number);
    else this.#gone.add(number);
  }

  #count(queue: QueueState, sign: 1 | -1): void {
    for (let state = 0; state < this.#totals.length; state++)
      this.#totals[state] = must(this.#totals[state]) + sign * queue.count(state);
  }

  #taskChanged(before: number, after: number): void {
    const number = this.tasks.numberOf(after === 0 ? before : after);
    const state = this.deliveries.stateAt(this.deliveries.find(number));
    if (before !== 0) {
      const queue = this.queueOf(before);
      queue.payloadBytes -= this.tasks.payloadBytes(before);
      this.#leave(queue, state, before, number);
      if (!this.tasks.isPlain(before)) {
        this.#regroup(queue, before, state, absent);
        this.#indexDeadLetter(before, "delete");
      }
      if (after === 0) this.#maybeForget(queue);
    }
    if (after !== 0) {
      const queue = this.queueOf(after);
      queue.payloadBytes += this.tasks.payloadBytes(after);
      const isPlain = this.tasks.isPlain(after);
      if (!isPlain && this.tasks.isGrouped(after))
        queue.groups ??= new TaskGroups(this, orderOf(queue.rules));
      this.#enter(queue, state, after, number);
      if (isPlain) return;
      this.#regroup(queue, after, absent, state);
      this.#indexDeadLetter(after, "add");
    }
  }

  #isGrouped(queue: QueueState, task: number): boolean {
    return queue.groups !== undefined && this.tasks.isGrouped(task);
  }

  #regroup(queue: QueueState, task: number, from: number, to: number): void {
    if (!this.#isGrouped(queue, task)) return;
    const groups = must(queue.groups);
    const before = groups.count;
    const isReady = groups.changed(this.tasks.numberOf(task), task, from, to);
    this.groupsCount += groups.count - before;
    if (isReady) this.#tellReady(queue);
  }

  #indexDeadLetter(task: number, change: "add" | "delete"): void {
    const origin = this.tasks.originOf(task)?.queue;
    if (origin === undefined) return;
    const letters = this.deadLetters.get(origin) ?? new NumberSet();
    letters[change](this.tasks.numberOf(task));
    if (letters.size > 0) this.deadLetters.set(origin, letters);
    else this.deadLetters.delete(origin);
  }

  #limitLifted(queue: QueueState | undefined): void {
    if (queue === undefined) return;
    queue.offeredSinceMs = this.#moment.timestamp;
    this.#tellReady(queue);
  }

  #tellReady(queue: QueueState): void {
    if (queue.gone || queue.paused || this.#loading) return;
    if (queue.count(waiting) > 0) this.onReady?.(queue.name);
  }

  #deliveryChanged(before: number, after: number): void {
    const { deliveries } = this;
    const number = deliveries.numberOf(after === 0 ? before : after);
    if (before !== 0) this.#forgetDelivery(before, number);
    if (after !== 0) this.#noteDelivery(after, number);
    const task = this.tasks.find(number);
    if (task === 0) return;
    const from = deliveries.stateAt(before);
    const to = deliveries.stateAt(after);
    if (from === to) return;
    const queue = this.queueOf(task);
    this.#leave(queue, from, task, number);
    this.#enter(queue, to, task, number);
    this.#regroup(queue, task, from, to);
  }

  /** Indexes a delivery's deadline and owner. */
  #noteDelivery(address: number, number: number): void {
    const { deliveries } = this;
    const state = deliveries.stateAt(address);
    if (state === leased) {
      this.leases.add(deliveries.dueAt(address), number);
      if (deliveries.isHeld(address)) this.holdings.add(deliveries.ownerAt(address), number);
    } else if (state === delayed) this.#delaysOf(address).add(deliveries.dueAt(address), number);
  }

  #forgetDelivery(address: number, number: number): void {
    const { deliveries } = this;
    const state = deliveries.stateAt(address);
    if (state === leased) {
      this.leases.delete(deliveries.dueAt(address), number);
      if (deliveries.isHeld(address)) this.holdings.remove(deliveries.ownerAt(address), number);
    } else if (state === delayed) this.#delaysOf(address).delete(deliveries.dueAt(address), number);
  }

  #delaysOf(delivery: number): SortedRows {
    return this.deliveries.isByWall(delivery) ? this.moments : this.delays;
  }

  #enter(queue: QueueState, state: number, task: number, number: number): void {
    const priority = this.tasks.priorityOf(task);
    if (queue.unblockedCount === 0) queue.offeredSinceMs = this.#moment.timestamp;
    queue.counts[state] = queue.count(state) + 1;
    if (state !== waiting || !this.#isGrouped(queue, task)) queue.enter(state, priority, number);
    if (state === waiting || state === delayed) {
      const expiry = this.tasks.expiresAtMs(task);
      if (expiry !== 0) this.expiries.add(expiry, number);
    }
    if (queue.gone) return;
    this.#totals[state] = (this.#totals[state] as number) + 1;
    if (state === waiting && !queue.paused && !this.#loading) this.onReady?.(queue.name);
  }

  #leave(queue: QueueState, state: number, task: number, number: number): void {
    queue.counts[state] = queue.count(state) - 1;
    if (state === leased) queue.offeredSinceMs = this.#moment.timestamp;
    if (state === leased && queue.rules.concurrency !== null) this.#tellReady(queue);
    if (state !== waiting || !this.#isGrouped(queue, task))
      queue.leave(state, this.tasks.priorityOf(task), number);
    if (state === waiting || state === delayed) {
      const expiry = this.tasks.expiresAtMs(task);
      if (expiry !== 0) this.expiries.delete(expiry, number);
    }
    if (!queue.gone) this.#totals[state] = (this.#totals[state] as number) - 1;
  }

  /** A queue that is gone is forgotten with its last task. */
  #maybeForget(queue: QueueState): void {
    if (!queue.gone || !queue.isEmpty) return;
    this.#byNumber.delete(queue.number);
    this.#gone.delete(queue.number);
  }
}

function isName(name: Buffer, source: Buffer, start: number, bytes: number): boolean {
  if (name.length !== bytes) return false;
  for (let i = 0; i < bytes; i++) if (name[i] !== source[start + i]) return false;
  return true;
}
