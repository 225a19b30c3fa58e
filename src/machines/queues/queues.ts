/**
 * The queue state machine (docs/reference/queues-and-sessions.md#queues). Tasks are delivered by
 * priority, then by number, which is push order. When a lease expires, the task returns to its old
 * position. The table layouts are in `queue-row.ts`, `task-row.ts`, `bundle-row.ts`,
 * `delivery-row.ts` and `*-rows.ts`; their indexes are in `queue-tables.ts`.
 *
 * A deadline has the same effect however late it is handled. An expired task is never delivered,
 * even while its row remains. A lease stays valid until the `due` operation that ends it.
 */
import type { Steps } from "../../base/time/steps.ts";
import type { FoundQueues, QueueSearch } from "../../protocol/overview.ts";
import type { QueueStats } from "../../protocol/results/queue-results.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import type { State } from "../../state/state.ts";
import { isReference } from "../../values/reference.ts";
import type { Moment, TimedMachine } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import { type OperationReader, operationCodes, type CodeOf, codesOf } from "../operation.ts";
import { type Holder, type Owner, type Release, detached, reservationFor } from "../owner.ts";
import type { Outcome } from "../outcome.ts";
import type { TableSlots, TieVisitor } from "../row-slots.ts";
import { HealthCheck, healthOfEmpty, isUnattended } from "./health/queue-health.ts";
import type { QueueMeter } from "./health/queue-meter.ts";
import { dead, leased, waiting } from "./rows/delivery-row.ts";
import { handleDeadTasks, registerHook, reportDeaths } from "./operations/dead-tasks.ts";
import { endDelay, retryTasks } from "./operations/delays.ts";
import { nextTask } from "./operations/failure-credit.ts";
import { expireLease, giveBack, holderDisconnected, notHandled } from "./operations/give-back.ts";
import { heldDelivery } from "./operations/late-holder.ts";
import { expireKeptTasks, nextKeptExpiry } from "./operations/kept-expiry.ts";
import { mayPrefetch, popTasks } from "./operations/pop.ts";
import { cancelTask, moveTask } from "./operations/move.ts";
import { pushBatch, pushTask } from "./operations/push.ts";
import {
  alterQueue,
  applyDeclared,
  createQueue,
  deleteQueue,
  pauseQueue,
} from "./operations/queue-admin.ts";
import type { QueueRules } from "./rows/queue-rules.ts";
import { QueueDashboard } from "./queue-dashboard.ts";
import { QueueReader, type QueueReadVerb } from "./queue-read.ts";
import { type QueueRanking, rankQueues } from "./queue-search.ts";
import { eachQueueTie, queueRowSlots } from "./queue-slots.ts";
import { type QueueTotals, QueueTables } from "./queue-tables.ts";
import { reviveFoundTasks, reviveTasks } from "./operations/revive.ts";
import { checkForRun, giveUpTask, pushForRun, stopForRun } from "./operations/run-tasks.ts";
import { failDamagedTask, settleTasks } from "./operations/settle.ts";
import { updateTask } from "./operations/update.ts";
import { dropTasksOfDeletedQueues, purgeDone, purgeTasks } from "./operations/sweep.ts";
import { expireTasks, nextExpiry } from "./operations/task-expiry.ts";
import { type DroppedTask, droppedTask } from "./dropped-task.ts";
import { statusView } from "./task-view.ts";
import { maxDeliveriesOf } from "./operations/attempts.ts";
import { type Nack, withBackoff } from "./operations/task-backoff.ts";

/** What the rows and index entries of a delayed task need beyond a bundled one. */
const failedTaskBytes = 140;

export class QueueMachine implements TimedMachine, Holder {
  readonly codes = codesOf("queue");
  readonly meter: QueueMeter;
  readonly dashboard: QueueDashboard;
  readonly #moment: Moment;
  readonly #tables: QueueTables;
  readonly #reader: QueueReader;

