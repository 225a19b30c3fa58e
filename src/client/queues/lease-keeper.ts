/**
 * Settles the tasks of one queue, batching the acks, nacks and extensions of each turn. It also
 * extends the leases of running tasks, returns tasks buffered too long, and signals lost leases.
 * If a full node refuses an acknowledgement, the task is kept until the node accepts it.
 * After a lost connection it reclaims the tasks. Settlements need no reclaim: they name a lease.
 */
import type { Timer } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { PlacedSet } from "../../base/placed-set.ts";
import type { Notice } from "../../protocol/notice.ts";
import { reasonOf, unstoredResult } from "../../protocol/reason.ts";
import type { DeliveredTask, Lease, RequestOf } from "../../protocol/verbs/requests.ts";
import { type Caller, isDiskFull, isNodeFull, isUnstorable } from "../caller.ts";
import type { Loss, SendReclaim } from "../../protocol/channel.ts";
import { Reclaims } from "../reclaims.ts";
import { HeldTask, type SettledFate, type TaskHolder } from "./held-task.ts";
import { TaskEnds } from "./task-ends.ts";

type SettleVerb = "queue.ack" | "queue.nack" | "queue.extend";

export type NackFields = Omit<RequestOf<"queue.nack">, "queue" | "leases">;

/** The fields shared by all settlements of one request. */
interface Manner extends NackFields {
  readonly verb: SettleVerb;
  readonly result?: Uint8Array;
  readonly leaseMs?: number;
}

interface Settlement {
  readonly held: HeldTask;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface SettlementBatch {
  readonly manner: Manner;
  readonly settlements: Settlement[];
}

const acknowledge: Manner = { verb: "queue.ack" };
const bareDeath: Manner = { verb: "queue.nack", dead: true };
const checkMinMs = 10;

export class LeaseKeeper {
  readonly queue: string;
  readonly ends: TaskEnds;
  readonly caller: Caller;
  /** Called when a workflow run stops a held task, perhaps more than once. */
  onStop = (held: HeldTask): unknown =>
    held.use === "prefetched" ? this.refuse(held) : held.stop(this.queue);
  readonly #held = new PlacedSet<HeldTask>();
  readonly #reclaims: Reclaims<HeldTask>;
  /** The last loss of the connection that holds all tasks. */
  #lastLoss: Loss | undefined;
  /** The batches of the current event loop turn. */
  #batches: SettlementBatch[] = [];
  #acks: SettlementBatch | undefined;
  /** Log time in this turn. */
  #turnMs = 0;
  #inFlight = 0;
  #idle: (() => void)[] = [];
  #watch: Timer | undefined;
  /** When {@link #watch} is due, by the monotonic clock. */
  #checkDueMs = Infinity;
  /** The holders that start no task until the overdue check is done. */
  readonly #postponed = new Set<TaskHolder>();
  /** True while the node is asked for its time, because leases appear to have expired. */
  #ending = false;
  #shortestLeaseMs = Infinity;
  #isClosing = false;
  /** The number of tasks that wait for a full node. */
  #waitingCount = 0;

