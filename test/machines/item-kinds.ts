/** Every kind of item that a node stores, and how to add and remove one. */
import { randomUUID } from "node:crypto";
import { must } from "../../src/base/assert.ts";
import { maxLevel } from "../../src/base/feature-level.ts";
import type { Documents } from "../../src/documents/documents.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import { parseSessionId, sessionIdText } from "../../src/machines/sessions/session-id.ts";
import { thresholdOperation } from "../../src/machines/threshold.ts";
import { checkedRuns, emitOperation } from "../../src/machines/workflows/output-operation.ts";
import type { RequestOf } from "../../src/protocol/verbs/requests.ts";
import { stackOf } from "../../src/protocol/stack.ts";
import { Slab } from "../../src/state/slab.ts";
import { start } from "./sessions/session-replica.ts";
import { RunReplica, named } from "./workflows/run-replica.ts";

export interface ItemKind {
  /** Default: 10,000. */
  readonly count?: number;
  /** The documented limit for one item. */
  readonly maxBytes?: number;
  /** The settings of the queue `{q}`. */
  readonly settings?: Partial<RequestOf<"queue.create">>;
  /** Returns the number that `remove` needs, if it needs one. */
  readonly add: (replica: RunReplica, index: number) => unknown;
  readonly remove?: (replica: RunReplica, index: number, id: number) => unknown;
}

const queue = "{q}";
const payload = Buffer.from("a value on disk");
const hourMs = 3_600_000;
const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
const range = { implementation: "range", priorityMin: 0, priorityMax: 65_535 } as const;

/** A replica that holds nothing but its state: it forgets its log, and reads any value as equal. */
export function replicaFor({ settings }: ItemKind): RunReplica {
  const replica = new RunReplica(1, new Slab());
  const { values } = replica;
  values.count = () => {};
  values.cached = ({ length }) => Buffer.alloc(length);
  values.entries.set = () => values.entries;
  replica.moment.timestamp = start;
  replica.apply(levelOperation(maxLevel));
  replica.apply(thresholdOperation(payload.length));
  replica.call("workflow.define", { workflow: "w" });
  replica.call("session.createkind", { kind: "job" });
  replica.call("queue.create", { queue, implementation: "priority", ...settings });
  return replica;
}

/** Maps the numbers below 65,536 onto each other, in no order. */
const scattered = (index: number): number => (index * 40_503) % 65_536;

type PushOptions = Partial<RequestOf<"queue.push">>;

function push(replica: RunReplica, options?: PushOptions): number {
  return replica.call("queue.push", { queue, payload, ...options }).task;
}

function pop(replica: RunReplica) {
  const { task, lease } = must(replica.call("queue.pop", { queue }).tasks[0]);
  return { queue, leases: [{ task, lease }] };
}

function tasks(
  options: (index: number) => PushOptions = () => ({}),
  then?: (replica: RunReplica, task: number) => unknown,
): ItemKind {
  return {
    add(replica, index) {
      const task = push(replica, options(index));
      then?.(replica, task);
      return task;
    },
    remove: (replica, _, task) => replica.call("queue.cancel", { queue, task }),
  };
}

const keyed = (index: number) => ({ key: `order-${index}` });
const ack = (replica: RunReplica) => replica.call("queue.ack", pop(replica));
const kill = (replica: RunReplica) => replica.call("queue.nack", { ...pop(replica), dead: true });

const realStack = must(stackOf(new Error("REASON")));

/** The reason and the stack that a worker reports. */
function failureOf(id: number | string) {
  const reason = `POST /v1/orders/${id}/mail failed with status 503`;
  return { reason, stack: realStack.replace("REASON", reason) };
}

/** Each task fails `count` times, and is then dead or delayed. */
function failed(
  count: 1 | 10,
  state: "dead" | "delayed",
  idOf: (task: number) => number | string,
): ItemKind {
  const kind = tasks(undefined, (replica, task) => {
    const last =
      state === "dead" ? { dead: true } : { delayMs: 1_000 * hourMs + 1_000 * scattered(task) };
    for (let left = count; left > 0; left--) {
      replica.moment.timestamp += 20_000;
      replica.call("queue.nack", {
        ...pop(replica),
        ...failureOf(idOf(task)),
        ...(left === 1 ? last : { delayMs: 0 }),
      });
    }
  });
  return { ...kind, settings: { maxDeliveries: 0 }, maxBytes: count === 1 ? 300 : 500 };
}