  constructor(state: State, moment: Moment, context: MachineContext) {
    this.#moment = moment;
    this.#tables = new QueueTables(state, moment, context);
    this.meter = this.#tables.meter;
    this.dashboard = new QueueDashboard(this.#tables);
    this.#reader = new QueueReader(this.#tables);
  }

  /**
   * Called when a queue has a task to deliver. It runs during apply, so it must only record the
   * fact for later. A failed group may undo the change afterwards.
   */
  get onReady(): ((queue: string) => void) | undefined {
    return this.#tables.onReady;
  }

  set onReady(listener: ((queue: string) => void) | undefined) {
    this.#tables.onReady = listener;
  }

  /**
   * Registers a listener for all task events, retained or not. The restrictions of {@link onReady}
   * apply. `task` is omitted if the queue itself was altered or deleted.
   */
  watch(listener: (queue: string, task?: number) => void): void {
    this.#tables.onEvent = listener;
  }

  /** Registers a listener for the deletion of queues. It runs during apply too. */
  watchDeletions(listener: (queue: string) => void): void {
    this.#tables.onDelete = listener;
  }

  /** Registers a listener for the tasks that a purge or deletion of the queue drops. */
  watchDrops(queue: string, listener: (task: DroppedTask) => void): void {
    this.#tables.onDrop = (number) => {
      const task = droppedTask(this.#tables, queue, number);
      if (task !== undefined) listener(task);
    };
  }

  /** Counts the tasks ready for a pop, including expired ones not yet removed; 0 if paused. */
  readyCount(queue: string, expected = 0): number {
    const found = this.#tables.named(queue);
    if (found === undefined) return expected;
    return Math.min(found.unblockedCount + expected, this.#tables.allowance(found));
  }

  /** Whether the queue's next task may go to a consumer that cannot start it immediately. */
  mayPrefetchNext(queue: string): boolean {
    const found = this.#tables.named(queue);
    return (
      found !== undefined &&
      mayPrefetch(this.#tables, found, nextTask(this.#tables, found, this.#moment.timestamp))
    );
  }

  has(queue: string): boolean {
    return this.#tables.named(queue) !== undefined;
  }

  /** Returns the number that distinguishes the queue from earlier ones of that name, or 0. */
  numberOf(queue: string): number {
    return this.#tables.named(queue)?.number ?? 0;
  }

  get failureBytes(): number {
    const { failures } = this.#tables.notes;
    return failures.memoryBytes + failedTaskBytes * failures.count;
  }

  /** How much of the task's data would leave the memory, and how many events its queue keeps. */
  effectOfAck(number: number): { freedBytes: number; keptCount: number; trims?: boolean } {
    const { tasks } = this.#tables;
    const task = tasks.find(number);
    if (task === 0) return { freedBytes: 0, keptCount: 0 };
    const queue = this.#tables.queueOf(task);
    const payload = tasks.payload(task);
    const bytes =
      (isReference(payload) ? 0 : payload.length) + (tasks.profileOf(task)?.length ?? 0);
    const { isKept, trims, keptCount } = this.#tables.keepingOf(queue, number);
    return { freedBytes: isKept ? 0 : bytes, keptCount, trims };
  }

  pressureChanged(): void {
    this.#tables.roomChanged();
  }

  /** Task counts across all queues, by state. */
  get totals(): QueueTotals {
    return this.#tables.totals;
  }

  deliversOnce(queue: string, task: number): boolean {
    const found = this.#tables.named(queue);
    return found !== undefined && maxDeliveriesOf(this.#tables, found, task) === 1;
  }

  /** Whether the task would be delayed by the nack, or by a back-off. */
  isDelayedBy(nack: Nack, task: number): boolean {
    return withBackoff(this.#tables, this.#moment, task, nack).delayMs > 0;
  }

  /** When the lease ends, or `undefined` if it no longer holds. */
  leaseEndsAtMs(task: number, lease: number): number | undefined {
    const delivery = heldDelivery(this.#tables, task, lease);
    return delivery === 0 ? undefined : this.#tables.deliveries.dueAt(delivery);
  }

  leasedCount(queue: string): number {
    return this.#tables.named(queue)?.count(leased) ?? 0;
  }

  /** Serves a read from the current state. Throws TrubaError for a missing queue or task. */
  read<V extends QueueReadVerb>(verb: V, request: RequestOf<V>): ResponseOf<V> {
    return this.#reader.read(verb, request);
  }

  /** Like a read of `queue.task`, but `undefined` for a missing queue or task. */
  statusOf(queue: string, task: number): ResponseOf<"queue.task"> | undefined {
    const found = this.#tables.named(queue);
    return found && statusView(this.#tables, found, task);
  }

  /** Whether the task is waiting, delayed or leased in this queue. */
  isPending(queue: string, number: number): boolean {
    const { tasks, deliveries } = this.#tables;
    const found = this.#tables.named(queue);
    const task = tasks.find(number);
    if (task === 0) return found?.bundledTask(number) !== undefined;
    return (
      tasks.queueOf(task) === found?.number && deliveries.stateAt(deliveries.find(number)) !== dead
    );
  }

  /** Whether the task waits in this queue, and has had no counted delivery, failure or loss. */
  isUntried(queue: string, number: number): boolean {
    const { deliveries, notes } = this.#tables;
    const delivery = deliveries.find(number);
    return (
      this.isPending(queue, number) &&
      deliveries.stateAt(delivery) === waiting &&
      deliveries.deliveriesAt(delivery) === 0 &&
      notes.failures.of(number) === undefined
    );
  }

  /** Unlike the rest of the statistics, health depends on the replica and on the time. */
  withHealth(stats: QueueStats, nowMs: number): QueueStats {
    const queue = this.#tables.named(stats.queue);
    const health = queue ? new HealthCheck(this.#tables, queue, nowMs).report : healthOfEmpty;
    return { ...stats, health };
  }

  rank(search: QueueSearch, nowMs: number): QueueRanking {
    return rankQueues(this.#tables, search, nowMs);
  }

  /** Returns statistics for those of the named queues that are in this partition. */
  describe(names: readonly string[], nowMs: number): FoundQueues["queues"] {
    const queues = names.flatMap((name) => this.#tables.named(name) ?? []);
    return queues.map((queue) => ({
      ...this.withHealth(this.read("queue.stats", { queue: queue.name }), nowMs),
      unattended: isUnattended(this.#tables, queue, nowMs),
    }));
  }

  apply(operation: OperationReader, moment: Moment): Outcome {
    const tables = this.#tables;
    const code = operation.code as CodeOf<"queue">;
    switch (code) {
      case operationCodes.queuePush:
      case operationCodes.queuePushTraced:
        return pushTask(tables, operation, moment);
      case operationCodes.queuePushBatch:
        return pushBatch(tables, operation, moment);
      case operationCodes.queuePop:
        return popTasks(tables, operation, moment);
      case operationCodes.queueAck:
      case operationCodes.queueNack:
      case operationCodes.queueExtend:
      case operationCodes.queueReclaim:
      case operationCodes.queueCheck:
      case operationCodes.queueResult:
      case operationCodes.queueResults:
      case operationCodes.queueProgress:
        return settleTasks(tables, operation, moment);
      case operationCodes.queueUpdate:
        return updateTask(tables, operation, moment);
      case operationCodes.queuePushForRun:
        return pushForRun(tables, operation, moment);
      case operationCodes.queueCheckForRun:
      case operationCodes.queueCancelForRun:
        return checkForRun(tables, operation, moment);
      case operationCodes.queueStopForRun:
        return stopForRun(tables, operation, moment);
      case operationCodes.queueDamaged:
        return failDamagedTask(tables, operation, moment);
      case operationCodes.queueCancel:
        return cancelTask(tables, operation, moment);
      case operationCodes.queueMove:
        return moveTask(tables, operation, moment);
      case operationCodes.queueCreate:
        return createQueue(tables, operation, moment);
      case operationCodes.queueAlter:
      case operationCodes.queueAlterPriorities:
        return alterQueue(tables, operation, moment);
      case operationCodes.queueDelete:
        return deleteQueue(tables, operation);
      case operationCodes.queuePause:
        return pauseQueue(tables, operation, moment);
      case operationCodes.queuePurge:
        return purgeTasks(tables, operation, moment);
      case operationCodes.queuePurgeDone:
        if (tables.context.pressure.has("refusesResults")) tables.roomChanged();
        return purgeDone(tables, operation, moment);
      case operationCodes.queueRetry:
        return retryTasks(tables, operation, moment);
      case operationCodes.queueOnDead:
        return registerHook(tables, operation, moment);
      case operationCodes.queueReport:
        return reportDeaths(tables, operation, moment);
      case operationCodes.queueRevive:
      case operationCodes.queueReviveCounted:
        return reviveTasks(tables, operation, moment);
      case operationCodes.queueReviveFound:
      case operationCodes.queueReviveFoundCounted:
        return reviveFoundTasks(tables, operation, moment);
      default:
        return code satisfies never;
    }
  }

  isAwaitedByRun(task: number): boolean {
    return this.#tables.replies.has(task);
  }

  /** Changes the policies that a definition has declared. */
  applyDeclared(name: string, policies: Partial<QueueRules>, moment: Moment): Outcome {
    return applyDeclared(this.#tables, name, policies, moment);
  }

  rulesOf(name: string): QueueRules | undefined {
    return this.#tables.named(name)?.rules;
  }

  *loaded(): Steps {
    yield* this.#tables.loaded();
  }

  rowSlots(): TableSlots[] {
    return queueRowSlots(this.#tables);
  }

  eachTie(visit: TieVisitor): void {
    eachQueueTie(this.#tables, visit);
  }

  namesByNumber(): Map<number, string> {
    return new Map(this.#tables.names.map((name) => [this.numberOf(name), name]));
  }

  nextDue(): number {
    const { leases, delays, dedup, rates, events, hasDeletedQueues: hasGone } = this.#tables;
    if (hasGone || this.#tables.leftovers.isDue()) return this.#moment.timestamp;
    return Math.min(
      leases.first(),
      this.#tables.replies.stopDeadlines.first(),
      delays.first(),
      nextExpiry(this.#tables),
      nextKeptExpiry(this.#tables),
      dedup.deadlines.nextDue(),
      rates.deadlines.nextDue(),
      this.#tables.breakers.nextDue(this.#moment.timestamp),
      events.nextDue(),
      this.#tables.deaths.hookDeadlines.first(),
      Math.max(this.#tables.deaths.removals.first(), this.#moment.timestamp),
    );
  }

  /** Handles the deadlines that have passed, and then what deleted queues have left. */
  handleDue(moment: Moment, maxRows: number): number {
    const tables = this.#tables;
    const { timestamp } = moment;
    // First, so that those who wait for a task see its death before `keepDead` removes it.
    let rows = handleDeadTasks(tables, moment, Math.ceil(maxRows / 2));
    const { stopDeadlines } = tables.replies;
    for (; rows < maxRows && stopDeadlines.first() <= timestamp; rows++)
      giveUpTask(tables, moment, stopDeadlines.first(1));
    for (; rows < maxRows && tables.leases.first() <= timestamp; rows++)
      expireLease(tables, moment, tables.leases.first(1));
    for (; rows < maxRows && tables.delays.first() <= timestamp; rows++)
      endDelay(tables, tables.delays.first(1), tables.delays.first());
    rows += expireTasks(tables, moment, maxRows - rows);
    rows += expireKeptTasks(tables, moment, maxRows - rows);
    rows += tables.dedup.deadlines.forget(timestamp, maxRows - rows);
    rows += tables.breakers.handleDue(timestamp, maxRows - rows);
    if (tables.context.pressure.has("refusesResults")) tables.roomChanged();
    rows += tables.rates.deadlines.forget(timestamp, maxRows - rows);
    rows += tables.events.forget(timestamp, maxRows - rows);
    rows += dropTasksOfDeletedQueues(tables, moment, maxRows - rows);
    return rows + tables.leftovers.remove(maxRows - rows);
  }

  /** Like {@link nextDue}, but for wall-clock deadlines. */
  nextWallClockDue(): number {
    return this.#tables.wallClockDelays.first();
  }

  /** Ends the delays that are due at `wallMs`, a wall-clock time that the leader has logged. */
  handleWallClockDue(wallMs: number, maxRows: number): number {
    const { wallClockDelays: moments } = this.#tables;
    let rows = 0;
    for (; rows < maxRows && moments.first() <= wallMs; rows++)
      endDelay(this.#tables, moments.first(1), this.#moment.timestamp - (wallMs - moments.first()));
    return rows;
  }

  heldBy(owner: Owner): number {
    return this.#tables.holdings.countOf(owner);
  }

  holdingNodes(): number[] {
    return this.#tables.holdings.nodes;
  }

  reservations(): Owner[] {
    return this.#tables.holdings.reservations;
  }

  heldOn(node: number): number {
    return this.#tables.holdings.countOn(node);
  }

  release(owner: Owner, release: Release): number {
    return this.#giveBackAll(this.#tables.holdings.of(owner, release.maxRows), release);
  }

  releaseOtherIncarnations(node: number, incarnation: number, release: Release): number {
    return this.#giveBackAll(
      this.#tables.holdings.ofOtherIncarnations(node, incarnation, release.maxRows),
      release,
    );
  }

  /** For a restore. Ends every lease, detached ones too, without counting its delivery. */
  releaseAll(moment: Moment): void {
    const { leases, salts } = this.#tables;
    salts.close();
    while (leases.size > 0) giveBack(this.#tables, moment, leases.first(1), notHandled);
  }

  #giveBackAll(numbers: readonly number[], release: Release): number {
    const { deliveries } = this.#tables;
    const options = release.isOrderly ? notHandled : holderDisconnected;
    for (const number of numbers) {
      const delivery = deliveries.find(number);
      const heir = deliveries.outlastsOwner(delivery)
        ? detached
        : reservationFor(deliveries.ownerAt(delivery), release);
      if (heir === undefined) giveBack(this.#tables, release.moment, number, options);
      else deliveries.putOwner(delivery, heir);
    }
    return numbers.length;
  }
}