  constructor(caller: Caller, queue: string) {
    this.caller = caller;
    this.queue = queue;
    this.#reclaims = new Reclaims(caller);
    this.ends = new TaskEnds(caller, queue);
    caller.channel.onTimeJump?.(() => this.#checkLeases());
  }

  get isIdle(): boolean {
    return this.#held.size + this.#inFlight + this.#batches.length === 0;
  }

  /** Starts tracking a task that was delivered to this client. */
  hold(delivered: DeliveredTask, holder: TaskHolder | undefined): HeldTask {
    const { channel } = this.caller;
    const { leaseEndsAtMs, leaseMs } = delivered;
    const lentMs = leaseMs ?? Math.max(1, leaseEndsAtMs - channel.serverNowMs());
    const held = new HeldTask(delivered, lentMs, holder);
    held.holdSince(this.#lastLoss);
    this.#stamped(leaseEndsAtMs - lentMs, lentMs);
    this.#track(held);
    return held;
  }

  #track(held: HeldTask): void {
    this.#held.add(held);
    if (held.leaseMs < this.#shortestLeaseMs) {
      this.#shortestLeaseMs = held.leaseMs;
      this.#watch?.cancel();
      this.#watch = undefined;
    }
    this.#scheduleCheck();
  }

  /** Whether the lease has ended by estimated log time. Such a task must not be handed out. */
  hasEnded(held: HeldTask): boolean {
    return held.leaseEndsAtMs <= this.caller.channel.serverNowMs();
  }

  /**
   * Returns true if the holder must not start another task yet. Synchronous handlers would
   * otherwise follow each other without a turn of the event loop, so that no acknowledgement is
   * sent in time.
   */
  maybePostpone(holder: TaskHolder): boolean {
    if (this.#postponed.has(holder)) return true;
    const { clock } = this.caller;
    if (clock.monotonicMs() - this.#checkDueMs < this.#checkEveryMs) return false;
    this.#postponed.add(holder);
    clock.after(checkMinMs, () => {
      this.#postponed.delete(holder);
      holder.mayStart();
    });
    return true;
  }

  /** Throws TrubaError LEASELOST if the task is not held; rejects with it if the node says so. */
  ack(held: HeldTask, result?: Uint8Array): Promise<void> {
    this.#mustBeHeld(held);
    held.settle("acknowledged");
    this.#untrack(held);
    if (result !== undefined) return this.#ackWithResult(held, result);
    // No other task is held or being settled, so waiting a turn would batch nothing.
    if (held.holder === undefined && this.#held.size === 0 && this.#batches.length === 0)
      return new Promise(
        (resolve, reject) => void this.#sendPart(acknowledge, [{ held, resolve, reject }]),
      );
    if (this.#acks === undefined) this.#acks = this.#open(acknowledge);
    return this.#add(this.#acks, held);
  }

  /** Throws and rejects like {@link ack}. */
  nack(held: HeldTask, manner: NackFields = {}): Promise<void> {
    this.#mustBeHeld(held);
    held.settle("given back");
    this.#untrack(held);
    const send = (): Promise<void> =>
      this.#add(this.#batchOf({ ...manner, verb: "queue.nack" }), held);
    return send().catch((error: unknown) => {
      if (!isDiskFull(error) || manner.dead === true) throw error;
      return this.#nackAfterPause(held, send);
    });
  }

  settleByGroup(held: HeldTask, fate: SettledFate): void {
    held.settleByGroup(fate);
    this.#untrack(held);
    this.endWait(held);
  }

  /** Gives a task back uncounted, or marks it dead if its result could not be stored. */
  giveBack(held: HeldTask): Promise<void> {
    const manner = held.unstored === undefined ? { uncounted: true } : deadBy(held.unstored.error);
    if (!this.isReclaiming(held)) return this.nack(held, manner);
    this.#drop(held, manner);
    return Promise.resolve();
  }

  /**
   * When the client closes, the node requeues its tasks uncounted. But a program may close because
   * its code threw, so the delivery counts if the task was popped or its loop exited.
   */
  beforeClose(): void {
    const hasConnection = this.caller.channel.onLoss !== undefined;
    const reason = "its consumer was closed without settling it";
    this.#isClosing = true;
    for (const held of this.#held) {
      if (held.waitsForSpace) this.refuse(held);
      if (held.fate !== "held") continue;
      if (held.unstored !== undefined) this.#drop(held, deadBy(held.unstored.error));
      else if (held.use === "abandoned" || (held.holder === undefined && hasConnection))
        this.#drop(held, { reason });
    }
  }

  /**
   * Call each time a full node refuses the task's acknowledgement, and {@link endWait} after the
   * last attempt. Keeps the task and its lease. Throws if the task is lost. If its worker or client
   * has stopped, gives the task back uncounted and throws `refusal`.
   */
  keepWaiting(held: HeldTask, refusal: unknown): void {
    if (held.fate === "given back") throw refusal;
    if (held.lostBy !== undefined) throw held.lostBy;
    if (this.#isClosing || held.holder?.isClosed === true) {
      this.refuse(held);
      throw refusal;
    }
    if (held.waitsForSpace) return;
    held.beginWait();
    this.#waitingCount++;
    this.#track(held);
    // The task was not tracked while its acknowledgement was in flight.
    const missed = held.heldSince === this.#lastLoss ? undefined : this.#lastLoss?.reclaim;
    if (missed !== undefined) this.#reclaim([held], missed);
    held.holder?.waitsChanged(1);
    if (held.onFull !== undefined) held.onFull(refusal);
    else if (this.#waitingCount === 1) {
      const text = `a finished task of queue "${this.queue}" waits: ${reasonOf(refusal)}`;
      this.caller.logger.warn({ task: held.task }, text);
    }
  }

  endWait(held: HeldTask): void {
    if (!held.waitsForSpace) return;
    held.endWait();
    this.#waitingCount--;
    if (held.fate === "acknowledged") this.#held.delete(held);
    held.holder?.waitsChanged(-1);
  }

  noticed({ type, task, lease }: Extract<Notice, Lease>): void {
    for (const held of this.#held) {
      if (held.task !== task || held.lease !== lease) continue;
      if (type === "stopping") return this.#stop([task]);
      return this.lose(held, leaseLost(this.queue, held, "it was cancelled"));
    }
  }

  /** Renews the lease. Throws and rejects like {@link ack}. */
  extend(held: HeldTask, leaseMs: number): Promise<void> {
    this.#mustBeHeld(held);
    return this.#add(this.#batchOf({ verb: "queue.extend", leaseMs }), held);
  }

  /** Rejects with TrubaError LEASELOST if the task is not held. A full node drops the report. */
  async progress(held: HeldTask, progress: string): Promise<void> {
    this.#mustBeHeld(held);
    const { task, lease } = held;
    try {
      const request = { queue: this.queue, task, lease, progress };
      this.#stop((await this.caller.call("queue.progress", request)).stopping);
    } catch (error) {
      // A progress report that was not awaited may arrive after the settlement.
      if (held.fate === "acknowledged" || held.fate === "given back") return;
      // A report is not worth failing the work for.
      if (isNodeFull(error)) return;
      if (error instanceof TrubaError && error.code === "LEASELOST") this.lose(held, error);
      throw error;
    }
  }

  /** Returns a task without counting the delivery. */
  refuse(held: HeldTask): void {
    this.#drop(held, { uncounted: true });
  }

  lose(held: HeldTask, error: Error): void {
    const wasHeld = this.#held.delete(held);
    held.lose(error);
    if (wasHeld) held.leaveHolder();
  }

  /** Reclaims or loses the tasks of a lost connection, or of one holder's lost stream. */
  disconnected(loss: Loss, holder?: TaskHolder): void {
    if (loss.failure !== undefined) return this.loseAll(loss.failure);
    if (loss.spares?.(this.queue) === true) return;
    if (holder === undefined) this.#lastLoss = loss;
    const tasks = [...this.#held].filter((held) => holder === undefined || held.holder === holder);
    if (loss.reclaim !== undefined) return this.#reclaim(tasks, loss.reclaim);
    const why = "the connection was lost, so the node has taken the task back";
    for (const held of tasks) this.lose(held, leaseLost(this.queue, held, why));
  }

  isReclaiming(held: HeldTask): boolean {
    return this.#reclaims.isPending(held);
  }

  /** Marks all held tasks as lost, because the client is closed or the node has failed. */
  loseAll(error: Error): void {
    for (const held of this.#held) this.lose(held, error);
    this.#watch?.cancel();
  }

  /** Resolves when every pending settlement has its response. */
  settled(): Promise<void> {
    if (this.#inFlight === 0 && this.#batches.length === 0) return Promise.resolve();
    return new Promise((resolve) => void this.#idle.push(resolve));
  }

  #stop(tasks: readonly number[] | undefined): void {
    if (tasks === undefined) return;
    for (const held of this.#held)
      if ((held.fate === "held" || held.fate === "grouped") && tasks.includes(held.task))
        this.onStop(held);
  }

  #drop(held: HeldTask, manner: NackFields): void {
    held.drop();
    this.#untrack(held);
    if (this.isReclaiming(held)) return this.#nackLater([held], manner);
    this.#add(this.#batchOf({ ...manner, verb: "queue.nack" }), held).catch(() => {
      // The node requeues the task when its lease expires.
    });
  }

  /** For a client without a connection. Stopping and closing do not wait for this. */
  #nackLater(tasks: readonly HeldTask[], manner: NackFields): void {
    const request = { queue: this.queue, leases: tasks.map(leaseOf), ...manner };
    this.caller.call("queue.nack", request).catch(() => {
      // The node requeues the tasks when their reservation ends.
    });
  }

  #reclaim(tasks: readonly HeldTask[], send: SendReclaim): void {
    const { queue } = this;
    for (const held of tasks) held.holdSince(this.#lastLoss);
    const unclaimed = this.#reclaims.interrupt(tasks);
    while (unclaimed.length > 0) {
      const items = unclaimed.splice(0, limits.takeMaxCount);
      // The client's own settlement may have ended a lease. Its response reports any loss.
      const unsettled = (): HeldTask[] => items.filter(({ fate }) => fate === "held");
      const end = (lost: readonly HeldTask[], why: string): void => {
        for (const held of lost) this.lose(held, leaseLost(queue, held, why));
        for (const holder of new Set(items.map((held) => held.holder))) holder?.mayStart();
      };
      this.#reclaims.start({
        items,
        send: (options) => send("queue.reclaim", { queue, leases: items.map(leaseOf) }, options),
        answered: ({ lost, stopping }) => {
          this.#stop(stopping);
          const gone = unsettled().filter(({ task }) => lost.includes(task));
          end(gone, "it was taken back or cancelled while the connection was lost");
        },
        failed: ({ code, message }) => {
          const gone = unsettled();
          if (code === "NOCONNECTION" && gone.length > 0)
            this.#nackLater(gone, { uncounted: true });
          end(gone, message);
        },
      });
    }
  }

  /** If the result can never be stored, marks the task dead so that its work is not repeated. */
  async #ackWithResult(held: HeldTask, result: Uint8Array): Promise<void> {
    try {
      await this.#add(this.#open({ ...acknowledge, result }), held);
    } catch (error) {
      if (held.fate === "acknowledged" && isUnstorable(error)) this.#drop(held, deadBy(error));
      throw error;
    }
  }

  /** Repeats an acknowledgement that a full node has refused. */
  async #ackWhenAccepted(held: HeldTask, manner: Manner, refusal: unknown): Promise<void> {
    const ack = (): Promise<void> => this.#add(this.#batchOf(manner), held);
    try {
      this.keepWaiting(held, refusal);
      await this.caller.whileFull(ack, (error) => this.keepWaiting(held, error), held);
    } finally {
      this.endWait(held);
    }
  }

  /**
   * Keeps the lease of a task whose failure a full disk has refused, in place of its delay. If the
   * failure is refused again, the task goes back uncounted, which needs no space.
   */
  async #nackAfterPause(held: HeldTask, nack: () => Promise<void>): Promise<void> {
    const { caller } = this;
    const leaseMs = held.leaseEndsAtMs - caller.channel.serverNowMs();
    let leftMs = Math.min(limits.refusedFailureWaitMs, leaseMs / 2);
    while (leftMs > 0 && !this.#isClosing && held.holder?.isClosed !== true) {
      await caller.pause(Math.min(leftMs, limits.fullNodeRetryMs), undefined);
      leftMs -= limits.fullNodeRetryMs;
    }
    try {
      await nack();
    } catch (error) {
      if (isDiskFull(error)) this.refuse(held);
      throw error;
    }
  }

