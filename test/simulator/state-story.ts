/**
 * Scripted histories of queues and sessions on one partition. Log time advances 100 ms with each
 * operation number, so operation 7 was applied at 700 ms.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulationError } from "../../simulator/node-state.ts";
import { LogTimes } from "../../simulator/cluster/checkers/log-times.ts";
import type { FinalTask } from "../../simulator/cluster/checkers/queue-facts.ts";
import type { QueuePlan } from "../../simulator/cluster/workloads/queue-shape.ts";
import type { FinalSession } from "../../simulator/cluster/checkers/session-facts.ts";
import { stampedValue } from "../../simulator/cluster/workloads/stamped-value.ts";
import { checkStates } from "../../simulator/cluster/checkers/state-checks.ts";
import type { StateCall } from "../../simulator/cluster/workloads/state-call.ts";
import { errorOutcome } from "../../src/machines/outcome.ts";
import type { Outcome, SessionStatus } from "../../src/machines/outcome.ts";
import type { KindSettings } from "../../src/machines/sessions/kinds.ts";
import type { SessionState } from "../../src/protocol/results/session-results.ts";
import type { TaskState } from "../../src/protocol/results/queue-results.ts";
import type {
  AnyRequest,
  DeliveredTask,
  Lease,
  RequestOf,
} from "../../src/protocol/verbs/requests.ts";

export const numberMs = 100;
/** All queues lease tasks for 1,000 ms unless the pop overrides it. */
export const q = "{t}q";
export const mortal = "{t}mortal";
export const letters = "{t}mortal.dead";
export const small = "{t}small";
/** A queue whose tasks are dead after one delivery, and stay in it. */
export const buried = "{t}buried";
export const marker = "{t}00000000-0000-4000-8000-000000000001";

export const payload = (stamp: number): Buffer => stampedValue(stamp, 6);

// Steps.

export const push = (
  queue: string,
  stamp: number,
  more: Partial<RequestOf<"queue.push">> = {},
): AnyRequest => ({ verb: "queue.push", request: { queue, payload: payload(stamp), ...more } });
export const pop = (queue: string, more: Partial<RequestOf<"queue.pop">> = {}): AnyRequest => ({
  verb: "queue.pop",
  request: { queue, ...more },
});
export const ack = (queue: string, ...leases: Lease[]): AnyRequest => ({
  verb: "queue.ack",
  request: { queue, leases },
});
export const nack = (
  queue: string,
  lease: Lease,
  more: Partial<RequestOf<"queue.nack">> = {},
): AnyRequest => ({ verb: "queue.nack", request: { queue, leases: [lease], ...more } });
export const extend = (queue: string, lease: Lease): AnyRequest => ({
  verb: "queue.extend",
  request: { queue, leases: [lease] },
});
export const setMarker = (stamp: number): AnyRequest => ({
  verb: "record.set",
  request: { key: marker, value: payload(stamp) },
});
export const of = (task: number, lease: number): Lease => ({ task, lease });

// Outcomes.

export const pushed = (task: number): Outcome => ({ kind: "pushed", task, duplicate: false });
export const duplicate = (task: number): Outcome => ({ kind: "pushed", task, duplicate: true });
export const settled = (count = 1, leaseEndsAtMs = 0): Outcome => ({
  kind: "settled",
  settled: count,
  lost: [],
  leaseEndsAtMs,
});
export const refused = errorOutcome;
export const nothing: Outcome = { kind: "tasks", tasks: [] };

/** The outcome of the pop numbered `lease`. Each task needs at least its number and stamp. */
export function tasks(
  lease: number,
  ...each: (Partial<DeliveredTask> & { readonly task: number; readonly stamp: number })[]
): Outcome {
  return {
    kind: "tasks",
    tasks: each.map(({ stamp, ...more }) => ({
      lease,
      priority: 0,
      deliveries: 1,
      pushedAtMs: more.task * numberMs,
      leaseEndsAtMs: lease * numberMs + 1_000,
      payload: payload(stamp),
      ...more,
    })),
  };
}

export function session(
  status: SessionStatus,
  number: number,
  epoch: number,
  more: { readonly dueAtMs?: number; readonly recordsCount?: number } = {},
): Outcome {
  return {
    kind: "session",
    status,
    session: id(number),
    epoch,
    dueAtMs: more.dueAtMs ?? 0,
    recordsCount: more.recordsCount ?? 1,
    bytes: 6,
  };
}

export const id = (number: number): string => `{t}${number.toString(16).padStart(16, "0")}`;

/** The outcome of a take: for each session its number, repeats and the stamps of its records. */
export function given(
  epoch: number,
  ...each: (readonly [number: number, repeats: number, ...records: number[]])[]
): Outcome {
  return {
    kind: "sessions",
    sessions: each.map(([number, repeats, ...records]) => ({
      session: id(number),
      epoch,
      kind: "kind",
      repeats,
      createdAtMs: 0,
      records: records.map(payload),
    })),
  };
}

const queues: readonly QueuePlan[] = [
  plan(q, { implementation: "priority", priorities: [0, 1, 2] }),
  plan(mortal, { maxDeliveries: 2, deadLetter: letters }),
  plan(letters, { implementation: "priority", priorities: [] }),
  plan(buried, { maxDeliveries: 1 }),
  plan(small, { maxSize: 2, dedupMs: 1_000 }),
];