const anyUuid = (): string => randomUUID();

function queues(settings: ItemKind["settings"], task?: PushOptions): ItemKind {
  return {
    count: 2_000,
    add(replica, index) {
      replica.call("queue.create", { queue: `queue-${index}`, ...settings });
      if (task !== undefined) push(replica, { queue: `queue-${index}`, ...task });
    },
    remove(replica, index) {
      replica.call("queue.delete", { queue: `queue-${index}` });
      replica.pass(0);
    },
  };
}

function sessions(add: (replica: RunReplica, index: number) => { session: string }): ItemKind {
  return {
    add: (replica, index) => parseSessionId(add(replica, index).session).number,
    remove: (replica, _, session) =>
      replica.call("session.remove", { session: sessionIdText(session, "t") }),
  };
}

function records(options: (index: number) => { expiryMs?: number }): ItemKind {
  return {
    add: (replica, index) =>
      replica.call("record.set", { key: `key-${index}`, value: payload, ...options(index) }),
    remove: (replica, index) => replica.call("record.delete", { key: `key-${index}` }),
  };
}

function requestIds(idOf: (index: number) => string): ItemKind {
  return {
    add: (replica, index) => replica.call("record.set", { key: "k", value: payload }, idOf(index)),
  };
}

function pushForRun(replica: RunReplica, index: number): void {
  const address = { session: "{a}0000000000000001", restarts: 0, call: `call-${index}` };
  replica.call("workflow.pushtask", { queue, payload, ...address });
}