  #mustBeHeld(held: HeldTask): void {
    // Read the time once for all settlements of a turn.
    if (this.#batches.length === 0) this.#turnMs = this.caller.channel.serverNowMs();
    const hasEnded = held.fate === "held" && held.leaseEndsAtMs <= this.#turnMs;
    // If log time is only an estimate, let the node decide.
    if (hasEnded && !this.#hasStalled() && this.caller.channel.askTime === undefined)
      this.#expire(held);
    held.mustBeHeld(this.queue);
  }

  #hasStalled(): boolean {
    return this.caller.stalls.noteCheck(this.#checkDueMs, this.#shortestLeaseMs);
  }

  #expire(held: HeldTask): void {
    this.lose(held, leaseLost(this.queue, held, "its lease expired"));
  }

  #untrack(held: HeldTask): void {
    if (this.#held.delete(held)) held.leaveHolder();
  }

  #batchOf(manner: Manner): SettlementBatch {
    for (const batch of this.#batches) if (sameManner(batch.manner, manner)) return batch;
    return this.#open(manner);
  }

  #open(manner: Manner): SettlementBatch {
    const batch: SettlementBatch = { manner, settlements: [] };
    if (this.#batches.length === 0) this.caller.clock.soon(() => this.#send());
    this.#batches.push(batch);
    return batch;
  }

