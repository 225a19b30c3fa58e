/** The scenes of records, schedules, request ids, the inbox, and a node's own operations. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { withoutDamaged } from "../../../src/machines/damaged-items.ts";
import { inboxForgetOperation, inboxPushOperation } from "../../../src/machines/inbox/inbox.ts";
import { rosterOperation } from "../../../src/machines/members/members.ts";
import { operationCodes } from "../../../src/machines/operation.ts";
import { popOperation } from "../../../src/machines/queues/queue-operation.ts";
import {
  flagLater,
  flagNx,
  flagOld,
  flagSooner,
  flagXx,
  plainSet,
} from "../../../src/machines/records/record-encoding.ts";
import { RecordOperation } from "../../../src/machines/records/record-request.ts";
import { nextStep } from "../../../src/machines/schedules/due-times.ts";
import { checkedName, stepOperation } from "../../../src/machines/schedules/schedule-operation.ts";
import { keyOf } from "../../../src/machines/schedules/schedule-row.ts";
import { takeOperation } from "../../../src/machines/sessions/session-operation.ts";
import {
  closed,
  digestReport,
  disconnected,
  ended,
  reserved,
  restarted,
  stopped,
  writerLeft,
} from "../../../src/partition/own-operations.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { keptProfile } from "./queue-scenes.ts";
import { type Scene, type SceneLog, hourMs, large, small } from "./scene-log.ts";

const queue = "q";
const uuid = "0190a0a0-0000-7000-8000-000000000000";
const recordKeys = [uuid, `{t}${uuid}`, "é", "long ".repeat(60)];
const record = (key: string) => new RecordOperation().at(Buffer.from(key));

/** A client of this node takes a task and a session. With a negative `connection` it reclaims. */
function hold(log: SceneLog, node: number, connection = 1) {
  log.owner = { node, incarnation: 10 + node, connection };
  log.call("queue.push", { queue, payload: small });
  const { task, lease } = must(log.call("queue.pop", { queue }).tasks[0]);
  const session = log.call("session.new", { kind: "job" });
  return { owner: log.owner, leases: [{ task, lease }], session };
}

function fire(log: SceneLog, request: RequestOf<"schedule.create">): void {
  log.call("schedule.create", request);
  for (let step = 0; step < 2; step++) {
    const schedule = must(log.stack.schedules.table.get(keyOf(checkedName(request))));
    log.apply(stepOperation(schedule, nextStep(schedule, log.nowMs)));
    log.pass(3 * hourMs);
  }
}

