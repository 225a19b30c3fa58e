/** Pops tasks and takes sessions from a node's partitions, as single requests or subscriptions. */
import type { Clock } from "../../base/time/clock.ts";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Operation } from "../../machines/operation.ts";
import { type Outcome, errorOf } from "../../machines/outcome.ts";
import { type Owner, detached } from "../../machines/owner.ts";
import { popOperation } from "../../machines/queues/queue-operation.ts";
import { giveBackOperation, takeOperation } from "../../machines/sessions/session-operation.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { WorkSource } from "../../partition/work-view.ts";
import type { SessionDemand, TaskDemand } from "../../protocol/channel.ts";
import type { Notice } from "../../protocol/notice.ts";
import { partitionOfSlot } from "../../slots/slots.ts";
import {
  type DeliveredSession,
  type DeliveredTask,
  giveBackRequest,
  type RequestOf,
} from "../../protocol/verbs/requests.ts";
import { PrefetchBudget } from "./prefetch-budget.ts";
import { operationOf } from "./request-operation.ts";
import { type PartitionRoute, availableOf } from "../routing/route.ts";
import { CreditWaiter, WaitingTake, type WaitingParts } from "./waiting.ts";

/** Receives a subscription's items. */
export interface ItemsSink<Item> {
  items(items: readonly Item[]): void;
  /** Pauses a subscription to events until its next credit, which may be 0. */
  isFull?(): boolean;
  /** Called once when the subscription fails. Not called after it has been closed. */
  ended(error: TrubaError): void;
}

export interface TakeSubscription {
  /**
   * Allows `count` more items. See {@link WorkDispatcher.tasks} for `ahead`, which is unchanged if
   * omitted.
   */
  credit(count: number, ahead?: number): void;
  close(): void;
  /** After `close`, if a pop or take is in flight: resolves once its items are back. */
  drained?(): Promise<void> | undefined;
}

interface TakesParts {
  readonly clock: Clock;
  readonly routes: readonly PartitionRoute[];
  submit(operation: Operation, sink: OutcomeSink, tag: number): void;
  /** Records that the owner may hold work in the partition. */
  holds(owner: Owner, partition: number): void;
  asksForTasks(owner: Owner, queue: string): void;
  notify(owner: Owner, notice: Notice): void;
  /** See `Owners.isLate`. */
  isLate(owner: Owner, wake: () => void): boolean;
}

interface TakenWork {
  readonly tasks?: readonly DeliveredTask[];
  readonly sessions?: readonly DeliveredSession[];
}

const ignoreOutcome: OutcomeSink = { settle: () => {} };

export class WorkDispatcher {
  readonly #parts: TakesParts;
  #isPaused = false;
  /** The returns of undelivered tasks that this node has refused, because it is stopping. */
  readonly #refusedReturns: Operation[] = [];

  constructor(parts: TakesParts) {
    this.#parts = parts;
  }