  #add(batch: SettlementBatch, held: HeldTask): Promise<void> {
    return new Promise((resolve, reject) => {
      batch.settlements.push({ held, resolve, reject });
      // After a stall, the request must reach the node before its timers fire.
      if (held.leaseEndsAtMs <= this.#turnMs) this.#send();
    });
  }

  #send(): void {
    const batches = this.#batches;
    this.#batches = [];
    this.#acks = undefined;
    for (const { manner, settlements } of batches)
      for (let at = 0; at < settlements.length; at += limits.takeMaxCount)
        void this.#sendPart(manner, settlements.slice(at, at + limits.takeMaxCount));
  }

  async #sendPart(manner: Manner, batch: readonly Settlement[]): Promise<void> {
    const { verb, leaseMs } = manner;
    const leases: Lease[] = batch.map(({ held }) => leaseOf(held));
    const plain = { queue: this.queue, leases };
    this.#inFlight++;
    try {
      const request = manner === acknowledge ? plain : { ...plain, ...fieldsOf(manner) };
      const response = await this.caller.call(verb, request);
      const endsAtMs = "leaseEndsAtMs" in response ? response.leaseEndsAtMs : 0;
      this.#answer(manner, batch, response.lost, endsAtMs);
      if ("leaseEndsAtMs" in response) this.#stop(response.stopping);
      if (leaseMs !== undefined && endsAtMs > 0) {
        for (const { held } of batch) held.resetCountdown(leaseMs);
        this.#stamped(endsAtMs - leaseMs, leaseMs);
      }
    } catch (error) {
      this.#fail(manner, batch, error);
    }
    if (--this.#inFlight > 0 || this.#batches.length > 0) return;
    while (this.#idle.length > 0) this.#idle.shift()?.();
  }

  #answer(
    manner: Manner,
    batch: readonly Settlement[],
    lostTasks: readonly number[],
    leaseEndsAtMs: number,
  ): void {
    const lost = lostTasks.length === 0 ? undefined : new Set(lostTasks);
    for (const { held, resolve, reject } of batch) {
      if (lost?.has(held.task) === true) {
        const error = leaseLost(this.queue, held, "its lease was lost");
        if (meansLoss(manner, held)) this.lose(held, error);
        reject(error);
        continue;
      }
      if (leaseEndsAtMs > 0) held.extendUntil(leaseEndsAtMs);
      resolve();
    }
  }

