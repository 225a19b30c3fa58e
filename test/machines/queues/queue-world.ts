/** A test harness for the queue machine, with client requests, a clock and restarts. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { runAtOnce } from "../../../src/base/time/steps.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { type Operation } from "../../../src/machines/operation.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import { type Owner, detached } from "../../../src/machines/owner.ts";
import {
  type QueueVerb,
  popOperation,
  queueOperation,
} from "../../../src/machines/queues/queue-operation.ts";
import type { MachineStack } from "../../../src/machines/stack.ts";
import type {
  DeliveredTask,
  Int64,
  Lease,
  RequestOf,
} from "../../../src/protocol/verbs/requests.ts";
import type { Slab } from "../../../src/state/slab.ts";
import { CheckedSlab } from "../../state/checked-slab.ts";
import { RestlessClock } from "../../state/restless-clock.ts";
import { type SortedFileRow, writeSortedFile } from "../../state/table-world.ts";
import { BaseReplica, type Group, disconnected, due, restarted, write } from "../base-replica.ts";

export const start = 1_700_000_000_000;

/** Priorities at the boundaries of 32, 53 and 64 bits, in ascending order. */
export const edges: readonly Int64[] = [
  -(2n ** 63n),
  -(2n ** 63n) + 1n,
  -(2n ** 53n) - 1n,
  -(2n ** 53n),
  -Number.MAX_SAFE_INTEGER,
  -(2 ** 32) - 1,
  -(2 ** 32),
  -1,
  0,
  1,
  2 ** 31,
  2 ** 32 - 1,
  2 ** 32,
  Number.MAX_SAFE_INTEGER,
  2n ** 53n,
  2n ** 53n + 1n,
  2n ** 63n - 2n,
  2n ** 63n - 1n,
];

/** A request or an internal operation to apply to a partition. */
export type Step =
  | AnyQueueRequest
  | { readonly verb: "group"; readonly requests: readonly AnyQueueRequest[] }
  | { readonly verb: "due" }
  | { readonly verb: "upgrade" }
  | { readonly verb: "disconnected"; readonly owner: Owner }
  | { readonly verb: "restarted"; readonly node: number; readonly run: number };

export type AnyQueueRequest = {
  [V in QueueVerb]: {
    readonly verb: V;
    readonly request: RequestOf<V>;
    readonly owner?: Owner;
    /** For the pop of a subscription. */
    readonly worker?: WorkerDemand;
  };
}[QueueVerb];

interface WorkerDemand {
  /** Any further tasks are prefetched. */
  readonly startable: number;
  /** Set for a default worker, which prefetches up to this size. */
  readonly cautiousBytes: number | undefined;
  readonly isolates: boolean;
  readonly confirms?: boolean;
  readonly outlastsOwner: boolean;
}

export function ask<V extends QueueVerb>(verb: V, request: RequestOf<V>): AnyQueueRequest {
  return { verb, request } as unknown as AnyQueueRequest;
}

export class QueueReplica extends BaseReplica {
  get queues(): MachineStack["queues"] {
    return this.stack.queues;
  }

  apply(timestamp: number, steps: readonly Step[]): Outcome[] {
    for (const step of steps) write(this.writer, operationOf(step));
    return this.commit(timestamp);
  }

  /** Takes a checkpoint and returns its rows. It counts as durable. */
  async checkpoint(meanwhile: () => void = () => {}): Promise<SortedFileRow[]> {
    const clock = new RestlessClock(1);
    const frozen = this.state.freeze();
    meanwhile();
    const run = await writeSortedFile(frozen, clock);
    meanwhile();
    await this.state.thaw(frozen, true, clock);
    return run;
  }

  /** Loads the runs of checkpoints, oldest first. */
  load(runs: readonly (readonly SortedFileRow[])[]): void {
    for (const { table, key, body } of runs.flat()) {
      const source = Buffer.concat([key, body ?? Buffer.alloc(0)]);
      const at = key.length;
      this.state.load(table, source, 0, at, at, source.length - at, body === undefined);
    }
    runAtOnce(this.stack.loaded());
  }
}

function operationOf(step: Step): Operation | Group {
  if (step.verb === "due") return due;
  if (step.verb === "upgrade") return levelOperation(maxLevel);
  if (step.verb === "disconnected") return disconnected(step.owner);
  if (step.verb === "restarted") return restarted(step.node, step.run);
  return step.verb === "group" ? { group: step.requests.map(encoded) } : encoded(step);
}

function encoded({ verb, request, owner = detached, worker }: AnyQueueRequest): Operation {
  if (verb !== "queue.pop" || worker === undefined) return queueOperation(verb, request, owner);
  const { startable, cautiousBytes, ...flags } = worker;
  return popOperation({ ...request, ...flags }, owner, startable, cautiousBytes);
}

/** A replica with its own clock, for step-by-step scenarios. */
export class QueueWorld {
  replica: QueueReplica;
  now = start;
  #restarts = 0;

  constructor(slab: Slab = new CheckedSlab()) {
    this.replica = new QueueReplica(1, slab);
  }

  get queues(): MachineStack["queues"] {
    return this.replica.queues;
  }

  /** Advances time without handling deadlines. */
  pass(ms: number): void {
    this.now += ms;
  }

  step(step: Step): Outcome {
    return must(this.replica.apply(this.now, [step])[0]);
  }