  /** The number of waiters on all partitions. A session take counts once per partition. */
  get waiting(): number {
    let count = 0;
    for (const { waiters } of this.#parts.routes) count += waiters.count;
    return count;
  }

  /**
   * Stops deliveries before shutdown. Subscriptions stay open: closing them would end their leases.
   */
  pause(): void {
    this.#isPaused = true;
    for (const { waiters } of this.#parts.routes) waiters.isPaused = true;
  }

  /**
   * See `Requests.checkSubscription`. A leaderless partition must not block sessions on the others.
   */
  async check(source: WorkSource): Promise<void> {
    const all = "queue" in source ? [this.#queue(source, detached).route] : this.#parts.routes;
    await Promise.all(availableOf(all).map((route) => route.query("source", source)));
  }

  /** Returns a function that cancels the wait. Throws TrubaError for a bad request. */
  pop(
    request: RequestOf<"queue.pop">,
    owner: Owner,
    sink: OutcomeSink,
    tag: number,
  ): (() => void) | undefined {
    const { route, operation, asked } = this.#queue(request, owner);
    this.#mustNotBePaused();
    const waitMs = request.waitMs ?? 0;
    this.#parts.holds(owner, route.id);
    this.#parts.asksForTasks(owner, request.queue);
    // The log decides whether a missing queue is an error. `default` is created by its first push.
    const { queue } = request;
    if (waitMs === 0 || isMissing(route, queue)) {
      this.#parts.submit(asked, sink, tag);
      return undefined;
    }
    return this.#wait(
      { routes: [route], source: { queue }, taker: { owner }, operation, giveBack: this.giveBack },
      { count: request.count ?? 1, waitMs },
      { sink, tag },
    );
  }

  /** Takes due sessions from any partition. */
  take(
    request: RequestOf<"session.take">,
    owner: Owner,
    sink: OutcomeSink,
    tag: number,
  ): (() => void) | undefined {
    const parts = this.#sessions(request, owner);
    return this.#wait(
      parts,
      {
        count: request.count ?? 1,
        waitMs: request.waitMs ?? 0,
      },
      { sink, tag },
    );
  }

  /**
   * Subscribes to a queue. `ahead` is the part of the credit for prefetched tasks, which the
   * consumer cannot start immediately. Throws TrubaError for a bad request, or with NOTLEADER or
   * OVERLOADED.
   */
  tasks(
    request: Omit<TaskDemand, "leaseMs"> & { readonly leaseMs?: number | undefined },
    owner: Owner,
    sink: ItemsSink<DeliveredTask>,
  ): TakeSubscription {
    const { queue, leaseMs } = request;
    checkName(request.name);
    const pop = leaseMs === undefined ? { queue } : { queue, leaseMs };
    const { route, operation } = this.#queue(pop, owner, request);
    if (isMissing(route, queue))
      throw new TrubaError("NOQUEUE", `there is no queue ${JSON.stringify(queue)}`);
    this.#parts.holds(owner, route.id);
    this.#parts.asksForTasks(owner, queue);
    const isCautious = request.cautious === true;
    const parts: WaitingParts = {
      routes: [route],
      source: { queue },
      taker: { owner, name: request.name },
      operation: (count, startable, bytes) =>
        operation(count, startable, isCautious ? bytes : undefined),
      mayPrefetch: () => isCautious || route.waiters.work.mayPrefetchNext(queue),
      budget: isCautious ? new PrefetchBudget() : undefined,
      isLate: (wake) => this.#parts.isLate(owner, wake),
      recall: () => this.#parts.notify(owner, { type: "recalled", queue }),
      giveBack: this.giveBack,
    };
    return this.#subscribe(parts, request, {
      items: (outcome) => {
        if (outcome.kind === "tasks") sink.items(outcome.tasks);
      },
      ended: (error) => sink.ended(error),
    });
  }

  /**
   * Subscribes to sessions. Throws TrubaError for a bad request, or with NOTLEADER or OVERLOADED.
   */
  sessions(
    request: SessionDemand,
    owner: Owner,
    sink: ItemsSink<DeliveredSession>,
  ): TakeSubscription {
    // Otherwise the subscription would permanently skip a replica that is still arriving or
    // loading.
    for (const route of availableOf(this.#parts.routes)) route.mustAcceptWaiters();
    const { kinds } = request;
    const parts = this.#sessions({ kinds }, owner);
    // A take may go to any of the partitions.
    const operation = (count: number): Operation => {
      const confirms = request.confirms === true && parts.routes.every(isUpgraded);
      return takeOperation(
        { kinds, count },
        { owner, isolates: request.isolates === true, confirms },
      );
    };
    const isLate: WaitingParts["isLate"] = (wake) => this.#parts.isLate(owner, wake);
    return this.#subscribe({ ...parts, operation, isLate }, request, {
      items: (outcome) => {
        if (outcome.kind === "sessions") sink.items(outcome.sessions);
      },
      ended: (error) => sink.ended(error),
    });
  }

  /** Called while draining. The release of the node's owners would leave detached leases. */
  repeatRefusedReturns(): void {
    for (const operation of this.#refusedReturns.splice(0)) {
      const route = this.#routeOf(operation.slot);
      if (route.local?.serves === false) continue;
      route.open().write(operation, undefined);
      route.enqueue(ignoreOutcome, 0);
    }
  }

  /** Validates a pop request, and returns the queue's route and the pop operation. */
  #queue(
    request: RequestOf<"queue.pop">,
    owner: Owner,
    demand: Pick<TaskDemand, "name" | "isolates" | "confirms" | "detached"> = {},
  ): { route: PartitionRoute; operation: WaitingParts["operation"]; asked: Operation } {
    const asked = operationOf({ verb: "queue.pop", request }, { owner, tag: "" });
    const route = this.#routeOf(asked.slot);
    const worker = demand.name ? Buffer.from(demand.name) : undefined;
    const outlastsOwner = demand.detached === true;
    const isolates = demand.isolates === true;
    const { queue, leaseMs = 0 } = request;
    const operation: WaitingParts["operation"] = (count, startable, cautiousBytes) => {
      const confirms = demand.confirms === true && isUpgraded(route);
      const pop = { queue, leaseMs, count, worker, isolates, confirms, outlastsOwner };
      return popOperation(pop, owner, startable, cautiousBytes);
    };
    return { route, operation, asked };
  }

  #routeOf(slot: number): PartitionRoute {
    const { routes } = this.#parts;
    return must(routes[partitionOfSlot(slot, routes.length)]);
  }

  #sessions(request: RequestOf<"session.take">, owner: Owner): WaitingParts {
    const operation = (count: number): Operation =>
      operationOf({ verb: "session.take", request: { ...request, count } }, { owner, tag: "" });
    operation(request.count ?? 1);
    const all = this.#parts.routes;
    // A fully replicated node keeps serving its other partitions while it rebuilds a replica.
    const routes = all.filter(({ local, mayForward }) => mayForward || local?.serves === true);
    for (const route of availableOf(routes.length > 0 ? routes : all)) route.mustAcceptWaiters();
    // An unknown kind fails immediately instead of waiting.
    const stack = routes.find(({ local }) => local?.serves === true)?.local?.stack;
    for (const kind of request.kinds) stack?.sessions.mustHaveKind(kind);
    for (const { id } of routes) this.#parts.holds(owner, id);
    return { routes, source: { kinds: request.kinds }, operation, giveBack: this.giveBack };
  }

  #wait(
    parts: WaitingParts,
    wait: { count: number; waitMs: number },
    answer: { sink: OutcomeSink; tag: number },
  ): () => void {
    this.#mustHaveCapacity();
    const take = new WaitingTake(parts, {
      ...wait,
      clock: this.#parts.clock,
      answer: (outcome) => answer.sink.settle(answer.tag, outcome),
    });
    return () => take.giveUp();
  }

  #subscribe(
    parts: WaitingParts,
    { credit, ahead = 0 }: { readonly credit: number; readonly ahead?: number | undefined },
    sink: { items: (outcome: Outcome) => void; ended: (error: TrubaError) => void },
  ): TakeSubscription {
    checkCredit(credit, 0);
    checkCredit(ahead, 0, "ahead");
    this.#mustHaveCapacity();
    const waiter = new CreditWaiter(parts, {
      credit,
      ahead,
      items: sink.items,
      ended: (outcome) => sink.ended(errorOf(outcome)),
    });
    return {
      credit: (count, nowAhead) => {
        checkCredit(count, nowAhead === undefined ? 1 : 0);
        checkCredit(nowAhead ?? 0, 0, "ahead");
        waiter.credit(count, nowAhead);
      },
      close: () => waiter.close(),
      drained: () => waiter.drained(),
    };
  }

  #mustNotBePaused(): void {
    if (!this.#isPaused) return;
    throw new TrubaError("SHUTTINGDOWN", "the node is stopping", { retryAfterMs: 1_000 });
  }

  #mustHaveCapacity(): void {
    this.#mustNotBePaused();
    if (this.waiting < limits.waitersMaxCount) return;
    throw new TrubaError(
      "OVERLOADED",
      `${this.waiting} pops and subscriptions are waiting; the limit is ${limits.waitersMaxCount}`,
      { retryAfterMs: limits.overloadedRetryAfterMs },
    );
  }

  /**
   * Releases work that reached no consumer, as if it had never been delivered. `source` is a take's
   * request or source, and `taken` its outcome or response. If this fails, the lease expires.
   */
  readonly giveBack = (source: object, taken: object, onSettled = (): void => {}): void => {
    const { queue }: { queue?: string } = source;
    const { tasks = [], sessions = [] }: TakenWork = taken;
    const operations = sessions.map((session) => giveBackOperation(session));
    if (tasks.length > 0) {
      const request = giveBackRequest(must(queue), tasks);
      operations.push(operationOf({ verb: "queue.nack", request }, { owner: detached, tag: "" }));
    }
    let leftCount = operations.length;
    if (leftCount === 0) onSettled();
    const settle = (index: number, outcome: Outcome): void => {
      if (tasks.length > 0 && outcome.kind === "error" && outcome.code === "SHUTTINGDOWN")
        this.#refusedReturns.push(must(operations[index]));
      if (--leftCount === 0) onSettled();
    };
    for (const [index, each] of operations.entries()) this.#parts.submit(each, { settle }, index);
  };
}

/** Whether the local replica lacks the queue. For a forwarded partition, a hint reports that. */
function isMissing({ local }: PartitionRoute, queue: string): boolean {
  return queue !== "default" && local?.stack.queues.has(queue) === false;
}

/** The pops and takes of waiters do not pass admission, which checks the level of other writes. */
function isUpgraded({ level }: PartitionRoute): boolean {
  return level >= maxLevel;
}

function checkName(name = ""): void {
  if (name.length <= limits.workerNameMaxLength) return;
  throw new TrubaError(
    "BADVALUE",
    `name has ${name.length} characters; the limit is ${limits.workerNameMaxLength}`,
  );
}

function checkCredit(count: number, least: number, name = "credit"): void {
  if (Number.isSafeInteger(count) && count >= least && count <= limits.creditMaxCount) return;
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${count}; it must be ${least} to ${limits.creditMaxCount}`,
  );
}