export const itemKinds: Readonly<Record<string, ItemKind>> = {
  "tasks of a long queue": tasks(),
  "traced tasks": tasks(() => ({ traceparent })),
  "expiring tasks": tasks((index) => ({ expiryMs: hourMs + scattered(index) })),
  "delayed tasks": tasks((index) => ({ delayMs: hourMs + scattered(index) })),
  "leased tasks": tasks(undefined, pop),
  "tasks with their own priority": tasks((index) => ({ priority: start + index })),
  "tasks that share a priority with few": tasks((index) => ({ priority: index % 500 })),
  "tasks in a wide range": { ...tasks((at) => ({ priority: scattered(at) })), settings: range },
  "tasks with their own group": tasks((index) => ({ group: `customer-${index}` })),
  "tasks in groups with long names": tasks((index) => ({
    group: `я${index >> 1}`.padEnd(100, "-"),
  })),
  "tasks with a key": tasks(keyed),
  "tasks with a dedup id": tasks((index) => ({ dedup: `order-${index}` })),
  "dead letters with a key": { ...tasks(keyed, kill), settings: { deadLetter: "{q}.dead" } },
  "tasks that failed once": failed(1, "delayed", Number),
  "tasks that failed once, with a UUID": failed(1, "delayed", anyUuid),
  "dead tasks after one failure": failed(1, "dead", anyUuid),
  "dead letters after one failure": {
    ...failed(1, "dead", anyUuid),
    settings: { deadLetter: "{q}.dead" },
  },
  "dead tasks after ten failures": { ...failed(10, "dead", Number), count: 2_000 },
  "dead tasks after ten failures, with UUIDs": failed(10, "dead", anyUuid),
  "events of cancelled tasks": {
    add: (replica, index) =>
      replica.call("queue.cancel", { queue, task: push(replica, keyed(index)) }),
    settings: { keepMs: hourMs },
  },
  "done tasks and their events": {
    count: 5_000,
    add: tasks(keyed, ack).add,
    settings: { keepMs: hourMs, keepValues: true },
  },
  "deliveries under a rate limit": {
    add: tasks(undefined, ack).add,
    settings: { rate: 1_000_000, ratePeriodMs: hourMs },
  },
  "fair groups with a turn": {
    ...tasks((index) => ({ group: `tenant-${index}` }), pop),
    settings: { groupConcurrency: 2 },
  },
  "fair groups with two priorities": {
    ...tasks((index) => ({ group: `tenant-${index >> 1}`, priority: index % 2 })),
    settings: { groupConcurrency: 2 },
  },
  "fair groups of one task": {
    ...tasks((index) => ({ group: `tenant-${index}` })),
    settings: { groupConcurrency: 2 },
  },
  "tasks of runs": { add: pushForRun },
  "replies to runs": { add: (replica, index) => [pushForRun(replica, index), ack(replica)] },
  "empty queues": queues({ implementation: "fifo" }),
  "queues with a group": queues({ implementation: "priority" }, { group: "g" }),
  "queues with a wide range": { ...queues(range, {}), count: 300 },
  schedules: {
    count: 9_000,
    add: (replica, index) =>
      replica.call("schedule.create", { schedule: `s-${index}`, queue, cron: "0 * * * *" }),
    remove: (replica, index) => replica.call("schedule.delete", { schedule: `s-${index}`, queue }),
  },
  "active sessions": sessions((replica) => replica.call("session.new", { kind: "job" })),
  "stored sessions": sessions((replica, index) =>
    replica.call("session.new", { kind: "job", data: payload, afterMs: scattered(index) }),
  ),
  "failed sessions": sessions((replica, index) => {
    const held = replica.call("session.new", { kind: "job", data: payload });
    replica.call("session.turn", { ...held, next: "retry", afterMs: 0, ...failureOf(index) });
    return held;
  }),
  "runs with their own group": {
    count: 3_000,
    add: (replica, at) =>
      replica.call("workflow.start", { ...named(`{g${at}}`), group: `g${at}`, timeoutMs: hourMs }),
  },
  "runs with signals and output": {
    count: 2_000,
    add(replica, index) {
      const { session, epoch } = replica.begin(`run-${index}`);
      replica.signal(`run-${index}`);
      replica.apply(
        emitOperation(checkedRuns([[session, epoch, [0, ["value", "step 1 a", 1, "text"]]]])),
      );
    },
  },
  "failed runs": {
    count: 2_000,
    add(replica, index) {
      const data = JSON.stringify({ name: "Error", message: `order ${index} was declined` });
      replica.turn(replica.begin(`run-${index}`), "failed", { data });
    },
  },
  "finished runs": {
    count: 3_000,
    add: (replica, index) => replica.turn(replica.begin(`run-${index}`), "done"),
    remove: (replica, index) => replica.call("workflow.remove", named(`run-${index}`)),
  },
  receipts: {
    add: (replica, index) =>
      replica.call("workflow.receipt", {
        receipt: `r-${index}`,
        slot: 0,
        untilMs: start + hourMs,
        fence: true,
      }),
  },
  records: records(() => ({})),
  "expiring records": records((index) => ({ expiryMs: hourMs + scattered(index) })),
  "request ids": requestIds((index) => `request-${index}`),
  "request ids of many clients": requestIds((index) => `~${String(index).padStart(16, "c")}~1~0`),
};

export interface DocumentKind {
  readonly count: number;
  readonly add: (documents: Documents, index: number) => Promise<unknown>;
}

/** Each document is also read, which caches its text. */
function documentsOf(count: number, valueOf: (index: number) => unknown): DocumentKind {
  return {
    count,
    async add(documents, index) {
      await documents.put(`d${index}`, JSON.stringify(valueOf(index)));
      await documents.read(`d${index}`);
    },
  };
}

const many = <T>(itemOf: (at: number) => T): T[] =>
  Array.from({ length: 5_000 }, (_, at) => itemOf(at));

export const documentKinds: Readonly<Record<string, DocumentKind>> = {
  "small documents": documentsOf(300, (index) => ({ index })),
  "documents of long texts": documentsOf(10, (index) => [`${index}`.padEnd(200_000)]),
  "documents of small objects": documentsOf(10, () => many((at) => ({ a: [at % 10] }))),
  "documents of many members": documentsOf(10, (index) =>
    Object.fromEntries(
      many((at) => [`user-${index}-${at}`, { name: `name ${index} of ${at}`, at }]),
    ),
  ),
  "request ids of documents": {
    count: 5_000,
    add: (documents, index) =>
      documents.put(`d${index % 50}`, `${index}`, { requestId: randomUUID() }),
  },
};
