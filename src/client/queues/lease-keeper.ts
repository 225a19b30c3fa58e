/**
 * Holds a client's tasks of one queue from their delivery until they are settled or lost.
 * `settlement-batches.ts` sends its requests, and `lease-renewal.ts` watches its leases.
 *
 * If a full node refuses an acknowledgement, the task is kept until the node accepts it.
 * After a lost connection it reclaims the tasks. Settlements need no reclaim: they name a lease.
 * A detached worker needs none to keep its tasks either, only to get their notices again.
 */
import { hasCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { PlacedSet } from "../../base/placed-set.ts";
import type { Notice } from "../../protocol/notice.ts";
import { reasonOf, unsettledTask, unstoredResult, workerStopped } from "../../protocol/reason.ts";
import type { DeliveredTask, RequestOf } from "../../protocol/verbs/requests.ts";
import { timeLeftMs } from "../attempt.ts";
import { type Caller, isDiskFull, isNodeFull, isUnstorable } from "../caller.ts";
import type { Loss, SendReclaim } from "../../protocol/channel.ts";
import { Reclaims } from "../reclaims.ts";
import { HeldTask, leaseLost, leaseOf, type SettledFate, type TaskHolder } from "./held-task.ts";
import { isKept, LeaseRenewal } from "./lease-renewal.ts";
import { type NackFields, SettlementBatches } from "./settlement-batches.ts";
import { TaskEnds } from "./task-ends.ts";

export class LeaseKeeper {
  readonly queue: string;
  readonly ends: TaskEnds;
  readonly caller: Caller;
  /** Called when a workflow run stops a held task, perhaps more than once. */
  onStop = (held: HeldTask): unknown =>
    held.isUnstarted ? this.refuse(held) : held.stop(this.queue);
  /** The feeds, and the settlements that pause between their attempts. */
  usersCount = 0;
  readonly #held = new PlacedSet<HeldTask>();
  readonly #batches: SettlementBatches;
  readonly #renewal: LeaseRenewal;
  readonly #reclaims: Reclaims<HeldTask>;
  /** The last loss of the connection that holds all tasks. */
  #lastLoss: Loss | undefined;
  #isClosing = false;
  /** The number of tasks that wait for a full node. */
  #waitingCount = 0;

  constructor(caller: Caller, queue: string) {
    this.caller = caller;
    this.queue = queue;
    this.#reclaims = new Reclaims(caller);
    this.ends = new TaskEnds(caller, queue);
    this.#batches = new SettlementBatches(caller, queue, {
      lost: (held, error) => this.lose(held, error),
      stopping: (tasks) => this.#stop(tasks),
      extended: (tasks, endsAtMs, leaseMs) => {
        this.#renewal.noteGrant(endsAtMs, leaseMs);
        this.#expireAgain(tasks);
      },
      ackFailed: (held, error) => {
        if (!isUnstorable(error)) this.releaseUnsettled(held, error);
      },
      ackRefused: (held, refusal, repeat) => this.#ackWhenAccepted(held, refusal, repeat),
    });
    this.#renewal = new LeaseRenewal(caller, this.#held, {
      extend: (held) => this.#batches.extend(held, held.leaseMs),
      refuse: (held) => this.refuse(held),
      markDead: (held, error) => this.#drop(held, deadBy(error)),
      expire: (held) => {
        this.lose(held, leaseLost(queue, held, "its lease expired"));
        held.noteExpiry();
      },
    });
  }

  get isIdle(): boolean {
    return this.#held.size === 0 && this.#batches.isIdle;
  }

  /** Whether the client may still need it. See `lease-keepers.ts`. */
  get isInUse(): boolean {
    return !this.isIdle || this.usersCount > 0 || this.ends.hasWaiters;
  }

  /** Whether a settlement has no response yet. */
  get isSettling(): boolean {
    return !this.#batches.isIdle;
  }

  /** Starts tracking a task that was delivered to this client. */
  hold(delivered: DeliveredTask, holder: TaskHolder | undefined): HeldTask {
    const { channel } = this.caller;
    const { leaseEndsAtMs, leaseMs } = delivered;
    const lentMs = leaseMs ?? Math.max(1, leaseEndsAtMs - channel.serverNowMs());
    const held = new HeldTask(delivered, lentMs, holder);
    held.holdSince(this.#lastLoss);
    this.#renewal.noteGrant(leaseEndsAtMs, lentMs);
    this.#track(held);
    return held;
  }

  /** Whether the task or its lease has expired by estimated log time, so that it must not start. */
  hasExpired({ leaseEndsAtMs, leaseMs, expiresAtMs = Infinity }: HeldTask): boolean {
    // The first renewal needs some time, whether this process or a directory's owner sends it.
    const lastStartMs = Math.min(leaseEndsAtMs - leaseMs / 4, expiresAtMs);
    return lastStartMs <= this.caller.channel.serverNowMs();
  }

  /** Call when log time has jumped. */
  checkLeases(): void {
    this.#renewal.checkLeases();
  }

  /** Call when the node has missed a renewal. */
  renewAll(): void {
    this.#nameRunning(this.#held);
    this.checkLeases();
  }

  /**
   * Call it before a task starts, until it returns `undefined`. The task may then start in the same
   * turn if it is still held. Another handler may block during the wait. Never rejects.
   */
  confirmStart(held: HeldTask): Promise<void> | undefined {
    if (held.fate !== "held") return undefined;
    const { clock, channel } = this.caller;
    const isExpiring =
      clock.monotonicMs() - held.receivedMs >= held.leaseMs / 2 &&
      held.leaseEndsAtMs - channel.serverNowMs() < held.leaseMs / 2;
    if (!held.awaitsBegin && !isExpiring) return undefined;
    held.awaitsBegin = false;
    held.hasBegun = true;
    this.#nameRunning([held]);
    // The response may wait through another stall.
    held.receivedMs = clock.monotonicMs();
    return this.#batches.begin(held).then(
      () => {},
      () => {
        if (held.fate === "held") this.refuse(held);
      },
    );
  }

  /** Call it right before the task's handler, which may block this process. */
  startHandler(held: HeldTask, timeoutMs = Infinity): void {
    held.wasSeen = true;
    if (this.caller.channel.nameRunning === undefined) return;
    if (timeoutMs < Infinity) held.timesOutAtMs = this.caller.clock.monotonicMs() + timeoutMs;
    this.#nameRunning([held]);
  }

  /** Fails a worker's task whose handler has ended, if the write that was to settle it has failed. */
  releaseUnsettled(held: HeldTask, error: unknown): void {
    if (held.attempt === undefined || held.keepsLease || this.#isClosing) return;
    held.drop();
    this.#untrack(held);
    this.#nackLater([held], { reason: `its acknowledgement has failed: ${reasonOf(error)}` });
  }

  /** Throws TrubaError LEASELOST unless the task can be settled. */
  mustBeHeld(held: HeldTask): void {
    if (held.maybeRegain()) this.#track(held);
    held.mustBeHeld(this.queue);
  }

  /** See {@link LeaseRenewal.maybePostpone}. */
  maybePostpone(holder: TaskHolder): boolean {
    return this.#renewal.maybePostpone(holder);
  }

  /** Throws TrubaError LEASELOST if the task is not held; rejects with it if the node says so. */
  ack(held: HeldTask, result?: Uint8Array): Promise<void> {
    this.mustBeHeld(held);
    held.settle("acknowledged");
    this.#untrack(held);
    if (result !== undefined) return this.#ackWithResult(held, result);
    const isLast = held.holder === undefined && this.#held.size === 0;
    return isLast ? this.#batches.ackLast(held) : this.#batches.ack(held);
  }

  /** Throws and rejects like {@link ack}. */
  nack(held: HeldTask, manner: NackFields = {}): Promise<void> {
    this.mustBeHeld(held);
    held.settle("given back");
    this.#untrack(held);
    const send = (): Promise<void> => this.#batches.nack(held, manner);
    return send().catch((error: unknown) => {
      if (!isDiskFull(error) || manner.dead === true) throw error;
      this.usersCount++;
      return this.#nackAfterPause(held, send).finally(() => this.usersCount--);
    });
  }

  settleByGroup(held: HeldTask, fate: SettledFate): void {
    held.settleByGroup(fate);
    this.#untrack(held);
    this.endWait(held);
  }

  /** Gives an interrupted task back, or marks it dead if its result could not be stored. */
  giveBack(held: HeldTask): Promise<void> {
    const manner = held.unstored === undefined ? returnOf(held) : deadBy(held.unstored.error);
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
    this.#isClosing = true;
    for (const held of this.#held) {
      // The node would take a task that has begun for one that was interrupted.
      const isUnseen = held.hasBegun && !held.wasSeen && held.fate === "held";
      if (held.waitsForSpace || isUnseen) this.refuse(held);
      if (held.fate !== "held") continue;
      if (held.unstored !== undefined) this.#drop(held, deadBy(held.unstored.error));
      else if (held.use === "abandoned" || (held.holder === undefined && hasConnection))
        this.#drop(held, { reason: unsettledTask, delayMs: 0 });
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
    const missed =
      held.subscription?.holdAgain() ??
      (held.heldSince === this.#lastLoss ? undefined : this.#lastLoss?.reclaim);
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
    held.subscription?.finished();
    held.holder?.waitsChanged(-1);
  }

  noticed(notice: Extract<Notice, { readonly queue: string }>): void {
    if (notice.type === "recalled")
      return this.#recall(
        [...this.#held].filter(({ task }) => notice.tasks?.includes(task) ?? true),
      );
    const { type, task, lease } = notice;
    for (const held of this.#held) {
      if (held.task !== task || held.lease !== lease) continue;
      if (type === "stopping") return this.#stop([task]);
      return this.lose(held, leaseLost(this.queue, held, "it was cancelled"));
    }
  }

  /** Makes a provisional delivery count. */
  async begin(held: HeldTask, signal: AbortSignal): Promise<void> {
    const request = { queue: this.queue, leases: [leaseOf(held)], leaseMs: held.leaseMs };
    const { stopping } = await this.caller.call(
      "queue.extend",
      { ...request, begin: true },
      { signal },
    );
    this.#stop(stopping);
  }

  /** Renews the lease. Throws and rejects like {@link ack}. */
  extend(held: HeldTask, leaseMs: number): Promise<void> {
    this.mustBeHeld(held);
    return this.#batches.extend(held, leaseMs);
  }

  /** Rejects with TrubaError LEASELOST if the task is not held. A full node drops the report. */
  async progress(held: HeldTask, progress: string): Promise<void> {
    this.mustBeHeld(held);
    const { task, lease } = held;
    try {
      const request = { queue: this.queue, task, lease, progress };
      const options = { extraMs: held.extraRetryMs };
      this.#stop((await this.caller.call("queue.progress", request, options)).stopping);
    } catch (error) {
      // A progress report that was not awaited may arrive after the settlement.
      if (held.fate === "acknowledged" || held.fate === "given back") return;
      // A report is not worth failing the work for.
      if (isNodeFull(error)) return;
      if (hasCode(error, "LEASELOST")) this.lose(held, error);
      throw error;
    }
  }

  /** Rejects with TrubaError LEASELOST if the task is not held. */
  async update(
    held: HeldTask,
    changes: Pick<RequestOf<"queue.update">, "payload" | "metadata">,
  ): Promise<void> {
    this.mustBeHeld(held);
    const request = { queue: this.queue, ...leaseOf(held), ...changes };
    try {
      await this.caller.call("queue.update", request, { extraMs: held.extraRetryMs });
    } catch (error) {
      if (hasCode(error, "LEASELOST") && held.fate === "held") this.lose(held, error);
      throw error;
    }
  }

  /** Returns a task that has not failed, or leaves it to a lease that it keeps. */
  refuse(held: HeldTask): void {
    if (held.keepsLease) {
      held.drop();
      return this.#untrack(held);
    }
    this.#drop(held, returnOf(held));
  }

  lose(held: HeldTask, error: Error): void {
    const wasHeld = this.#held.delete(held);
    held.lose(error);
    if (wasHeld) held.leaveHolder();
  }

  /** Reclaims or loses the tasks of a lost connection, or of one subscription's lost stream. */
  disconnected(loss: Loss, stream?: HeldTask["subscription"]): void {
    if (loss.failure !== undefined) return this.loseAll(loss.failure);
    if (loss.spares?.(this.queue) === true) return;
    if (stream === undefined) this.#lastLoss = loss;
    const tasks = [...this.#held].filter(
      (held) => stream === undefined || held.subscription === stream,
    );
    if (loss.reclaim !== undefined) return this.#reclaim(tasks, loss.reclaim);
    const why = "the connection was lost, so the node has taken the task back";
    for (const held of tasks) {
      if (held.holder?.isDetached !== true || loss.hasOtherData === true)
        this.lose(held, leaseLost(this.queue, held, why));
      else if (held.isUnstarted) this.refuse(held);
    }
  }

  isReclaiming(held: HeldTask): boolean {
    return this.#reclaims.isPending(held);
  }

  /** Marks all held tasks as lost, because the client is closed or the node has failed. */
  loseAll(error: Error): void {
    for (const held of this.#held) this.lose(held, error);
    this.#renewal.stop();
  }

  /** Resolves when every pending settlement has its response. */
  settled(): Promise<void> {
    return this.#batches.settled();
  }

  #recall(tasks: readonly HeldTask[]): void {
    for (const held of tasks) if (held.isUnstarted && held.fate === "held") this.refuse(held);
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
    this.#batches.nack(held, manner).catch(() => {
      // The node requeues the task when its lease expires.
    });
  }

  /** A late request may have resumed deliveries that this client had meanwhile given up. */
  #expireAgain(tasks: readonly HeldTask[]): void {
    const leases = tasks.filter(({ hasExpired }) => hasExpired).map(leaseOf);
    if (leases.length === 0) return;
    const request = { queue: this.queue, leases, leaseMs: limits.leaseMinMs };
    this.caller.call("queue.extend", request).catch(() => {
      // The leases then end later, or have ended.
    });
  }

  /** For a client without a connection. Stopping and closing do not wait for this. */
  #nackLater(tasks: readonly HeldTask[], manner: NackFields): void {
    if (tasks.length === 0) return;
    const request = { queue: this.queue, leases: tasks.map(leaseOf), ...manner };
    const extraMs = Math.max(...tasks.map((held) => held.extraRetryMs));
    this.caller.call("queue.nack", request, { extraMs }).catch(() => {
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
        // A recall may have been lost with the connection.
        this.#recall(items);
        for (const holder of new Set(items.map((held) => held.holder))) holder?.mayStart();
      };
      this.#reclaims.start({
        items,
        isWanted: () => unsettled().length > 0,
        send: (options) => send("queue.reclaim", { queue, leases: items.map(leaseOf) }, options),
        answered: ({ lost, stopping }) => {
          this.#stop(stopping);
          this.#nameRunning(unsettled());
          this.#expireAgain(items);
          const gone = unsettled().filter(({ task }) => lost.includes(task));
          end(gone, "it was taken back or cancelled while the connection was lost");
        },
        failed: ({ code, message }) => {
          const isLeaseGone = code === "LEASELOST" || code === "NOQUEUE";
          const gone = unsettled().filter((held) => isLeaseGone || !held.keepsLease);
          if (code === "NOCONNECTION") {
            this.#reclaim(
              unsettled().filter((held) => held.keepsLease),
              send,
            );
            for (const [manner, alike] of Map.groupBy(gone, returnOf))
              this.#nackLater(alike, manner);
          }
          end(gone, message);
        },
      });
    }
  }

  /** If the result can never be stored, marks the task dead so that its work is not repeated. */
  async #ackWithResult(held: HeldTask, result: Uint8Array): Promise<void> {
    try {
      await this.#batches.ackWithResult(held, result);
    } catch (error) {
      if (held.fate === "acknowledged" && isUnstorable(error)) this.#drop(held, deadBy(error));
      throw error;
    }
  }

  /** Repeats an acknowledgement that a full node has refused. */
  async #ackWhenAccepted(
    held: HeldTask,
    refusal: unknown,
    ack: () => Promise<void>,
  ): Promise<void> {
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

  #nameRunning(tasks: Iterable<HeldTask>): void {
    const { queue, caller } = this;
    const { nameRunning } = caller.channel;
    if (nameRunning === undefined) return;
    for (const held of tasks) {
      if (!(held.wasSeen || held.hasBegun) || !isKept(held)) continue;
      const { task, lease, leaseMs, timesOutAtMs } = held;
      const timeoutMs = held.waitsForSpace ? undefined : timeLeftMs(caller.clock, timesOutAtMs);
      nameRunning({ queue, task, lease, leaseMs, timeoutMs });
    }
  }

  #track(held: HeldTask): void {
    this.#held.add(held);
    this.#renewal.watch(held);
  }

  #untrack(held: HeldTask): void {
    if (this.#held.delete(held)) held.leaveHolder();
  }
}

const unstarted: NackFields = { unstarted: true };
const uncounted: NackFields = { uncounted: true };
const interrupted: NackFields = { reason: workerStopped };

/** How a task goes back that has not failed. */
function returnOf(held: HeldTask): NackFields {
  if (!held.wasSeen) return unstarted;
  return held.runsOnce ? interrupted : uncounted;
}

function deadBy(error: unknown): NackFields {
  return { dead: true, reason: `${unstoredResult}: ${reasonOf(error)}` };
}