export const partitionScenes: Readonly<Record<string, Scene>> = {
  records(log) {
    for (const key of recordKeys) {
      log.call("record.set", { key, value: small, ifPresent: true });
      const { version } = log.call("record.set", { key, value: large, ifAbsent: true });
      log.call("record.check", { key, ifVersion: version });
      log.call("record.get", { key });
      const next = log.call("record.set", { key, value: small, ifVersion: version, expiryMs: 900 });
      for (const stale of [record(key).delete(version), record(key).check(version)])
        log.once(stale);
      log.call("record.delete", { key, ifVersion: next.version });
    }
  },
  "options of Redis"(log) {
    const expiry = { expiryMs: log.nowMs + hourMs, isMoment: true };
    log.once(
      record("k")
        .set(large)
        .with({ ...plainSet, ...expiry }),
    );
    for (const equalTo of [small, large]) {
      const options = { equalTo, keepsExpiry: true, answersOld: true };
      log.once(
        record("k")
          .set(small)
          .with({ ...plainSet, ...options, condition: "equal" }),
      );
    }
    for (const flags of [flagNx, flagXx, flagLater, flagSooner, flagOld])
      for (const ms of [hourMs, 3 * hourMs, 2 * hourMs])
        log.apply(record("k").expire({ ms, isMoment: false, flags }));
    log.once(record("k").expire({ ms: undefined, isMoment: false, flags: 0 }));
    for (const value of [large, small])
      log.once(record("k").delete(undefined, { value, answersOld: true }));
    log.once(record("k").set(small));
    log.once(record("k").expire({ ms: log.nowMs + 900, isMoment: true, flags: 0 }));
    for (const amount of [5n, -(2n ** 62n), -(2n ** 63n)]) log.once(record("n").increment(amount));
    log.once(record("k").increment(1n));
  },
  "groups and request ids"(log) {
    const push = log.operation("queue.push", { queue, payload: large });
    log.once({ group: [record("k").set(large), record("k"), push] });
    log.once({ group: [push, record("k").check(0)] });
    for (const numbers of ["1~0", "2~0", "1~0", "3~2", "1~0"])
      log.apply(push, `~stored-sample-16~${numbers}`);
    for (const operation of [push, record("k").delete()]) log.apply(operation, "reused");
    const { number } = log.replica.machines.moment;
    for (const upTo of [number - 4, number])
      log.apply({ code: operationCodes.forget, encode: (writer) => writer.f64(upTo) });
    for (const id of ["reused", "~stored-sample-16~1~0", uuid, uuid.replace("0190", "0290")])
      log.apply(push, id);
  },
  "ordered request ids"(log) {
    const push = log.operation("queue.push", { queue, payload: large });
    const group = { group: [record("k").set(small), push] };
    const missing = log.operation("queue.push", { queue: "missing", payload: small });
    for (const [operation, id, expected] of [
      [push, "2~1 1", "OUTOFORDER"],
      [push, "1~0 0", "pushed"],
      [push, "3~2 1,2", "OUTOFORDER"],
      [missing, "2~1 1", "NOQUEUE"],
      [group, "3~2 1,2", "group"],
      [group, "3~2 0", "group"],
      // The program's own id is repeated by the same write, and then by a later one.
      [push, "4~3 3 own", "pushed"],
      [push, "4~3 3 own", "pushed"],
      [push, "5~4 4 own", "pushed"],
      [push, "5~4 4 own", "pushed"],
      [push, "6~5 5", "pushed"],
      [push, "8~1 7", "OUTOFORDER"],
    ] as const) {
      const outcome = log.apply(operation, `~stored-sample-16~${id}`);
      assert.equal(outcome.kind === "error" ? outcome.code : outcome.kind, expected, id);
    }
    log.apply(push, "own");
    assert.equal(log.stack.queues.read("queue.count", { queue }).waiting, 4);
    log.apply(push, `~stored-sample-16~8~1 6 ${uuid}`);
    // These raise the client's floor above request 7, which it has abandoned.
    for (let number = 9; number < 30; number++) log.apply(group, `~stored-sample-16~${number}~0 0`);
    assert.equal(log.apply(push, "~stored-sample-16~30~0 7").kind, "pushed");
  },
  "roster and digests"(log) {
    for (const version of [2, 1, 3]) log.apply(rosterOperation({ version }));
    for (let round = 0; round < 2; round++) {
      const report = digestReport(log.replica.check.noted);
      log.apply({ ...report, code: operationCodes.digest });
      log.apply(report);
    }
  },
  "released work"(log) {
    log.apply(disconnected(hold(log, 2).owner));
    hold(log, 3);
    for (const run of [13, 99]) log.apply(restarted(3, run));
    const writer = log.register(4);
    hold(log, 4);
    for (const sequence of [1, 0]) log.apply(ended({ ...writer, sequence }));
    log.apply(closed(hold(log, 5).owner));
    log.apply(stopped(hold(log, 6).owner.node));
    hold(log, 7);
    log.apply(writerLeft(log.register(7)));
  },
  "reserved work"(log) {
    const { owner, leases, session } = hold(log, 2, -1);
    log.apply(reserved(owner));
    log.owner = { ...owner, connection: -2 };
    log.call("queue.reclaim", { queue, leases });
    log.call("session.reclaim", session);
    log.apply(restarted(2, 99));
    log.apply(stopped(hold(log, 3, -1).owner.node));
    const [crashed, orderly] = log.stack.reservations();
    log.apply(disconnected(must(crashed)));
    log.apply(closed(must(orderly)));
  },
  "work that runs alone"(log) {
    const { owner, session } = hold(log, 2);
    const take = () => {
      log.apply(disconnected(owner));
      const popped = log.apply(popOperation({ queue, isolates: true }, owner));
      const taken = log.apply(takeOperation({ kinds: ["job"] }, { owner, isolates: true }));
      assert.ok(popped.kind === "tasks" && taken.kind === "sessions");
      return { ...must(popped.tasks[0]), epoch: must(taken.sessions[0]).epoch };
    };
    for (let losses = 0; losses < 3; losses++) take();
    const { task, lease, epoch } = take();
    log.call("queue.extend", { queue, leases: [{ task, lease }], begin: true });
    log.call("session.touch", { ...session, epoch, begin: true });
    log.apply(disconnected(owner));
  },
  "a second loss, which is forgiven"(log) {
    const { owner } = log;
    log.call("queue.alter", { queue, maxDeliveries: 2 });
    log.call("session.createkind", { kind: "twice", maxRepeats: 1 });
    log.call("queue.push", { queue, payload: small });
    log.call("session.new", { kind: "twice" });
    log.call("queue.pop", { queue });
    for (const isFirstRepeat of [true, false]) {
      log.apply(disconnected(owner));
      const popped = log.apply(popOperation({ queue, isolates: true }, owner));
      const taken = log.apply(takeOperation({ kinds: ["twice"] }, { owner, isolates: true }));
      assert.ok(popped.kind === "tasks" && taken.kind === "sessions");
      const alone = isFirstRepeat ? undefined : true;
      for (const work of [must(popped.tasks[0]), must(taken.sessions[0])])
        assert.deepEqual([work.provisional, work.alone], [true, alone]);
    }
  },
  "a lease that outlasts its owner"(log) {
    const { owner } = hold(log, 2);
    log.apply(closed(owner));
    log.apply(popOperation({ queue, outlastsOwner: true }, owner));
    log.apply(disconnected(owner));
    assert.equal(log.stack.queues.leasedCount(queue), 1);
  },
  "a declaration of death that expires"(log) {
    const gateway = { node: 2, number: 0, sequence: 0 };
    for (const node of [2, 3]) hold(log, node);
    // The next entry has the time `nowMs + 1`.
    log.apply(ended(gateway, log.nowMs));
    assert.deepEqual(log.stack.holdingNodes(), [2, 3]);
    log.apply(ended(gateway, log.nowMs + 1));
    log.apply(ended(log.register(3), log.nowMs));
    assert.deepEqual(log.stack.holdingNodes(), []);
  },
  "damaged values"(log) {
    log.call("queue.push", { queue, payload: large });
    log.call("session.new", { kind: "job", data: large, afterMs: 0 });
    log.pass(1_000);
    for (const take of [
      log.operation("queue.pop", { queue }),
      log.operation("session.take", { kinds: ["job"] }),
    ]) {
      const taken = log.apply(take);
      assert.ok(taken.kind === "tasks" || taken.kind === "sessions");
      withoutDamaged(
        taken,
        () => "wrong checksum",
        (operation) => log.apply(operation),
      );
    }
  },
  inbox(log) {
    const pushes = [queue, "missing"].map((name, number) => ({
      number,
      operation: log.operation("queue.push", { queue: name, payload: large }),
    }));
    log.apply(inboxPushOperation(pushes));
    log.apply(inboxForgetOperation(log.entries.length));
  },
  schedules(log) {
    const name = { schedule: "s", queue: "timed" };
    const hourly = { cron: "@hourly", payload: Buffer.from('"at ?"'), placeholder: "?" };
    log.call("queue.create", { queue: "timed", implementation: "priority", maxSize: 2 });
    fire(log, { ...name, ...hourly, timeZone: "Asia/Kolkata", catchUp: "all", priority: -3 });
    for (const verb of ["pause", "resume", "run"] as const) log.call(`schedule.${verb}`, name);
    // The queue is full, so this firing fails.
    fire(log, { ...name, atMs: log.nowMs + hourMs });
    log.call("schedule.delete", name);
    log.refuse("NOSCHEDULE", "schedule.run", name);
    for (const target of [{ kind: "job" }, { workflow: "w" }]) {
      if (target.workflow !== undefined) log.call("workflow.define", target);
      fire(log, { schedule: "s", ...target, ...hourly, catchUp: "none" });
      for (const verb of ["pause", "resume", "run", "delete"] as const)
        log.call(`schedule.${verb}`, { schedule: "s", ...target });
    }
    for (const target of [{ queue }, { workflow: "w" }])
      fire(log, { schedule: "{g}s", ...target, ...hourly, group: "g" });
  },
  "named firings"(log) {
    const profile = { name: "digest", maxDeliveries: 2, backoffMs: 500, backoffMaxMs: 900 };
    fire(log, { schedule: "s", queue, cron: "@hourly", ...profile });
    fire(log, { schedule: "kept", queue, cron: "@hourly", ...keptProfile });
  },
  "immediate firings"(log) {
    const name = { schedule: "s", queue };
    const timing = { cron: "0 2,14 * * *", fixedTimes: true, immediately: true };
    for (const change of [{}, {}, { maxLosses: 3 }, { restart: true }])
      log.call("schedule.create", { ...name, ...timing, overlap: "coalesce", ...change });
    log.refuse("EXISTS", "schedule.run", name);
  },
  "aligned intervals"(log) {
    const name = { schedule: "s", queue };
    log.pass(1_234);
    for (const aligned of [true, true, false, true])
      fire(log, { ...name, everyMs: hourMs, aligned, catchUp: "all" });
    assert.equal(
      must(log.stack.schedules.table.get(keyOf(checkedName(name)))).nextAtMs % hourMs,
      0,
    );
  },
  overlaps(log) {
    log.call("workflow.define", { workflow: "w" });
    for (const target of [{ queue }, { kind: "job" }, { workflow: "w" }]) {
      const name = { schedule: "s", ...target };
      for (let round = 0; round < 2; round++)
        fire(log, { ...name, everyMs: hourMs, overlap: "skip" });
      log.refuse("EXISTS", "schedule.run", name);
    }
  },
};
