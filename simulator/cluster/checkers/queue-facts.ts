/**
 * The facts about a history's tasks: their pushes, their deliveries, and the end of every lease. A
 * task is known by the stamp of its payload, in its own queue and then perhaps among the dead
 * letters. Gathering this finds contradictions; promises P1 and P3 are named in the errors.
 */
import { must } from "../../../src/base/assert.ts";
import type { TaskState } from "../../../src/protocol/results/queue-results.ts";
import type { DeliveredTask, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { SimulationError } from "../../node-state.ts";
import type { Evidence } from "./evidence.ts";
import type { Between, LogOrders } from "./log-order.ts";
import type { LogTimes } from "./log-times.ts";
import type { QueuePlan } from "../workloads/queue-shape.ts";
import { stampOf } from "../workloads/stamped-value.ts";
import { outcomeOf, stepsOf, textOfCall, told } from "../workloads/state-call.ts";
import type { StateCall } from "../workloads/state-call.ts";

export interface Push {
  readonly stamp: number;
  readonly call: StateCall;
  readonly request: RequestOf<"queue.push">;
  /** The response reported a known dedup id, so the push added nothing. */
  readonly duplicate: boolean;
}

export interface Delivery extends DeliveredTask {
  /** Log time at which it was handed out. */
  readonly atMs: number;
  /** The length of the lease that the pop asked for, or the queue's. */
  readonly askedMs: number;
  readonly call: StateCall;
  readonly by: number;
}

/** One attempt to end or extend a lease. */
export interface Settling {
  readonly verb: "queue.ack" | "queue.nack" | "queue.extend" | "queue.check";
  readonly lease: number;
  readonly call: StateCall;
  readonly index: number;
  readonly verdict: "done" | "lost" | "unknown";
  readonly delayMs: number;
  readonly uncounted: boolean;
  /** For an extension: the requested duration, and the new end time if it was reported. */
  readonly leaseMs: number;
  readonly endsAtMs: number;
}

/** A task as stored in its queue at the end of the run. */
export interface FinalTask {
  readonly queue: string;
  readonly task: number;
  readonly state: TaskState;
  readonly deliveries: number;
  readonly payload: Uint8Array;
}

export interface Task {
  readonly queue: QueuePlan;
  readonly number: number;
  readonly push: Push;
  /** In its own queue, and not among the dead letters. */
  readonly atHome: boolean;
  /** Sorted by lease. */
  readonly deliveries: Delivery[];
  readonly settlings: Settling[];
  pushedAtMs: number | undefined;
  final: FinalTask | undefined;
}

/** The workload's knowledge besides the calls. */
export interface QueueWorld {
  readonly queues: ReadonlyMap<string, QueuePlan>;
  readonly times: LogTimes;
  readonly orders: LogOrders;
  readonly evidence: Evidence;
  /** When the call's connection ended, for any reason; Infinity if it is still open. */
  ownerEnded(call: StateCall): number;
  /**
   * Whether the connection's node stopped gracefully, in which case a delivery may not be counted.
   */
  ownerStopped(call: StateCall): boolean;
}

export class QueueFacts {
  readonly world: QueueWorld;
  readonly calls: readonly StateCall[];
  readonly pushes = new Map<number, Push>();
  /** Pops of each queue. */
  readonly pops = new Map<string, StateCall[]>();
  readonly #tasks = new Map<string, Task>();
  /** Stamp and queue → its task. */
  readonly #byStamp = new Map<string, Task>();
  /** Queues that may have been purged, and queues whose dead tasks may have been revived. */
  readonly purged = new Set<string>();
  readonly revived = new Set<string>();
  readonly #unknownPops = new Map<string, readonly StateCall[]>();

  /** Throws SimulationError on an impossible history. */
  constructor(calls: readonly StateCall[], final: readonly FinalTask[], world: QueueWorld) {
    this.calls = calls;
    this.world = world;
    for (const { call, index, step } of stepsOf(calls)) {
      if (step.verb === "queue.push") this.#learnPush(call, index, step.request);
      if (step.verb === "queue.purge") this.purged.add(step.request.queue);
      if (step.verb === "queue.revive") this.revived.add(step.request.queue);
      if (step.verb !== "queue.pop") continue;
      this.pops.getOrInsert(step.request.queue, []).push(call);
    }
    for (const { call, index, step } of stepsOf(calls)) {
      if (step.verb === "queue.push") this.#learnTask(call, index, step.request);
      if (step.verb === "queue.pop") this.#learnDeliveries(call, index, step.request);
    }
    for (const one of final) this.#learnFinal(one);
    for (const { call, index, step } of stepsOf(calls)) {
      if (
        step.verb === "queue.ack" ||
        step.verb === "queue.nack" ||
        step.verb === "queue.extend" ||
        step.verb === "queue.check"
      )
        this.#learnSettlings(call, index, step);
    }
    for (const { deliveries } of this.#tasks.values()) deliveries.sort((a, b) => a.lease - b.lease);
  }

  get tasks(): IterableIterator<Task> {
    return this.#tasks.values();
  }

  /** Finds a task among those that appeared in any response. */
  task(queue: string, number: number): Task | undefined {
    return this.#tasks.get(`${queue} ${number}`);
  }

  /** The task that a push created in its own queue, or the dead letter that it became. */
  taskOf(stamp: number, queue: string): Task | undefined {
    return this.#byStamp.get(`${stamp} ${queue}`);
  }

  /** Exclusive bounds on the number of a call's operation. */
  numbers(call: StateCall): Between {
    return this.world.orders.numbers(call);
  }

  /** A queue's pops with unknown results, requested before a moment, in request order. */
  ghosts(queue: string, before: number): readonly StateCall[] {
    let known = this.#unknownPops.get(queue);
    if (known === undefined) {
      known = (this.pops.get(queue) ?? [])
        .filter((call) => told(call).kind === "unknown")
        .sort((a, b) => a.invoked - b.invoked);
      this.#unknownPops.set(queue, known);
    }
    const end = known.findIndex(({ invoked }) => invoked >= before);
    return end < 0 ? known : known.slice(0, end);
  }

  #learnPush(call: StateCall, index: number, request: RequestOf<"queue.push">): void {
    const stamp = must(stampOf(Buffer.from(request.payload)), "a payload has a stamp");
    const outcome = outcomeOf(call, index);
    const duplicate = outcome?.kind === "pushed" && outcome.duplicate;
    this.pushes.set(stamp, { stamp, call, request, duplicate });
  }

  #learnTask(call: StateCall, index: number, request: RequestOf<"queue.push">): void {
    const outcome = outcomeOf(call, index);
    if (outcome?.kind !== "pushed" || outcome.duplicate) return;
    const stamp = must(stampOf(Buffer.from(request.payload)));
    this.#task({
      stamp,
      queue: request.queue,
      number: outcome.task,
      seen: () => "it was acknowledged",
    });
  }

  #learnDeliveries(call: StateCall, index: number, request: RequestOf<"queue.pop">): void {
    const outcome = outcomeOf(call, index);
    const what = told(call);
    if (outcome?.kind !== "tasks" || what.kind !== "done") return;
    const { by } = what;
    const askedMs = request.leaseMs ?? must(this.world.queues.get(request.queue)).leaseMs;
    for (const delivered of outcome.tasks) {
      const stamp = stampOf(Buffer.from(delivered.payload));
      const task = this.#task({
        stamp,
        queue: request.queue,
        number: delivered.task,
        seen: () => `it was handed out: ${textOfCall(call)}`,
      });
      const atMs = delivered.leaseEndsAtMs - (delivered.leaseMs ?? askedMs);
      task.deliveries.push({ ...delivered, atMs, askedMs, call, by });
      checkUnchanged(task, delivered);
      task.pushedAtMs = delivered.pushedAtMs;
      this.#checkTime(call, delivered.lease, atMs);
    }
  }

  #checkTime(call: StateCall, number: number, atMs: number): void {
    const { times } = this.world;
    const from = times.earliest(call.partition, number);
    const to = times.latest(call.partition, number);
    if (atMs >= from && atMs <= to) return;
    throw new SimulationError(
      `log time: operation ${number} was applied between ${from} and ${to}; by its answer it was ${atMs}: ${textOfCall(call)}`,
    );
  }

  #learnFinal(final: FinalTask): void {
    const task = this.#task({
      stamp: stampOf(Buffer.from(final.payload)),
      queue: final.queue,
      number: final.task,
      seen: () => "it is there at the end",
    });
    task.final = final;
  }

  #learnSettlings(
    call: StateCall,
    index: number,
    {
      verb,
      request,
    }: {
      readonly verb: Settling["verb"];
      readonly request: RequestOf<"queue.nack"> & { readonly leaseMs?: number };
    },
  ): void {
    const what = told(call);
    if (what.kind === "nothing") return;
    const outcome = outcomeOf(call, index);
    const queue = must(this.world.queues.get(request.queue));
    for (const { task, lease } of request.leases) {
      const verdict =
        outcome === undefined
          ? "unknown"
          : outcome.kind === "settled" && !outcome.lost.includes(task)
            ? "done"
            : "lost";
      this.#tasks.get(`${request.queue} ${task}`)?.settlings.push({
        verb,
        lease,
        call,
        index,
        verdict,
        delayMs: request.delayMs ?? 0,
        uncounted: request.uncounted === true,
        leaseMs: request.leaseMs ?? queue.leaseMs,
        endsAtMs: outcome?.kind === "settled" ? outcome.leaseEndsAtMs : 0,
      });
    }
  }

  /** Finds or creates the task, and records that its push took effect. */
  #task(found: {
    readonly stamp: number | undefined;
    readonly queue: string;
    readonly number: number;
    readonly seen: () => string;
  }): Task {
    const { stamp, queue, number, seen } = found;
    const push = stamp === undefined ? undefined : this.pushes.get(stamp);
    const name = `task ${number} of ${queue} (#${stamp ?? "?"})`;
    if (push === undefined)
      throw new SimulationError(`P1: phantom: ${name}, which nobody has pushed: ${seen()}`);
    const home = push.request.queue;
    if (queue !== home && queue !== this.world.queues.get(home)?.deadLetter)
      throw new SimulationError(
        `P1: ${name} was pushed to another queue: ${textOfCall(push.call)}; ${seen()}`,
      );
    if (push.duplicate)
      throw new SimulationError(
        `P3: ${name} is there though its push was a duplicate: ${textOfCall(push.call)}; ${seen()}`,
      );
    this.world.evidence.happened(push.call, "P1: phantom", () => `${name} is there: ${seen()}`);
    const other = this.#byStamp.get(`${stamp} ${queue}`);
    if (other !== undefined && other.number !== number)
      throw new SimulationError(
        `P3: double effect: ${name} is task ${other.number} too: ${textOfCall(push.call)}; ${seen()}`,
      );
    const known = this.#tasks.get(`${queue} ${number}`);
    if (known !== undefined && known.push !== push)
      throw new SimulationError(
        `P3: ${name} is also what was pushed by ${textOfCall(known.push.call)}; ${seen()}`,
      );
    if (known !== undefined) return known;
    const task: Task = {
      queue: must(this.world.queues.get(queue), `queue ${queue} is one of the run`),
      number,
      push,
      atHome: queue === home,
      deliveries: [],
      settlings: [],
      pushedAtMs: undefined,
      final: undefined,
    };
    this.#tasks.set(`${queue} ${number}`, task);
    this.#byStamp.set(`${stamp} ${queue}`, task);
    return task;
  }
}

/** A task's contents are the same in every delivery. */
function checkUnchanged(task: Task, delivered: DeliveredTask): void {
  const { push, queue, pushedAtMs } = task;
  const wanted = BigInt(push.request.priority ?? 0);
  const found = BigInt(delivered.priority);
  const fits = found === wanted || (!task.atHome && found === 0n);
  if (fits && (pushedAtMs === undefined || pushedAtMs === delivered.pushedAtMs)) return;
  throw new SimulationError(
    `P7: task ${task.number} of ${queue.name} was pushed with priority ${wanted} at ${pushedAtMs ?? "?"}; it was handed out with ${found} and ${delivered.pushedAtMs}`,
  );
}
