/**
 * The tables of queues and their indexes: queues by name and number, tasks by state and order,
 * deadlines, and holdings. Table hooks maintain the indexes, so undoing a group restores them too.
 * After a checkpoint is loaded they are rebuilt from the rows.
 *
 * A task's state spans its own row and its delivery row. Write the delivery row first when creating
 * a task, and remove it last when removing the task. Then the task hook always sees the state.
 */
import { assert, must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Steps } from "../../base/time/steps.ts";
import { taskUid } from "../../protocol/task-uid.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import type { State } from "../../state/state.ts";
import { Breakers } from "../failures/breakers.ts";
import type { Moment } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import { NumberSet, changeSet, numberSetBytes } from "../number-set.ts";
import { Holdings } from "../owner.ts";
import { supports } from "../rule-levels.ts";
import { SortedRows } from "../sorted-rows.ts";
import { BundleList } from "./bundle-list.ts";
import { BundleRows } from "./rows/bundle-row.ts";
import { Deaths, anyDeath } from "./deaths.ts";
import { FairGroups } from "./fair-groups.ts";
import { ActivityRing } from "./health/activity-ring.ts";
import { QueueMeter } from "./health/queue-meter.ts";
import { DedupRows } from "./rows/dedup-rows.ts";
import { DeliveryRows, dead, delayed, leased, waiting } from "./rows/delivery-row.ts";
import { DoneTasks } from "./rows/done-tasks.ts";
import { EventRows } from "./rows/event-rows.ts";
import { Leftovers } from "./rows/leftovers.ts";
import { NoteRows } from "./rows/note-rows.ts";
import { QueueState, orderOf } from "./queue.ts";
import { QueueRows } from "./rows/queue-row.ts";
import { defaultRules, haveSameGroupRule } from "./rows/queue-rules.ts";
import { RateRows } from "./rows/rate-rows.ts";
import { ReplyRows } from "./rows/reply-rows.ts";
import { TaskSalts } from "./rows/task-salts.ts";
import { TurnRows } from "./rows/turn-rows.ts";
import { SerialGroups } from "./serial-groups.ts";
import { type TaskGroups, absent } from "./task-groups.ts";
import { TaskKeys } from "./task-keys.ts";
import { TrimBudget } from "./trim-budget.ts";
import { type KeepLimits, keepRuleIn } from "./rows/task-profile.ts";
import { TaskRows } from "./rows/task-row.ts";

const breakersTableId = 55;

