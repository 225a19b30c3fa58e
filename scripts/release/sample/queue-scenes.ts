/** The scenes of queues. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { fullPressure, pressureOperation } from "../../../src/machines/pressure.ts";
import {
  popOperation,
  purgeOperation,
  retryOperation,
  reviveFoundOperation,
  reviveOperation,
} from "../../../src/machines/queues/queue-operation.ts";
import { closed, disconnected } from "../../../src/partition/own-operations.ts";
import type { QueueStats } from "../../../src/protocol/results/queue-results.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { type Scene, type SceneLog, hourMs, large, small, traceparent } from "./scene-log.ts";

const queue = "q";

function push(log: SceneLog, options: Partial<RequestOf<"queue.push">> = {}): number {
  return log.call("queue.push", { queue, payload: large, ...options }).task;
}

/** Returns the fields that settle the popped tasks. */
export function pop(log: SceneLog, options: Partial<RequestOf<"queue.pop">> = {}) {
  const request = { queue, ...options };
  const { tasks } = log.call("queue.pop", request);
  return { queue: request.queue, leases: tasks.map(({ task, lease }) => ({ task, lease })) };
}

function pushDead(log: SceneLog, options: Partial<RequestOf<"queue.push">> = {}): number {
  const task = push(log, options);
  log.call("queue.nack", { ...pop(log, { count: 9 }), dead: true, reason: "broken" });
  return task;
}

function expectCounts(log: SceneLog, expected: Partial<QueueStats>): void {
  assert.partialDeepStrictEqual(log.stack.queues.read("queue.stats", { queue }), expected);
}

function revive(log: SceneLog): void {
  log.call("queue.revive", { queue, task: pushDead(log) });
  pushDead(log);
  log.call("queue.revive", { queue });
  log.apply(reviveOperation({ queue }, pushDead(log) - 1));
  log.call("queue.purge", { queue, state: "dead" });
  const found = pushDead(log);
  log.call("queue.revive", { queue, match: "broken" });
  log.once(reviveFoundOperation({ queue, match: "broken" }, [found], undefined));
  log.once(reviveOperation({ queue }, pushDead(log), found));
  pushDead(log, { key: "k" });
  log.call("queue.revive", { queue, key: "k" });
}

export const keptProfile = {
  metadata: "m".repeat(300),
  keepDone: true,
  keepDoneForMs: hourMs,
  keepDoneCount: 2,
  keepDead: true,
  keepDeadForMs: hourMs,
  keepDeadCount: 2,
};

