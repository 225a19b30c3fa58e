/**
 * What happens when a run ends: to its parent's pending signals, its history, expiry and receipts.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { pluck } from "../../support/checks.ts";
import { start } from "../sessions/session-replica.ts";
import { RunReplica, declined, named, record } from "./run-replica.ts";

/** Starts and takes the run `a`, and returns functions for working with its children. */
function family(settings?: { maxBytes: number }) {
  const replica = RunReplica.with(settings);
  const parent = replica.begin("a");
  const request = (name: string) => ({ ...named(`{a}${name}`), parent: parent.session });
  return {
    replica,
    parent,
    begin: (name: string) => replica.begin(`{a}${name}`, request(name)),
    startAgain: (name: string) => replica.call("workflow.start", request(name)).created,
    pendingSignals: (seen = 0) =>
      must(replica.turn(parent, "hold", { seen }).signals).map(({ type, name, data }) =>
        [type, name, data].join(" ").trim(),
      ),
  };
}

suite("a child run", () => {
  test("a child run notifies its parent when it is done, fails, is cancelled or is removed", () => {
    const { replica, begin, pendingSignals } = family();
    replica.turn(begin("1"), "done", { data: "7" });
    replica.turn(begin("2"), "failed");
    replica.turn(begin("3"), "cancelled");
    begin("4");
    for (const id of ["{a}4", "{a}1"]) replica.call("workflow.remove", named(id));
    const ends = ["done {a}1 7", `failed {a}2 ${declined}`, "cancelled {a}3", "removed {a}4"];
    assert.deepEqual(pendingSignals(), ends);
    assert.deepEqual(replica.get("{a}2").parent, named("a"));
  });

  test("starting a child again repeats its final result, or reruns it if possible", () => {
    const { replica, begin, startAgain, pendingSignals } = family();
    replica.turn(begin("done"), "done");
    replica.turn(begin("final"), "failed", { final: true });
    replica.turn(begin("failed"), "failed");
    replica.turn(begin("cancelled"), "cancelled");
    begin("open");
    const created = ["done", "final", "failed", "cancelled", "open"].map(startAgain);
    assert.deepEqual(created, [false, false, false, true, false]);
    assert.deepEqual(pendingSignals(4), ["done {a}done", `failed {a}final ${declined}`]);
    const due = [replica.take()?.run.id, replica.take()?.run.id, replica.take()];
    assert.deepEqual(due, ["{a}failed", "{a}cancelled", undefined]);
  });

  test("a child's result that would overflow the parent's history is reported as oversized", () => {
    const { replica, begin, pendingSignals } = family({ maxBytes: 1_024 });
    const data = "1".repeat(200);
    for (const name of "123456") replica.turn(begin(name), "done", { data });
    assert.deepEqual(pendingSignals(4), [`done {a}5 ${data}`, "oversized {a}6"]);
  });

  for (const end of ["done", "restart", "removed"] as const)
    test(`a child's end is not reported after its parent's end (${end})`, () => {
      const { replica, parent, begin } = family();
      const child = begin("1");
      if (end === "removed") replica.call("workflow.remove", named("a"));
      else replica.turn(parent, end);
      replica.call("workflow.start", named("a"));
      replica.turn(child, "done");
      assert.deepEqual(replica.take()?.pendingSignals, end === "done" ? undefined : []);
    });
});

suite("a finished run", () => {
  test("finished runs over keepBytes lose their history, oldest first, but keep id and result", () => {
    const historyBytes = '{"format":1}'.length + record.length;
    const replica = RunReplica.with({ keepBytes: 2 * historyBytes });
    const kept = () => pluck(replica.list(), "id").filter((id) => replica.get(id).steps);
    const held = ["a", "b", "c", "d"].map((id) => replica.begin(id));
    for (const index of [1, 0, 2]) {
      replica.turn(must(held[index]), "done", { records: [record], data: "7" });
      replica.pass(1);
    }
    assert.deepEqual(kept(), ["a", "c", "d"]);
    assert.equal(replica.get("b").output, "7");
    assert.equal(replica.call("workflow.start", named("b")).created, false);
    replica.call("workflow.define", { workflow: "w", keepBytes: 0, alter: true });
    replica.turn(must(held[3]), "cancelled");
    assert.deepEqual(kept(), []);
  });

  test("finished runs expire in slices at the first whole second after keepMs, leaving no rows", () =>
    withLimits({ dueMaxRows: 4 }, async () => {
      const replica = RunReplica.with({ keepMs: 5_000 });
      const empty = replica.view();
      replica.pass(1);
      for (const id of "abcde") replica.turn(replica.begin(id), "done", { data: "7" });
      assert.equal(replica.stack.nextDue(), start + 6_000);
      const left = [5_998, 1, 0, 0].map((ms) => (replica.pass(ms), replica.list().length));
      assert.deepEqual(left, [5, 3, 1, 0]);
      assert.deepEqual(replica.view(), empty);
    }));
});

suite("a receipt", () => {
  const receipt = { receipt: "r", slot: 0, untilMs: start + 1_000 };

  test("a receipt stays until it is set to expire, after which its group is past its deadline", () => {
    let replica = RunReplica.with();
    const empty = replica.view();
    replica.call("workflow.receipt", receipt);
    replica.pass(1e9);
    assert.match(replica.refusal("workflow.receipt", receipt), /^EXISTS/);
    const nowMs = replica.moment.timestamp;
    for (const untilMs of [nowMs + 5, nowMs + 10])
      replica.call("workflow.receipt", { ...receipt, untilMs, expire: true });
    replica = replica.reloaded();
    replica.pass(9);
    assert.match(replica.refusal("workflow.receipt", receipt), /^EXISTS/);
    replica.pass(1);
    assert.match(replica.refusal("workflow.receipt", receipt), /^FENCED/);
    assert.deepEqual(replica.view(), empty);
  });

  test("after a new worker fences a receipt, only groups with that deadline or later pass", () => {
    const replica = RunReplica.with();
    const empty = replica.view();
    const later = { ...receipt, untilMs: start + 2_000 };
    for (const name of ["r", "unused"])
      replica.call("workflow.receipt", { ...later, receipt: name, fence: true });
    assert.match(replica.refusal("workflow.receipt", receipt), /^FENCED/);
    assert.match(replica.refusal("workflow.receipt", { ...receipt, fence: true }), /^FENCED/);
    assert.equal(replica.call("workflow.receipt", later).created, true);
    replica.pass(2_000);
    assert.match(replica.refusal("workflow.receipt", { ...later, fence: true }), /^EXISTS/);
    replica.call("workflow.receipt", { ...later, expire: true });
    replica.pass(0);
    assert.deepEqual(replica.view(), empty);
  });

  test("expiring a missing receipt does not create it", () => {
    const replica = RunReplica.with();
    replica.call("workflow.receipt", { ...receipt, expire: true });
    assert.deepEqual(replica.call("workflow.receipt", receipt), { created: true });
  });
});