/** Task counts across all queues, and the number of queues. */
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
  readonly salts: TaskSalts;
  readonly tasks: TaskRows;
  readonly bundles: BundleRows;
  readonly deliveries: DeliveryRows;
  readonly turns: TurnRows;
  readonly dedup: DedupRows;
  readonly notes: NoteRows;
  readonly rates: RateRows;
  readonly breakers: Breakers;
  readonly events: EventRows;
  readonly replies: ReplyRows;
  readonly done: DoneTasks;
  readonly deaths: Deaths;
  readonly keys: TaskKeys;
  readonly trims = new TrimBudget();
  readonly leftovers: Leftovers;
  /** Rows of (lease deadline, task number). */
  readonly leases: SortedRows;
  readonly delays: SortedRows;
  /** Like `delays`, but for tasks that are delayed until a wall-clock time. */
  readonly wallClockDelays: SortedRows;
  /** Rows of (expiry time, task number) for waiting and delayed tasks. */
  readonly expiries: SortedRows;
  /** Rows of (earliest expiry in a bundle, number of its head). */
  readonly bundleExpiries: SortedRows;
  readonly holdings: Holdings;
  readonly meter: QueueMeter;
  /** The numbers of deleted queues that still have tasks. */
  readonly #deleted: NumberSet;
  /** Called when the queue has a task that is ready for delivery. */
  onReady: ((queue: string) => void) | undefined;
  onDelete: ((queue: string) => void) | undefined;
  /** Called for each task event. `task` is omitted if the queue itself was altered or deleted. */
  onEvent: ((queue: string, task?: number) => void) | undefined;
  /** Called before a purge, or the deletion of its queue, drops a task. */
  onDrop: ((task: number) => void) | undefined;
  /** Maps a queue's number to its dead tasks that were moved to other queues. */
  readonly deadLetters: CountedMap<number, NumberSet>;
  readonly #byNumber = new Map<number, QueueState>();
  readonly #byName = new Map<string, QueueState>();
  readonly #moment: Moment;
  readonly #heap: HeapMeter;
  #sortedNames: string[] | undefined;
  #deadLetterQueues: Set<string | null> | undefined;
  /** Task counts by state, excluding the tasks of deleted queues. */
  readonly #totals = [0, 0, 0, 0];
  #latest: QueueState | undefined;
  #loading = false;
  /** The number of task rows with a profile. Without any, a delivery saves the lookup. */
  #profilesCount = 0;

  constructor(state: State, moment: Moment, context: MachineContext) {
    this.leases = new SortedRows(2, state.heap);
    this.delays = new SortedRows(2, state.heap);
    this.wallClockDelays = new SortedRows(2, state.heap);
    this.expiries = new SortedRows(2, state.heap);
    this.bundleExpiries = new SortedRows(2, state.heap);
    this.holdings = new Holdings(state.heap);
    this.#deleted = new NumberSet(state.heap);
    this.deadLetters = new CountedMap(state.heap, numberSetBytes);
    this.#moment = moment;
    this.#heap = state.heap;
    this.context = context;
    this.meter = new QueueMeter(moment, state.heap, new ActivityRing(moment, context));
    this.queues = new QueueRows(state);
    this.salts = new TaskSalts(this.queues.table);
    this.tasks = new TaskRows(state);
    this.bundles = new BundleRows(state);
    this.deliveries = new DeliveryRows(state);
    this.turns = new TurnRows(state, this.tasks, (queue, group, turn) => {
      const groups = this.#byNumber.get(queue)?.groups;
      if (groups instanceof FairGroups) groups.turnChanged(group, turn);
    });
    this.dedup = new DedupRows(state);
    this.notes = new NoteRows(state, context);
    this.breakers = new Breakers(state, {
      tableId: breakersTableId,
      pressure: context.pressure,
      onChange: (queue) => this.#limitLifted(this.#byNumber.get(queue)),
    });
    this.rates = new RateRows(state, (queue) => this.#limitLifted(this.#byNumber.get(queue)));
    this.replies = new ReplyRows(state, context.messages);
    this.events = new EventRows(state, {
      has: (queue, task) => this.done.has(queue, task),
      remove: (task) => {
        if (this.done.maybeRemove(task)) this.notes.remove(task);
      },
    });
    this.done = new DoneTasks(state, this.events);
    this.deaths = new Deaths(state, {
      deliveries: this.deliveries,
      queueOf: (number) => this.existing(number),
      onReady: (queue) => this.onEvent?.(queue, anyDeath),
    });
    this.keys = new TaskKeys(this.tasks, state.heap);
    this.leftovers = new Leftovers(context, state.heap, [
      this.events,
      this.dedup.deadlines,
      this.rates.deadlines,
    ]);
    this.queues.table.onChange = (before, after) => this.#queueChanged(before, after);
    this.tasks.table.onChange = (before, after) => this.#taskChanged(before, after);
    this.deliveries.table.onChange = (before, after) => this.#deliveryChanged(before, after);
    this.bundles.table.onChange = (before, after) => {
      if (before !== 0) this.#indexBundle(before, -1);
      if (after !== 0) this.#indexBundle(after, 1);
    };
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

  *loaded(): Steps {
    this.#loading = true;
    this.meter.loaded();
    yield* this.queues.table.eachInSteps((address) => this.#queueChanged(0, address));
    yield* this.tasks.table.eachInSteps((address) => this.#taskChanged(0, address));
    yield* this.bundles.table.eachInSteps((address) => this.#indexBundle(address, 1));
    yield* this.deliveries.table.eachInSteps((address) =>
      this.#indexDelivery(address, this.deliveries.numberOf(address)),
    );
    yield* this.dedup.loaded();
    yield* this.notes.failures.loaded();
    yield* this.breakers.loaded();
    yield* this.rates.loaded();
    yield* this.events.loaded();
    yield* this.replies.loaded();
    yield* this.done.loaded();
    yield* this.deaths.loaded();
    yield* this.leftovers.loaded((queue) => this.existing(queue) !== undefined);
    this.#loading = false;
  }

  named(name: string): QueueState | undefined {
    return this.#byName.get(name);
  }

  /** Looks up a queue by number, unless it has been deleted. */
  existing(number: number): QueueState | undefined {
    const queue = this.#byNumber.get(number);
    return queue?.wasDeleted === false ? queue : undefined;
  }

  /** Looks up a queue by the name at the given range of `source`. */
  find(source: Buffer, start: number, bytes: number): QueueState | undefined {
    const latest = this.#latest;
    if (latest !== undefined && isName(latest.nameBytes, source, start, bytes)) return latest;
    const address = this.queues.table.find(source, start, bytes);
    if (address === 0) return undefined;
    const queue = must(this.#byNumber.get(this.queues.numberOf(address)));
    this.#latest = queue;
    return queue;
  }

  /** Returns the queue of a task, even if that queue has been deleted. */
  queueOf(task: number): QueueState {
    const number = this.tasks.queueOf(task);
    return this.#latest?.number === number ? this.#latest : this.#numbered(number);
  }

  /** Returns the row of a task of this queue or its dead letter, or 0. A bundled one has none. */
  taskOf(queue: QueueState, number: number): number {
    const task = this.tasks.find(number);
    if (task === 0 || this.tasks.queueOf(task) === queue.number) return task;
    return this.tasks.originOf(task)?.queue === queue.number ? task : 0;
  }

  /** The table of a dead task or of a copy. */
  rowsOfDead(number: number): TaskRows {
    return this.tasks.find(number) === 0 ? this.deaths.copies : this.tasks;
  }

  /** Returns the profile of a task that has a row, unless it is a dead letter. */
  overridesOf(number: number): Buffer | undefined {
    const task = this.#profilesCount === 0 ? 0 : this.tasks.find(number);
    return task === 0 ? undefined : this.tasks.overridesOf(task);
  }

  /** The task of a workflow run has the key of its call, also after the run has got its reply. */
  idempotencyKeyOf(queue: QueueState, number: number, pushedAtMs: number): string {
    if (this.replies.has(number)) return this.replies.idempotencyKeyOf(number);
    const origin = this.salts.originOf(number) ?? slotOfAscii(queue.name);
    return this.notes.runKeyOf(number) ?? taskUid(origin, pushedAtMs, number);
  }

  /** How many more tasks the queue may deliver now, given its settings and the pressure. */
  allowance(queue: QueueState): number {
    if (queue.paused || this.waitsForRoom(queue)) return 0;
    const { concurrency, rate } = queue.rules;
    const slots = concurrency === null ? Infinity : concurrency - queue.count(leased);
    const window = rate === null ? Infinity : rate - this.rates.usedBy(queue.number);
    const credit = this.breakers.allowance(queue.number, queue.count(leased));
    return Math.max(0, Math.min(slots, window, credit));
  }

  /**
   * Whether the queue delivers nothing until kept events go. An ack is never refused, yet a kept
   * task needs more memory than a waiting one, and so does the event of a bundled one.
   */
  waitsForRoom(queue: QueueState): boolean {
    if (!this.context.pressure.has("refusesResults")) return false;
    const { rules, bundles } = queue;
    const { isKept, keptCount } = this.keepingOf(queue, queue.next());
    const grows = isKept || rules.keepValues || (rules.keepMs !== null && bundles.size > 0);
    return grows && keptCount >= limits.keptEventsWhenFullCount;
  }

  /**
   * What the ack of a task would keep, and how many kept events count against it on a full node.
   * Pinned ones may stay for ever, so they count only against a task that adds to them (Q78).
   */
  keepingOf({ number, rules }: QueueState, task: number) {
    const rule = keepRuleIn(this.overridesOf(task), "done");
    const trims = typeof rule === "object" && this.firstDoneBeyond(number, rule) !== 0;
    const { done } = this;
    const shrinks =
      trims &&
      (this.hasOwnKeepTimes ? done.countedIn(number) : must(done.byQueue.get(number)).size) >
        rule.count;
    const sparedCount = rule && !trims ? 0 : this.events.pinnedCountOf(number);
    const keptCount = shrinks ? 0 : this.events.countOf(number) - sparedCount;
    return { isKept: Boolean(rule ?? rules.keepValues), trims, keptCount };
  }

  get hasOwnKeepTimes(): boolean {
    return supports(this.context.level(), "ownKeepTimes");
  }

  /** Returns the done task that the ack of a task with these limits would remove first, or 0. */
  firstDoneBeyond(queue: number, rule: KeepLimits): number {
    return this.hasOwnKeepTimes
      ? this.done.firstBeyondCount(queue, rule.count)
      : this.done.firstBeyond(queue, rule, this.#moment.timestamp);
  }

  /** Wakes the queues that may have waited for room. */
  roomChanged(): void {
    const mayHaveRules = this.#profilesCount + this.done.byQueue.size > 0;
    for (const queue of this.all)
      if (mayHaveRules || queue.rules.keepValues || queue.rules.keepMs !== null)
        this.#notifyReady(queue);
  }

  /** The names of all queues, in byte order. */
  get names(): readonly string[] {
    this.#sortedNames ??= [...this.#byName.keys()].sort();
    return this.#sortedNames;
  }

  get all(): Iterable<QueueState> {
    return this.#byName.values();
  }

  /** The names of the queues that are configured as another queue's `deadLetter`. */
  get deadLetterQueues(): ReadonlySet<string | null> {
    return (this.#deadLetterQueues ??= new Set([...this.all].map(({ rules }) => rules.deadLetter)));
  }

  /** Removes a task and its delivery row. Keeps its notes, since it may move to another queue. */
  removeTask(number: number, task: number): void {
    this.meter.forget(this.queueOf(task), number);
    this.tasks.removeAt(task);
    this.deliveries.remove(number);
  }

  /** Whether any deleted queue still has tasks. */
  get hasDeletedQueues(): boolean {
    return this.#deleted.size > 0;
  }

  /** Returns the lowest task number of the oldest deleted queue. */
  firstTaskOfDeletedQueue(): number | undefined {
    return this.#deleted.size === 0 ? undefined : this.#numbered(this.#deleted.first).lowest();
  }

  /** Looks up a queue by number. For a deleted queue, creates a stand-in with `wasDeleted` set. */
  #numbered(number: number): QueueState {
    const known = this.#byNumber.get(number);
    if (known !== undefined) return known;
    const row = {
      name: Buffer.alloc(0),
      number,
      createdAtMs: 0,
      paused: false,
      rules: defaultRules,
    };
    const queue = this.#createState(row);
    queue.wasDeleted = true;
    this.#deleted.add(number);
    return queue;
  }

  #createState(row: QueueState["row"]): QueueState {
    const queue = new QueueState(row, this.#heap);
    this.#heap.bytes += queue.emptyBytes;
    this.#byNumber.set(row.number, queue);
    return queue;
  }

  #dropState(queue: QueueState): void {
    this.#byNumber.delete(queue.number);
    this.#heap.bytes -= queue.emptyBytes;
  }

  #createGroups({ rules }: QueueState): TaskGroups {
    const line = orderOf(rules, this.#heap);
    const groups =
      rules.groupConcurrency === null
        ? new SerialGroups(this, line, this.#heap)
        : new FairGroups(this, line, this.#heap, rules);
    this.#heap.bytes += groups.emptyBytes;
    return groups;
  }

  /** After `groupConcurrency` was added or removed. No row changes, so an undo does the same. */
  #replaceGroups(queue: QueueState, old: TaskGroups): void {
    const groups = this.#createGroups(queue);
    for (const state of [leased, delayed, waiting])
      (state === waiting ? old.waiting : queue.numbersIn(state)).each(0, (number) => {
        const task = this.tasks.find(number);
        if (this.tasks.isGrouped(task)) groups.changed(number, task, absent, state);
        return true;
      });
    old.discard();
    queue.groups = groups;
  }

  #queueChanged(before: number, after: number): void {
    if (!this.queues.isQueue(after === 0 ? before : after))
      return this.salts.changed(before, after);
    this.#deadLetterQueues = undefined;
    if (after !== 0) {
      const row = this.queues.read(after);
      if (before === 0) this.#queueCreated(row);
      else this.#queueAltered(row);
    } else this.#queueDeleted(this.queues.read(before).number);
    this.deaths.planRemoval(this.queues.numberOf(after === 0 ? before : after));
  }

  #queueCreated(row: QueueState["row"]): void {
    const known = this.#byNumber.get(row.number);
    const queue = known ?? this.#createState(row);
    queue.row = row;
    // The queue's deletion was undone.
    if (queue.wasDeleted) {
      this.#count(queue, 1);
      this.#deleted.delete(row.number);
      queue.wasDeleted = false;
    }
    this.leftovers.queueCreated(row.number);
    this.#byName.set(queue.name, queue);
    this.#sortedNames = undefined;
  }

  #queueAltered(row: QueueState["row"]): void {
    const queue = must(this.#byNumber.get(row.number));
    const allowance = this.allowance(queue);
    const { groups, rules, unblockedCount } = queue;
    queue.row = row;
    if (groups !== undefined && !haveSameGroupRule(rules, row.rules))
      this.#replaceGroups(queue, groups);
    else if (groups instanceof FairGroups) groups.setRules(row.rules);
    if (this.allowance(queue) > allowance || queue.unblockedCount > unblockedCount)
      this.#limitLifted(queue);
    this.onEvent?.(queue.name);
  }

  #queueDeleted(number: number): void {
    const queue = must(this.#byNumber.get(number));
    this.#byName.delete(queue.name);
    this.#sortedNames = undefined;
    if (this.#latest === queue) this.#latest = undefined;
    this.#count(queue, -1);
    queue.wasDeleted = true;
    this.leftovers.queueDeleted(number);
    // Wake the clients that are waiting on the deleted queue.
    this.onReady?.(queue.name);
    this.onEvent?.(queue.name);
    if (queue.isEmpty) this.#dropState(queue);
    else this.#deleted.add(number);
  }

  #count(queue: QueueState, sign: 1 | -1): void {
    for (let state = 0; state < this.#totals.length; state++)
      this.#totals[state] = must(this.#totals[state]) + sign * queue.count(state);
  }

  #taskChanged(before: number, after: number): void {
    const number = this.tasks.numberOf(after === 0 ? before : after);
    const delivery = this.deliveries.find(number);
    const state = this.deliveries.stateAt(delivery);
    if (before !== 0) {
      const queue = this.queueOf(before);
      queue.payloadBytes -= this.tasks.payloadBytes(before);
      this.#leave(queue, state, before, number);
      if (state === delayed) this.#indexRetry(queue, delivery, "delete");
      if (state === dead) this.deaths.indexRow(this.tasks, before, "delete");
      if (!this.tasks.isPlain(before)) {
        if (this.tasks.hasProfile(before)) this.#profilesCount--;
        this.#regroup(queue, before, state, absent);
        this.#indexDeadLetter(before, "delete");
        this.keys.index(before, state, "delete");
      }
      if (after === 0) this.#maybeForget(queue);
    }
    if (after !== 0) {
      const queue = this.queueOf(after);
      queue.payloadBytes += this.tasks.payloadBytes(after);
      const isPlain = this.tasks.isPlain(after);
      if (!isPlain && this.tasks.isGrouped(after)) queue.groups ??= this.#createGroups(queue);
      this.#enter(queue, state, after, number);
      if (state === delayed) this.#indexRetry(queue, delivery, "add");
      if (state === dead) this.deaths.indexRow(this.tasks, after, "add");
      if (isPlain) return;
      if (this.tasks.hasProfile(after)) this.#profilesCount++;
      this.#regroup(queue, after, absent, state);
      this.#indexDeadLetter(after, "add");
      this.keys.index(after, state, "add");
    }
  }

  #indexBundle(bundle: number, sign: 1 | -1): void {
    const { bundles } = this;
    const queue = this.#numbered(bundles.queueOf(bundle));
    const priority = bundles.priorityOf(bundle);
    const list = queue.bundles.get(priority) ?? new BundleList(bundles, this.#heap);
    list.index(bundle, sign);
    if (list.size > 0) queue.bundles.set(priority, list);
    else queue.bundles.delete(priority);
    const expiry = bundles.firstExpiryOf(bundle);
    if (expiry < Infinity)
      this.bundleExpiries[sign > 0 ? "add" : "delete"](expiry, bundles.headOf(bundle));
    if (!this.#loading) this.meter.activity.touch(queue);
    const count = sign * bundles.countOf(bundle);
    queue.counts[waiting] = queue.count(waiting) + count;
    queue.payloadBytes += sign * bundles.payloadBytes(bundle);
    if (!queue.wasDeleted) this.#totals[waiting] = must(this.#totals[waiting]) + count;
  }

  #isGrouped(queue: QueueState, task: number): boolean {
    return queue.groups !== undefined && this.tasks.isGrouped(task);
  }

  #regroup(queue: QueueState, task: number, from: number, to: number): void {
    if (!this.#isGrouped(queue, task)) return;
    const groups = must(queue.groups);
    const isReady = groups.changed(this.tasks.numberOf(task), task, from, to);
    if (isReady) this.#notifyReady(queue);
  }

  #indexDeadLetter(task: number, change: "add" | "delete"): void {
    const origin = this.tasks.originOf(task)?.queue;
    if (origin !== undefined)
      changeSet(this.deadLetters, origin, change, this.tasks.numberOf(task));
  }

  #limitLifted(queue: QueueState | undefined): void {
    if (queue === undefined) return;
    queue.offeredSinceMs = this.#moment.timestamp;
    this.#notifyReady(queue);
  }

  #notifyReady(queue: QueueState): void {
    if (queue.wasDeleted || queue.paused || this.#loading) return;
    if (queue.count(waiting) > 0) this.onReady?.(queue.name);
  }

  #deliveryChanged(before: number, after: number): void {
    const { deliveries } = this;
    const number = deliveries.numberOf(after === 0 ? before : after);
    if (before !== 0) this.#unindexDelivery(before, number);
    if (after !== 0) this.#indexDelivery(after, number);
    const task = this.tasks.find(number);
    const from = deliveries.stateAt(before);
    const to = deliveries.stateAt(after);
    if (from === dead) this.#indexDeath(number, before, "delete");
    if (to === dead) this.#indexDeath(number, after, "add");
    if (task === 0) return;
    const queue = this.queueOf(task);
    if (from === delayed) this.#indexRetry(queue, before, "delete");
    if (to === delayed) this.#indexRetry(queue, after, "add");
    if (from === to) return;
    this.#leave(queue, from, task, number);
    this.#enter(queue, to, task, number);
    if (this.tasks.isPlain(task)) return;
    this.#regroup(queue, task, from, to);
    this.keys.index(task, from, "delete");
    this.keys.index(task, to, "add");
  }

  #indexRetry(queue: QueueState, delivery: number, change: "add" | "delete"): void {
    if (!this.deliveries.isRetry(delivery)) return;
    if (!this.#loading) this.meter.activity.touch(queue);
    queue.retrying[change](this.deliveries.numberOf(delivery));
  }

  #indexDeath(number: number, delivery: number, change: "add" | "delete"): void {
    const rows = this.rowsOfDead(number);
    const task = rows.find(number);
    if (task !== 0) this.deaths.indexRow(rows, task, change, delivery);
  }

  /** Indexes a delivery's deadline and owner. */
  #indexDelivery(address: number, number: number): void {
    const { deliveries } = this;
    const state = deliveries.stateAt(address);
    if (state === leased) {
      this.leases.add(deliveries.dueAt(address), number);
      if (deliveries.isHeld(address)) this.holdings.add(deliveries.ownerAt(address), number);
    } else if (state === delayed) this.#delaysOf(address)?.add(deliveries.dueAt(address), number);
  }

  #unindexDelivery(address: number, number: number): void {
    const { deliveries } = this;
    const state = deliveries.stateAt(address);
    if (state === leased) {
      this.leases.delete(deliveries.dueAt(address), number);
      if (deliveries.isHeld(address)) this.holdings.remove(deliveries.ownerAt(address), number);
    } else if (state === delayed)
      this.#delaysOf(address)?.delete(deliveries.dueAt(address), number);
  }

  /** The delay of a blocked task does not end by itself. */
  #delaysOf(delivery: number): SortedRows | undefined {
    if (this.deliveries.isBlocked(delivery)) return undefined;
    return this.deliveries.isWallClockDelay(delivery) ? this.wallClockDelays : this.delays;
  }

  #enter(queue: QueueState, state: number, task: number, number: number): void {
    const priority = this.tasks.priorityOf(task);
    if (queue.unblockedCount === 0) queue.offeredSinceMs = this.#moment.timestamp;
    if (!this.#loading) this.meter.activity.touch(queue);
    queue.counts[state] = queue.count(state) + 1;
    if (state !== waiting || !this.#isGrouped(queue, task)) queue.enter(state, priority, number);
    if (state === waiting || state === delayed) {
      const expiry = this.tasks.expiresAtMs(task);
      if (expiry !== 0) this.expiries.add(expiry, number);
    }
    if (queue.wasDeleted) return;
    this.#totals[state] = (this.#totals[state] as number) + 1;
    if (state === waiting && !queue.paused && !this.#loading) this.onReady?.(queue.name);
  }

  #leave(queue: QueueState, state: number, task: number, number: number): void {
    assert(state !== waiting || this.bundles.find(number) === 0, "a head has left its bundle");
    this.meter.activity.touch(queue);
    queue.counts[state] = queue.count(state) - 1;
    if (state === leased) queue.offeredSinceMs = this.#moment.timestamp;
    if (state === leased && (queue.rules.concurrency !== null || this.breakers.count > 0))
      this.#notifyReady(queue);
    if (state !== waiting || !this.#isGrouped(queue, task))
      queue.leave(state, this.tasks.priorityOf(task), number);
    if (state === waiting || state === delayed) {
      const expiry = this.tasks.expiresAtMs(task);
      if (expiry !== 0) this.expiries.delete(expiry, number);
    }
    if (!queue.wasDeleted) this.#totals[state] = (this.#totals[state] as number) - 1;
  }

  /** Discards a deleted queue once its last task has been removed. */
  #maybeForget(queue: QueueState): void {
    if (!queue.wasDeleted || !queue.isEmpty) return;
    this.#dropState(queue);
    this.#deleted.delete(queue.number);
  }
}

function isName(name: Buffer, source: Buffer, start: number, bytes: number): boolean {
  if (name.length !== bytes) return false;
  for (let i = 0; i < bytes; i++) if (name[i] !== source[start + i]) return false;
  return true;
}