export const queueScenes: Readonly<Record<string, Scene>> = {
  "orders and options of pushes"(log) {
    const range = { implementation: "range", priorityMin: -5, priorityMax: 5 } as const;
    log.call("queue.create", { queue: "range", ...range, ifAbsent: true });
    log.call("queue.create", { queue: "highest", implementation: "priority", order: "highest" });
    log.refuse("QUEUEEXISTS", "queue.create", { queue: "range" });
    log.refuse("QUEUEEXISTS", "queue.create", {
      queue: "range",
      implementation: "priority",
      ifAbsent: true,
    });
    log.refuse("PRIORITYOUTOFRANGE", "queue.push", { queue: "range", payload: small, priority: 6 });
    push(log, { queue: "highest", priority: -(2n ** 63n) });
    for (const name of ["range", "highest"]) {
      for (const options of [
        { priority: -2, delayMs: 500, group: "g" },
        { priority: 3, atMs: log.nowMs + 500, traceparent },
        { priority: 0, expiryMs: 700, dedup: "d" },
      ]) {
        push(log, { queue: name, ...options });
        log.call("queue.pushmany", { queue: name, payloads: [small, large], ...options });
      }
      log.pass(1_000);
      pop(log, { queue: name, count: 9, leaseMs: 5_000, waitMs: 0, detached: true });
    }
    log.call("queue.delete", { queue: "range" });
    log.refuse("NOQUEUE", "queue.push", { queue: "range", payload: small });
  },
  "gained priorities"(log) {
    for (const options of [{}, { group: "g" }]) push(log, options);
    const range = { implementation: "range", priorityMin: -5, priorityMax: 5 } as const;
    log.call("queue.alter", { queue, ...range, order: "highest", maxSize: 9 });
    log.call("queue.create", { queue, ifAbsent: true });
    log.refuse("BADPRIORITYRANGE", "queue.alter", { queue, ...range, order: "lowest" });
    log.refuse("BADPRIORITYRANGE", "queue.alter", { queue, ...range, priorityMax: 4 });
    log.call("queue.alter", { queue, implementation: "priority" });
    push(log, { priority: 6 });
    pop(log, { count: 3 });
  },
  "early expiries"(log) {
    const never = { queue, payload: small, delayMs: 900, expiryMs: 500 };
    log.once(log.operation("queue.push", never));
    const { task } = log.call("queue.push", { ...never, delayMs: 100 });
    log.once(log.operation("queue.move", { queue, task, atMs: log.nowMs + hourMs }));
  },
  policies(log) {
    const sizes = { maxSize: 3, maxPayloadBytes: 80, maxDeliveries: 1, concurrency: 2, rate: 4 };
    const times = { leaseMs: 2_000, dedupMs: 3_000, ratePeriodMs: 9_000, keepMs: hourMs };
    const policies = { ...sizes, ...times, deadLetter: "{q}.dead" };
    log.call("queue.create", { queue: "{q}.other", ...policies });
    for (let round = 0; round < 2; round++) {
      log.call("queue.alter", { queue, ...policies });
      for (const dedup of "abc") push(log, { dedup });
      log.refuse("QUEUEFULL", "queue.push", { queue, payload: small });
      log.once(log.operation("queue.push", { queue, payload: Buffer.alloc(81) }));
      log.call("queue.ack", pop(log, { count: 3 }));
      pop(log, { count: 3 });
      log.pass(3_000);
    }
    log.call("queue.alter", { queue, maxSize: null, rate: null, deadLetter: null });
    log.call("queue.create", { queue: "kept", keepMs: hourMs, keepValues: true });
    for (const keepValues of [true, false]) {
      log.call("queue.alter", { queue, keepValues });
      log.call("queue.ack", { ...pop(log), result: large });
    }
  },
  leases(log) {
    log.call("queue.alter", { queue, keepMs: hourMs, maxDeliveries: 9 });
    for (const payload of [small, large, small]) push(log, { payload });
    const held = pop(log, { count: 2 });
    const first = must(held.leases[0]);
    log.call("queue.check", held);
    log.call("queue.extend", { ...held, leaseMs: hourMs });
    log.call("queue.progress", { queue, ...first, progress: "50" });
    log.call("queue.ack", { queue, leases: [first], result: small });
    log.call("queue.extend", held);
    log.call("queue.nack", { ...held, uncounted: true });
    log.refuse("LEASELOST", "queue.ack", { queue, leases: [first] });
    log.call("queue.nack", { ...pop(log), delayMs: 500, reason: "busy" });
    log.pass(500);
    for (let round = 0; round < 3; round++) {
      log.apply(popOperation({ queue, count: 2 }, log.owner, 1));
      log.apply(disconnected(log.owner));
    }
    log.call("queue.nack", { ...pop(log), reason: "thrown", stack: "at a:1" });
  },
  "a named worker holds a task"(log) {
    push(log);
    log.apply(popOperation({ queue, worker: Buffer.from("mailer") }, log.owner));
  },
  "a purge drops a prefetched task"(log) {
    for (let count = 0; count < 3; count++) push(log);
    const held = pop(log);
    log.apply(popOperation({ queue, count: 2 }, log.owner, 0, 1_000_000));
    log.call("queue.purge", { queue });
    log.call("queue.nack", { ...held, unstarted: true });
  },
  "pause, move, cancel and purge"(log) {
    const task = push(log);
    for (const verb of ["queue.pause", "queue.resume"] as const) {
      log.call(verb, { queue });
      pop(log);
    }
    log.call("queue.cancel", { queue, task });
    log.call("queue.create", { queue: "{q}.other", implementation: "priority" });
    for (const change of [
      { to: "{q}.other", priority: 4 },
      { delayMs: 900 },
      { atMs: log.nowMs + hourMs },
    ])
      log.call("queue.move", { queue, task: push(log), ...change });
    log.apply(purgeOperation({ queue }, push(log) - 1));
    log.call("queue.purge", { queue });
  },
  "dead tasks": revive,
  "dead letters"(log) {
    log.call("queue.alter", { queue, deadLetter: "{q}.dead" });
    revive(log);
  },
  "keys of tasks"(log) {
    for (const verb of ["queue.nack", "queue.ack"] as const) {
      for (const ifExists of ["keep", "keep", "replace"] as const)
        push(log, { key: "k", ifExists });
      const held = pop(log);
      push(log, { key: "k", ifExists: "replace", payload: small });
      pop(log);
      log.call(verb, held);
    }
    log.call("queue.move", { queue, key: "k", delayMs: 900 });
    log.call("queue.create", { queue: "{q}.other" });
    push(log, { queue: "{q}.other", key: "k" });
    log.once(log.operation("queue.move", { queue, key: "k", to: "{q}.other" }));
    log.call("queue.cancel", { queue, key: "k" });
    log.once(log.operation("queue.revive", { queue, key: "k" }));
  },
  "dedup rules"(log) {
    for (const rule of [{ dedupUntilEnd: true }, { dedupForMs: hourMs, dedupExtend: true }]) {
      for (const delayMs of [900, 0, 0])
        push(log, { dedup: "d", ...rule, dedupReplace: true, delayMs });
      log.pass(1);
      push(log, { dedup: "d", ...rule });
      log.call("queue.ack", pop(log));
      log.call("queue.cancel", { queue, task: push(log, { dedup: "e", ...rule }) });
    }
  },
  "changes that depend on a state"(log) {
    const keeping = { queue, keepDeliveries: true };
    log.call("queue.revive", { ...keeping, task: pushDead(log) });
    log.once(reviveFoundOperation({ ...keeping, match: "broken" }, [pushDead(log)], undefined));
    const task = push(log, { key: "k" });
    log.refuse("NOTASK", "queue.move", { queue, task, state: "dead" });
    log.call("queue.move", { queue, task, state: "waiting", delayMs: hourMs });
    log.call("queue.purge", { queue, keepDelayed: true });
    for (const state of ["waiting", "delayed"] as const)
      log.call("queue.cancel", { queue, key: "k", state });
  },
  "failures near a limit"(log) {
    log.apply(pressureOperation(fullPressure));
    const payloads = Array.from({ length: limits.failureCredit + 2 }, () => small);
    log.call("queue.pushmany", { queue, payloads });
    log.call("queue.nack", { ...pop(log, { count: payloads.length }), reason: "order 1 failed" });
    log.pass(limits.failureProbeMs);
    log.call("queue.nack", { ...pop(log), reason: `order ${"2".repeat(20)} failed` });
    log.pass(limits.failureProbeMs);
    log.call("queue.ack", pop(log));
    log.apply(pressureOperation(0));
  },
  "losses, hooks and limits of dead tasks"(log) {
    const policies = { maxLosses: 1, keepDeadMs: hourMs, keepDeadCount: 1, onDead: false };
    log.call("queue.create", { queue: "limited", ...policies });
    const moving = { keepDeadMs: null, keepDeadCount: null, deadLetter: `{${queue}}.dead` };
    for (const changes of [policies, moving]) {
      log.call("queue.alter", { queue, ...changes });
      log.call("queue.ondead", { queue });
      push(log);
      for (let losses = 0; losses < 2; losses++) {
        pop(log);
        log.pass(hourMs);
      }
      for (const end of ["release", "failed", "done"] as const) {
        const { tasks } = log.stack.queues.read("queue.deaths", { queue });
        const leases = tasks.map(({ task, lease }) => ({ task, lease }));
        for (const step of ["start", "extend", end] as const)
          log.call("queue.report", { queue, step, leases });
        log.pass(hourMs);
      }
    }
  },
  "bundled events, and the removal of what is kept"(log) {
    log.call("queue.alter", { queue, keepMs: hourMs, keepValues: true });
    const payloads = Array.from({ length: 2 * limits.bundleEventsCount }, () => small);
    for (const verb of ["queue.purge", "queue.delete"] as const) {
      push(log, { dedup: verb });
      log.call("queue.ack", pop(log));
      push(log, { key: "k" });
      log.apply(log.operation("queue.pushmany", { queue, payloads }));
      log.call("queue.purge", { queue });
      log.call(verb, { queue, ...(verb === "queue.purge" && { state: "done" }) });
    }
    log.pass(1);
  },
  "a limit on events"(log) {
    log.call("queue.create", { queue: "brief", maxEvents: 100 });
    log.call("queue.alter", { queue, keepMs: hourMs, keepValues: true, maxEvents: 2 });
    for (const rule of [{}, { keepDone: true }, { keepDone: false }, { keepDoneCount: 1 }]) {
      push(log, rule);
      log.call("queue.ack", pop(log));
    }
    log.call("queue.alter", { queue, maxEvents: 100 });
    const payloads = Array.from({ length: 200 }, () => small);
    log.apply(log.operation("queue.pushmany", { queue, payloads }));
    log.call("queue.purge", { queue });
    log.pass(2 * limits.displacedEventsGraceMs);
    log.call("queue.alter", { queue, maxEvents: null });
  },
  "bundles with expiries and trace contexts"(log) {
    const payloads = Array.from({ length: 1_100 }, () => large);
    for (const options of [{}, {}, {}, {}, { traceparent, expiryMs: 900 }, { expiryMs: hourMs }])
      log.apply(log.operation("queue.pushmany", { queue, payloads, ...options }));
    log.pass(1_000);
  },
  "names, overrides and long keys"(log) {
    log.call("queue.alter", { queue, keepMs: hourMs, deadLetter: `{${queue}}.dead` });
    const profile = { name: "mail", maxDeliveries: 3, backoffMs: 500, backoffMaxMs: 900 };
    const key = "k".repeat(limits.taskKeyMaxBytes);
    push(log, { ...profile, key, dedup: key });
    log.call("queue.nack", { ...pop(log), delayMs: 0 });
    log.call("queue.nack", pop(log));
    log.call("queue.move", { queue, key, delayMs: 0 });
    log.call("queue.nack", pop(log));
    log.call("queue.revive", { queue, key });
    log.call("queue.cancel", { queue, key });
    log.once(log.operation("queue.move", { queue, key }));
    const payloads = Array.from({ length: 1_100 }, () => large);
    for (const name of ["a", "b", "c", "d", "e"])
      log.apply(log.operation("queue.pushmany", { queue, payloads, ...profile, name }));
    log.call("queue.purge", { queue });
  },
  "a batch of pushes, some of them refused"(log) {
    log.call("queue.pushbatch", { queue, payloads: [small, large] });
    log.call("queue.alter", { queue, maxSize: 3, maxPayloadBytes: small.length });
    log.call("queue.pushbatch", { queue, payloads: [large, small, small] });
  },
  "a batch of pushes with options"(log) {
    log.call("queue.alter", { queue, implementation: "priority" });
    const profile = { name: "mail", maxDeliveries: 3, backoffMs: 500, backoffMaxMs: 900 };
    for (const options of [
      { priority: -2, delayMs: 500, group: "g", ...profile },
      { atMs: log.nowMs + 500, expiryMs: hourMs, ...keptProfile },
    ])
      log.call("queue.pushbatch", { queue, payloads: [small, large], ...options });
    log.pass(1_000);
    log.call("queue.ack", pop(log, { count: 9 }));
  },
  "a result for each task"(log) {
    log.call("queue.pushmany", { queue, payloads: [small, small] });
    log.call("queue.ackmany", { ...pop(log, { count: 2 }), results: [small, large] });
  },
  "metadata and keep rules"(log) {
    log.call("queue.alter", { queue, keepMs: hourMs, maxDeliveries: 1, onDead: true });
    for (const state of ["done", "dead"] as const) {
      const end = () =>
        state === "done"
          ? log.call("queue.ack", { ...pop(log), result: large })
          : log.call("queue.nack", pop(log));
      log.call("queue.pushmany", { queue, payloads: [large], ...keptProfile });
      end();
      for (const [index, rules] of [
        keptProfile,
        keptProfile,
        { keepDone: false, keepDead: false },
      ].entries()) {
        push(log, { ...rules, key: `k${index}` });
        end();
      }
      push(log, { key: "k0" });
      push(log, { key: "k0", ifExists: "replace", keepDone: true, keepDead: true });
      end();
      log.pass(2 * hourMs);
      log.call("queue.cancel", { queue, key: "k1", state });
      log.call("queue.purge", { queue, state });
    }
  },
  "a purge, and then the loss of a holder"(log) {
    log.call("queue.alter", { queue, keepMs: hourMs });
    const ends = [disconnected, closed].map((end) => () => log.apply(end(log.owner)));
    for (const end of [...ends, () => log.pass(60_000)]) {
      push(log, { dedup: "d", dedupForMs: hourMs });
      pop(log);
      log.call("queue.purge", { queue });
      end();
      expectCounts(log, { waiting: 0, leased: 0 });
    }
  },
  "all retries at once"(log) {
    const tasks = [{}, { group: "g" }, {}, {}].map((options) => push(log, options));
    log.call("queue.nack", { ...pop(log, { count: 9 }), delayMs: hourMs });
    push(log, { delayMs: hourMs });
    log.once(retryOperation({ queue }, must(tasks[2]), must(tasks[0])));
    expectCounts(log, { waiting: 2, delayed: 3 });
    log.call("queue.retry", { queue });
    expectCounts(log, { waiting: 4, delayed: 1 });
    log.refuse("NOQUEUE", "queue.retry", { queue: "missing" });
  },
  "updates of leased tasks"(log) {
    log.call("queue.alter", { queue, maxPayloadBytes: large.length, deadLetter: "{q}.dead" });
    const options = { name: "mail", key: "k", group: "g", traceparent, ...keptProfile };
    for (const each of [{}, options]) {
      push(log, each);
      const held = pop(log);
      const lease = { queue, ...must(held.leases[0]) };
      for (const change of [
        { payload: small },
        { metadata: "é" },
        { payload: large, metadata: "m" },
      ])
        log.call("queue.update", { ...lease, ...change });
      log.refuse("PAYLOADTOOLARGE", "queue.update", { ...lease, payload: Buffer.alloc(99) });
      log.call("queue.nack", { ...held, dead: true });
      log.refuse("LEASELOST", "queue.update", { ...lease, payload: small });
    }
    const letter = pop(log, { queue: "{q}.dead" });
    log.call("queue.update", { queue: letter.queue, ...must(letter.leases[0]), payload: small });
    log.call("queue.nack", letter);
    log.call("queue.revive", { queue });
    pop(log, { count: 9 });
  },
  "a batch of pushes to several groups"(log) {
    log.call("queue.alter", { queue, maxSize: 3, maxPayloadBytes: small.length });
    const payloads = [small, large, small, small, small];
    log.call("queue.pushbatch", { queue, payloads, groups: "a\nskipped\né\na\nrefused" });
    expectCounts(log, { waiting: 3, groups: 2 });
    log.call("queue.ack", pop(log, { count: 9 }));
  },
  "groups with a concurrency"(log) {
    log.call("queue.create", { queue: "fair", implementation: "priority", groupConcurrency: 2 });
    const fair = { queue: "fair", count: 9 };
    for (const group of "aaaabbé") push(log, { queue: "fair", group });
    for (const options of [{}, { group: "b", priority: -1 }, { group: "a", delayMs: 900 }])
      push(log, { queue: "fair", ...options });
    const { leases } = pop(log, fair);
    assert.equal(leases.length, 6);
    const settled = (from: number, to: number) => ({
      queue: "fair",
      leases: leases.slice(from, to),
    });
    log.call("queue.nack", { ...settled(0, 1), delayMs: 900 });
    log.call("queue.nack", { ...settled(1, 2), dead: true });
    log.call("queue.ack", settled(2, 5));
    for (const groupConcurrency of [1, 3]) {
      log.call("queue.alter", { queue: "fair", groupConcurrency });
      pop(log, fair);
    }
    log.pass(1_000);
    log.call("queue.revive", { queue: "fair" });
    pop(log, fair);
    log.call("queue.delete", { queue: "fair" });
  },
  "a busy queue gains and loses its group concurrency"(log) {
    for (const group of "aaaaabbbc") push(log, { group });
    log.call("queue.ack", pop(log));
    log.call("queue.nack", { ...pop(log), delayMs: hourMs });
    const alter = log.operation("queue.alter", { queue, groupConcurrency: 3 });
    const refused = log.operation("queue.pop", { queue: "missing" });
    log.apply({ group: [alter, log.operation("queue.pop", { queue, count: 9 }), refused] });
    log.once(alter);
    const { leases } = pop(log, { count: 9 });
    assert.equal(leases.length, 6);
    log.call("queue.alter", { queue, groupConcurrency: null });
    for (const lease of leases.toReversed()) {
      log.call("queue.ack", { queue, leases: [lease] });
      pop(log, { count: 9 });
    }
    expectCounts(log, { waiting: 0, delayed: 1, leased: 1 });
    log.call("queue.purge", { queue });
  },
  "a task's own keep time, which removes it"(log) {
    log.call("queue.alter", { queue, maxDeliveries: 1, onDead: true });
    const timed = { keepDoneForMs: 5_000, keepDeadForMs: 5_000 };
    const counted = { keepDoneCount: 1, keepDeadCount: 1 };
    const end = (verb: "queue.ack" | "queue.nack", options: Partial<RequestOf<"queue.push">>) => {
      push(log, options);
      const held = pop(log);
      if (held.leases.length > 0) log.call(verb, held);
    };
    for (const verb of ["queue.ack", "queue.nack"] as const) {
      for (const rules of [timed, counted, counted]) end(verb, rules);
      end(verb, { ...timed, key: verb });
      // This push comes before the timer.
      log.nowMs += 5_000;
      end(verb, { ...timed, key: verb });
      log.pass(1_000);
      log.pass(6_000);
    }
    expectCounts(log, { done: 1, dead: 1 });
    for (const verb of ["queue.ack", "queue.nack"] as const) end(verb, timed);
    log.nowMs += 6_000;
    log.call("queue.delete", { queue });
  },
  bundles(log) {
    const payloads = Array.from({ length: 1_000 }, () => large);
    for (let count = 0; count <= limits.bundleAfterTasks; count += payloads.length)
      log.apply(log.operation("queue.pushmany", { queue, payloads }));
    const last = push(log);
    log.call("queue.cancel", { queue, task: last - 5 });
    for (let left = 5; left > 0; left--) log.apply(purgeOperation({ queue }, last - 10));
    pop(log, { count: 3 });
  },
};