  #fail(manner: Manner, batch: readonly Settlement[], error: unknown): void {
    const mustWait = manner.verb === "queue.ack" && isNodeFull(error);
    const isLost = error instanceof TrubaError && error.code === "LEASELOST";
    for (const { held, resolve, reject } of batch) {
      if (isLost && meansLoss(manner, held)) this.lose(held, error);
      // A dead task must not run again, so only its reason is given up.
      if (manner.dead === true && !sameManner(manner, bareDeath) && isDiskFull(error))
        this.#add(this.#batchOf(bareDeath), held).then(resolve, reject);
      else if (!mustWait || held.waitsForSpace) reject(error);
      else this.#ackWhenAccepted(held, manner, error).then(resolve, reject);
    }
  }

  get #checkEveryMs(): number {
    return Math.min(1_000, Math.max(checkMinMs, this.#shortestLeaseMs / 10));
  }

  #scheduleCheck(): void {
    if (this.#watch !== undefined || this.#held.size === 0) return;
    this.#checkDueMs = this.caller.clock.monotonicMs() + this.#checkEveryMs;
    this.#watch = this.caller.clock.after(this.#checkEveryMs, () => {
      this.#watch = undefined;
      this.#checkLeases();
      this.#checkDueMs = Infinity;
      if (this.#held.size === 0) this.#shortestLeaseMs = Infinity;
      this.#scheduleCheck();
    });
  }

  #checkLeases(): void {
    const { channel } = this.caller;
    const nowMs = channel.serverNowMs();
    const ownMs = this.caller.clock.monotonicMs();
    const hasStalled = this.#hasStalled();
    let hasEnded = false;
    for (const held of this.#held) {
      const leftMs = held.leaseEndsAtMs - nowMs;
      // The queue's partition may have another leader, whose time is ahead of the channel's.
      const leastMs = Math.min(leftMs, held.countDown(ownMs));
      const isKept = held.use === "running" || held.waitsForSpace;
      if (held.use === "prefetched" && leastMs < held.leaseMs / 2) this.refuse(held);
      else if (leftMs <= 0 && !(isKept && hasStalled)) hasEnded = true;
      else if (held.unstored !== undefined && !isKept && leastMs < held.leaseMs / 4)
        this.#drop(held, deadBy(held.unstored.error));
      else if (isKept && !held.isRenewing && leastMs < (held.leaseMs * 2) / 3) this.#renew(held);
    }
    if (hasEnded) void this.#dropExpired();
  }

  /**
   * A lease began at `stampMs`. If that is well ahead of the local estimate, the extension would
   * come too late, so the node is asked for its time.
   */
  #stamped(stampMs: number, leaseMs: number): void {
    const { channel } = this.caller;
    if (channel.askTime === undefined) return;
    if (stampMs > channel.serverNowMs() + leaseMs / 8) void this.#dropExpired();
  }

  /** Drops expired leases. Asks the node's time first, since the local clock may have jumped. */
  async #dropExpired(): Promise<void> {
    if (this.#ending) return;
    this.#ending = true;
    await this.caller.channel.askTime?.();
    this.#ending = false;
    const hasStalled = this.#hasStalled();
    for (const held of this.#held)
      if (this.hasEnded(held) && !(hasStalled && held.isRenewing)) this.#expire(held);
  }

  #renew(held: HeldTask): void {
    if (held.fate !== "held" && !held.waitsForSpace) return;
    held.beginRenewal();
    const ended = (): void => held.endRenewal();
    const batch = this.#batchOf({ verb: "queue.extend", leaseMs: held.leaseMs });
    this.#add(batch, held).then(ended, ended);
  }
}

function leaseOf({ task, lease }: HeldTask): Lease {
  return { task, lease };
}

function deadBy(error: unknown): NackFields {
  return { dead: true, reason: `${unstoredResult}: ${reasonOf(error)}` };
}

/** The extension of a waiting task may follow its acknowledgement, and then finds no lease. */
function meansLoss({ verb }: Manner, held: HeldTask): boolean {
  return verb !== "queue.extend" || held.fate === "held";
}

function leaseLost(queue: string, held: HeldTask, why: string): TrubaError {
  return new TrubaError("LEASELOST", `task ${held.task} of queue "${queue}": ${why}`);
}

function fieldsOf(manner: Manner): Omit<Manner, "verb"> {
  const { verb: _, ...fields } = manner;
  return fields;
}

function sameManner(a: Manner, b: Manner): boolean {
  return (
    a.verb === b.verb &&
    a.result === b.result &&
    a.delayMs === b.delayMs &&
    a.uncounted === b.uncounted &&
    a.reason === b.reason &&
    a.stack === b.stack &&
    a.traits === b.traits &&
    a.dead === b.dead &&
    a.leaseMs === b.leaseMs
  );
}