function plan(name: string, more: Partial<QueuePlan>): QueuePlan {
  return {
    name,
    partition: 0,
    implementation: "fifo",
    order: "lowest",
    leaseMs: 1_000,
    maxDeliveries: 0,
    byDeath: false,
    priorities: [0],
    ...more,
  };
}

/** Sessions of this kind hang after 1,000 ms, wait 500 ms when stored, and allow two repeats. */
export const kind: KindSettings = {
  name: "kind",
  number: 1,
  delayMs: 500,
  spreadMs: 0,
  maxRepeats: 2,
  maxBytes: 60,
  silenceMs: 1_000,
};

export class StateStory {
  readonly calls: StateCall[] = [];
  readonly #tasks: FinalTask[] = [];
  readonly #sessions: FinalSession[] = [];
  readonly #markers = new Map<string, { version: number; value: Buffer }>();
  #moment = 0;
  /** The moment at which all clients disconnect. */
  #left = Infinity;

  /** Adds a call that completes before the next one starts. */
  did(step: AnyRequest, outcome: Outcome, more: Partial<StateCall> = {}): this {
    return this.#add([step], outcome, more);
  }

  /** An atomic group. */
  group(steps: readonly AnyRequest[], outcomes: readonly Outcome[]): this {
    return this.#add(steps, { kind: "group", outcomes }, { group: true });
  }

  /** Adds a call whose outcome is unknown. */
  lost(step: AnyRequest): this {
    return this.#add([step], undefined, { fate: "unknown" });
  }

  lostGroup(...steps: readonly AnyRequest[]): this {
    return this.#add(steps, undefined, { fate: "unknown", group: true });
  }

  aborted(index: number, ...steps: readonly AnyRequest[]): this {
    const outcome: Outcome = { kind: "aborted", index, code: "LEASELOST", text: "" };
    return this.#add(steps, outcome, { group: true });
  }

  /** Adds a call that starts before the previous one gets its response. */
  meanwhile(step: AnyRequest, outcome: Outcome): this {
    const before = this.calls.at(-1);
    this.#add([step], outcome, { invoked: (before?.invoked ?? 0) + 0.5 });
    return this;
  }

  leaves(): this {
    this.#left = ++this.#moment;
    return this;
  }

  leftTask(queue: string, task: number, stamp: number, state: TaskState, deliveries = 0): this {
    this.#tasks.push({ queue, task, state, deliveries, payload: payload(stamp) });
    return this;
  }

  leftSession(number: number, state: SessionState, repeats: number, ...records: number[]): this {
    const found = { session: id(number), kind: "kind", state, repeats };
    this.#sessions.push({ ...found, records: records.map(payload) });
    return this;
  }

  leftMarker(version: number, stamp: number): this {
    this.#markers.set(marker, { version, value: payload(stamp) });
    return this;
  }

  /** @throws SimulationError if the history violates a guarantee. */
  check(): void {
    const times = new LogTimes();
    for (let number = 1; number <= 200; number++) times.note(0, number, number * numberMs);
    checkStates({
      calls: this.calls,
      queues: new Map(queues.map((one) => [one.name, one])),
      kinds: new Map([["kind", kind]]),
      times,
      final: {
        tasks: this.#tasks,
        sessions: this.#sessions,
        markers: this.#markers,
        endMs: [200 * numberMs],
      },
      partitionOf: () => 0,
      ownerStopped: () => false,
      ownerEnded: ({ invoked }) => (invoked < this.#left ? this.#left : Infinity),
    });
  }

  #add(steps: readonly AnyRequest[], outcome: Outcome | undefined, more: Partial<StateCall>): this {
    const invoked = ++this.#moment;
    const moment = ++this.#moment;
    this.calls.push({
      client: 1,
      partition: 0,
      requestId: undefined,
      steps,
      group: false,
      detached: false,
      lives: [1],
      invoked,
      fate: "answered",
      answers: outcome === undefined ? [] : [{ outcome, moment }],
      ...more,
    });
    return this;
  }
}

/** Adds a test that the story passes. The test runs later, so the caller can add the steps. */
export function accepts(title: string, story = new StateStory()) {
  test(`the checker accepts ${title}`, () => story.check());
  return story;
}

/** Like {@link accepts}, but the check must name the fault. */
export const finds = (title: string, fault: RegExp, story = new StateStory()) =>
  testFault(title, fault, story);

export function testFault<S extends { check(): unknown }>(title: string, fault: RegExp, story: S) {
  const isFault = (error: unknown) => error instanceof SimulationError && fault.test(error.message);
  test(`the checker detects ${title}`, () => assert.throws(() => story.check(), isFault));
  return story;
}

/** Two pushes, stamps 1 and 2, tasks 1 and 2. */
export const two = (queue: string): StateStory =>
  new StateStory().did(push(queue, 1), pushed(1)).did(push(queue, 2), pushed(2));

/** Two tasks in `q`; the first is held under lease 3. */
export const firstLeased = (): StateStory => two(q).did(pop(q), tasks(3, { task: 1, stamp: 1 }));