  do<V extends QueueVerb>(verb: V, request: RequestOf<V>, owner: Owner = detached): Outcome {
    return this.step({ ...ask(verb, request), owner });
  }

  group(...requests: AnyQueueRequest[]): Outcome {
    return this.step({ verb: "group", requests });
  }

  /** Applies `due` until all passed deadlines are handled, as a leader does. */
  due(): void {
    for (let turns = 0; this.replica.stack.nextDue() <= this.now; turns++) {
      assert.ok(turns < 10_000, "the deadlines are never all handled");
      this.step({ verb: "due" });
    }
  }

  /** Advances time and handles the deadlines that pass. */
  advance(ms: number): void {
    this.pass(ms);
    this.due();
  }

  peek(queue: string, options: Omit<RequestOf<"queue.peek">, "queue"> = {}) {
    return this.queues.read("queue.peek", { queue, ...options }).tasks;
  }

  stats(queue: string) {
    return this.queues.read("queue.stats", { queue });
  }

  create(request: RequestOf<"queue.create">): void {
    assert.deepEqual(this.do("queue.create", request), { kind: "queue", changed: true });
  }

  /** Pushes a task and returns its number. */
  push(request: Omit<RequestOf<"queue.push">, "payload"> & { readonly payload?: string }): number {
    const payload = Buffer.from(request.payload ?? "");
    const outcome = this.do("queue.push", { ...request, payload });
    if (outcome.kind !== "pushed") assert.fail(`${textOf(outcome)} to ${request.queue}`);
    return outcome.task;
  }

  pop(queue: string, count = 1, owner: Owner = detached, leaseMs?: number) {
    const request = leaseMs === undefined ? { queue, count } : { queue, count, leaseMs };
    const outcome = this.do("queue.pop", request, owner);
    if (outcome.kind !== "tasks") assert.fail(textOf(outcome));
    return outcome.tasks;
  }

  /** Pops a task; fails if the queue has none. */
  popOne(queue: string, owner: Owner = detached): DeliveredTask {
    return must(this.pop(queue, 1, owner)[0], `no task is waiting in ${queue}`);
  }

  /** Pops and acknowledges tasks one at a time. Returns their payloads in delivery order. */
  drain(queue: string): string[] {
    const texts: string[] = [];
    for (;;) {
      const [task] = this.pop(queue);
      if (task === undefined) return texts;
      texts.push(Buffer.from(task.payload).toString());
      this.ack(queue, task);
    }
  }

  ack(queue: string, ...leases: readonly Lease[]): void {
    const outcome = this.do("queue.ack", { queue, leases });
    assert.deepEqual(outcome, settled(leases.length));
  }

  /** Without options, the task returns at once. */
  nack(
    queue: string,
    lease: Lease,
    options: { delayMs?: number; uncounted?: boolean } = { delayMs: 0 },
  ): void {
    const outcome = this.do("queue.nack", { queue, leases: [lease], ...options });
    assert.deepEqual(outcome, settled(1));
  }

  counts(queue: string): readonly [waiting: number, delayed: number, leased: number, dead: number] {
    const { waiting, delayed, leased, dead } = this.queues.read("queue.count", { queue });
    return [waiting, delayed, leased, dead];
  }

  /** Simulates a restart from a checkpoint. */
  restart(): void {
    this.replica = new QueueReplica(1_000 + ++this.#restarts).restore(this.replica);
  }
}

/** Creates a world with one queue, named `jobs` by default. */
export function newWorld(settings: Partial<RequestOf<"queue.create">> = {}): QueueWorld {
  const world = new QueueWorld();
  world.create({ queue: "jobs", ...settings });
  return world;
}

export const changed = (yes: boolean): Outcome => ({ kind: "queue", changed: yes });
export const counted = (count: number): Outcome => ({ kind: "count", count });

export function settled(count: number, lost: readonly number[] = [], leaseEndsAtMs = 0): Outcome {
  return { kind: "settled", settled: count, lost, leaseEndsAtMs };
}

/** Pops a task and nacks it. */
export function fail(world: QueueWorld, queue = "jobs"): void {
  world.nack(queue, world.popOne(queue));
}

/** Returns the error code, or the outcome's kind if it is not an error. */
export function codeOf(outcome: Outcome): string {
  if (outcome.kind === "aborted") return `aborted ${outcome.index} ${outcome.code}`;
  return outcome.kind === "error" ? outcome.code : outcome.kind;
}

/** Returns a snapshot of the digest and of everything readable about the queues. */
export function pictureOf(replica: QueueReplica): unknown {
  const { queues } = replica;
  const { queues: listed } = queues.read("queue.list", { count: 1_000 });
  return {
    digest: replica.state.digest,
    totals: queues.totals,
    nextDue: replica.stack.nextDue(),
    queues: listed.map((stats) => ({
      stats,
      ready: queues.readyCount(stats.queue),
      tasks: (["waiting", "delayed", "leased", "dead"] as const).map(
        (state) => queues.read("queue.peek", { queue: stats.queue, state, count: 1_000 }).tasks,
      ),
    })),
  };
}

/** Serializes snapshots and outcomes for comparison, including bigints and bytes. */
export function textOf(value: unknown): string {
  return JSON.stringify(value, (_key, each: unknown) => {
    if (typeof each === "bigint") return `${each}n`;
    if (each instanceof Uint8Array) return Buffer.from(each).toString("latin1");
    return each;
  });
}
