/** The rules of one run: ids, turns, pending signals, cancel, retry and restart. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { pluck } from "../../support/checks.ts";
import { disconnected } from "../base-replica.ts";
import { alice, start } from "../sessions/session-replica.ts";
import { RunReplica, declined, named, record } from "./run-replica.ts";

const a = named("a");

suite("starting a run", () => {
  test("starting an existing run succeeds only with the same input, in any member order", () => {
    const replica = RunReplica.with();
    const started = (input: string) => replica.call("workflow.start", { ...a, input }).created;
    assert.deepEqual([started('{"x":1,"y":2}'), started('{ "y":2, "x":1 }')], [true, false]);
    assert.match(replica.refusal("workflow.start", a), /^EXISTS/);
    assert.equal(replica.call("workflow.start", { workflow: "w" }).id, "{t}0000000000000005");
  });

  test("a new run gets the workflow's version, which only ALTER changes", () => {
    const replica = RunReplica.with({ version: 2 });
    const versionOf = (id: string, more = {}): number =>
      replica.get(replica.call("workflow.start", { ...named(id), ...more }).id).version;
    replica.call("workflow.define", { workflow: "w", version: 3 });
    assert.deepEqual([versionOf("a", { version: 7, create: true }), versionOf("b")], [7, 2]);
    replica.call("workflow.define", { workflow: "w", version: 3, alter: true });
    assert.deepEqual([versionOf("c"), replica.get("b").version], [3, 2]);
  });

  test("P3: a repeated start returns the first response, even with a different trace context", () => {
    const replica = RunReplica.with();
    const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
    const first = replica.call("workflow.start", { workflow: "w", traceparent }, "start");
    assert.deepEqual(replica.call("workflow.start", { workflow: "w" }, "start"), first);
    assert.equal(replica.list().length, 1);
  });
});

suite("a turn", () => {
  test("a waiting run is stored until its exact due time, or until a signal arrives", () => {
    const replica = RunReplica.with();
    replica.turn(replica.begin("a"), "waiting", { untilMs: start + 1_500 });
    replica.pass(1_499);
    assert.deepEqual([replica.take(), replica.get("a").dueAtMs], [undefined, start + 1_500]);
    replica.pass(1);
    const { held, run } = must(replica.take());
    assert.equal(run.state, "running");
    replica.turn(held, "waiting");
    assert.deepEqual([replica.get("a").state, replica.get("a").dueAtMs], ["waiting", undefined]);
    assert.deepEqual(replica.signal("a", "go", "1"), { state: "running" });
    assert.deepEqual(replica.take()?.pendingSignals, ["signal go 1"]);
  });

  test("a turn returns new signals, which stay pending until a turn uses them", () => {
    const replica = RunReplica.with();
    const held = replica.begin("a");
    replica.stack.notices.isWanted = true;
    for (const name of ["first", "second"]) replica.signal("a", name);
    const notices = replica.stack.notices.pending.map(({ notice }) => notice.type);
    assert.deepEqual(notices, ["nudged", "nudged"]);
    const second = { index: 1, type: "signal", name: "second", atMs: start };
    assert.deepEqual(replica.turn(held, "hold", { seen: 1 }).signals, [second]);
    replica.turn(held, "release", { used: "[0,0,9]" });
    assert.deepEqual(replica.take()?.pendingSignals, ["signal second"]);
  });

  test("a turn cannot end a run or put it to sleep while a signal is unseen", () => {
    const replica = RunReplica.with();
    const held = replica.begin("a");
    replica.signal("a");
    for (const next of ["done", "failed", "cancelled", "restart"] as const) {
      const turn = { ...held, next, data: declined, records: [record] };
      assert.match(replica.refusal("workflow.turn", turn), /^SIGNALLED/);
    }
    replica.turn(held, "waiting");
    assert.deepEqual([replica.get("a").state, replica.take()?.run.id], ["running", "a"]);
  });

  test("rejects a turn from a former holder, for a removed run, or for an ordinary session", () => {
    const replica = RunReplica.with();
    const held = replica.begin("a");
    replica.turn(held, "release");
    assert.match(replica.refusal("workflow.turn", held), /^FENCED/);
    replica.call("workflow.remove", a);
    assert.match(replica.refusal("workflow.turn", held), /^NOSESSION/);
    replica.call("session.createkind", { kind: "w" });
    const { session, epoch } = replica.call("session.new", { kind: "w" });
    assert.match(replica.refusal("workflow.turn", { session, epoch, seen: 0 }), /^NOSESSION/);
  });

  test("a turn that overflows the history changes nothing, and the run can still fail", () => {
    const replica = RunReplica.with({ maxBytes: 1_024 });
    const held = replica.begin("a");
    replica.signal("a");
    const records = Array.from({ length: 3 }, () => Buffer.alloc(1_000_000));
    const turn = { ...held, seen: 1, used: "[0]" };
    assert.match(replica.refusal("workflow.turn", { ...turn, records }), /^SESSIONTOOLONG/);
    replica.turn(turn, "failed");
    assert.equal(replica.get("a").error?.message, "declined");
  });

  test("P3: a turn or signal repeated with its request id is applied once", () => {
    const replica = RunReplica.with();
    const held = replica.begin("a");
    for (let time = 0; time < 2; time++) {
      replica.call("workflow.signal", { ...a, name: "go" }, "signal");
      const turn = { ...held, records: [record], next: "release" } as const;
      assert.equal(replica.call("workflow.turn", turn, "turn").sent, 1);
    }
    const { records, pendingSignals } = must(replica.take());
    assert.deepEqual([records.length, pendingSignals], [2, ["signal go"]]);
  });

  test("a restart keeps only the run's id, its unused signals and a pending cancel", () => {
    const replica = RunReplica.with();
    const held = replica.begin("a", { input: "1" });
    replica.turn(replica.begin("{a}child", { parent: held.session }), "done");
    for (const name of ["used", "unused"]) replica.signal("a", name);
    replica.call("workflow.cancel", a);
    replica.turn(held, "hold", { records: [record] });
    replica.turn(held, "restart", { seen: 4, used: "[1]", data: "2", version: 5 });
    const { run, records, pendingSignals } = must(replica.take());
    assert.deepEqual([run.restarts, run.version, run.sent], [1, 5, 2]);
    assert.deepEqual(pendingSignals, ["signal unused", "cancel"]);
    assert.deepEqual(records.map(String), ['{"format":1,"input":2}']);
    assert.equal(replica.call("workflow.start", { ...a, input: "1" }).created, false);
  });
});

suite("a run", () => {
  test("a blocked run never dies, counts its failures, and is due immediately after a retry", () => {
    const replica = RunReplica.with();
    let held = replica.begin("a");
    for (let time = 1; time <= 2 * limits.repeatsDefaultCount; time++) {
      replica.turn(held, "blocked", { untilMs: start + 60_000 });
      replica.moment.timestamp = start + 60_000;
      const taken = must(replica.take());
      assert.deepEqual([taken.run.state, taken.failures], ["blocked", time]);
      ({ held } = taken);
    }
    replica.turn(held, "blocked");
    assert.deepEqual(replica.call("workflow.retry", a), { state: "blocked" });
    replica.turn(must(replica.take()).held);
    assert.deepEqual([replica.get("a").state, replica.get("a").error], ["running", undefined]);
  });

  test("a failed run is kept, accepts signals, and continues after a retry or cancel", () => {
    const replica = RunReplica.with({ keepMs: 1_000 });
    replica.turn(replica.begin("a"), "failed", { records: [record] });
    replica.pass(86_400_000);
    assert.deepEqual([replica.signal("a"), replica.take()], [{ state: "failed" }, undefined]);
    assert.deepEqual(replica.call("workflow.retry", a), { state: "running" });
    const { held, records } = must(replica.take());
    assert.equal(records.length, 2);
    replica.turn(held, "failed", { final: true });
    assert.match(replica.refusal("workflow.retry", a), /cannot be retried/);
    assert.deepEqual(replica.call("workflow.cancel", a), { cancelled: true, state: "running" });
    assert.equal(replica.call("workflow.cancel", a).cancelled, false);
    assert.deepEqual(replica.take()?.pendingSignals, ["signal go", "cancel"]);
  });

  test("a run at its limit rejects signals until it uses one, but accepts a cancel", () =>
    withLimits({ runSignalsMaxCount: 2, runSignalsMaxBytes: 4 }, async () => {
      const replica = RunReplica.with();
      const held = replica.begin("a");
      const refusal = (data: string) =>
        replica.refusal("workflow.signal", { ...a, name: "go", data });
      replica.signal("a", "go", "123");
      assert.match(refusal("45"), /^TOOMANY .* 2 unused signals of 5 bytes/);
      replica.signal("a");
      assert.match(refusal("4"), /^TOOMANY .* 3 unused signals of 4 bytes/);
      assert.equal(replica.call("workflow.cancel", a).cancelled, true);
      replica.turn(held, "hold", { used: "[0]" });
      replica.signal("a", "go", "1234");
    }));

  test("a run fails and notifies its parent after losing its worker 20 times without progress", () => {
    const replica = RunReplica.with();
    const parent = replica.begin("a");
    replica.turn(parent, "waiting");
    let held = replica.begin("{a}child", { parent: parent.session });
    const lose = (times: number): void => {
      for (let time = 0; time < times; time++) {
        if (time % 2 === 0) replica.apply(disconnected(alice));
        else replica.pass(limits.silenceDefaultMs);
        replica.pass(1_000);
        ({ held } = must(replica.take()));
      }
    };
    lose(19);
    replica.turn(held, "hold", { records: [record] });
    lose(19);
    assert.equal(replica.get("{a}child").state, "running");
    const step = { type: "step", name: "resize", attempt: 1, startedAtMs: 1 };
    replica.turn(held, "hold", { running: JSON.stringify([step]) });
    replica.apply(disconnected(alice));
    const { state, error } = replica.get("{a}child");
    assert.deepEqual([state, error?.code], ["failed", "REPEATLIMIT"]);
    assert.match(must(error).message, /^its worker was lost 20 times in a row .*; last: its /);
    assert.match(must(error).message, /, in step "resize"$/);
    assert.deepEqual(pluck(must(replica.take()).run.signals, "type"), ["failed"]);
  });

  test("session verbs cannot see or change a run, and can only release it", () => {
    const replica = RunReplica.with();
    const { session, epoch } = replica.begin("a");
    assert.match(replica.refusal("session.append", { session, epoch, data: record }), /^NOSESSION/);
    assert.match(replica.refusal("session.delete", { session, epoch }), /^NOSESSION/);
    assert.match(replica.refusal("session.signal", { session }), /^NOSESSION/);
    assert.equal(replica.call("session.remove", { session }).removed, false);
    assert.deepEqual(replica.stack.sessions.read("session.list", {}).sessions, []);
    replica.call("session.turn", { session, epoch, next: "delete" });
    assert.equal(replica.take()?.repeats, 1);
  });

  test("P10: workflow error texts do not change, since request ids and pending signals store them", () =>
    withLimits({ runSignalsMaxCount: 0 }, async () => {
      const replica = RunReplica.with();
      replica.turn(replica.begin("a"), "done");
      replica.turn(replica.begin("b"), "failed", { final: true });
      const receipt = { receipt: "r", slot: 0, untilMs: start + 1 };
      replica.call("workflow.receipt", receipt);
      assert.deepEqual(
        [
          replica.refusal("workflow.start", { workflow: "x" }),
          replica.refusal("workflow.start", { ...a, input: "1" }),
          replica.refusal("workflow.cancel", named("x")),
          replica.refusal("workflow.signal", { ...a, name: "go" }),
          replica.refusal("workflow.signal", { ...named("b"), name: "go" }),
          replica.refusal("workflow.retry", a),
          replica.refusal("workflow.retry", named("b")),
          replica.refusal("workflow.receipt", receipt),
          replica.refusal("workflow.receipt", { ...receipt, receipt: "s", untilMs: start }),
          replica.refusal("schedule.create", { schedule: "s", workflow: "x", cron: "@daily" }),
        ],
        [
          'NOWORKFLOW there is no workflow "x"; start its worker first, or add CREATE',
          'EXISTS run "a" of workflow "w" exists with another input; use another id, or remove that run',
          'NORUN there is no run "x" of workflow "w"',
          'RUNSTATE run "a" of workflow "w" is done, and accepts no more signals',
          'TOOMANY run "b" of workflow "w" would have 1 unused signals of 0 bytes; the limits are 0 and 4194304',
          'RUNSTATE run "a" of workflow "w" is done; only a failed or blocked run can be retried',
          'RUNSTATE run "b" of workflow "w" cannot be retried: its code caught the error and made further calls; cancel or remove it',
          "EXISTS the group was applied before",
          "FENCED the group is past its deadline, or its worker was replaced",
          'NOWORKFLOW there is no workflow "x"; start its worker first, or send WORKFLOW.DEFINE',
        ],
      );
    }));
});
