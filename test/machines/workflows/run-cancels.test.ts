import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { RunReplica, named, record } from "./run-replica.ts";

test("the record of a replaced cancel request answers the later ones, so no worker records two", () => {
  const replica = RunReplica.with({}, 4);
  const held = replica.begin("a");
  for (const graceMs of [900, 800, 700])
    replica.call("workflow.cancel", { ...named("a"), graceMs, defaultGraceMs: graceMs });
  assert.equal(replica.turn(held).signals?.length, 2);
  assert.deepEqual(replica.turn(held, "hold", { records: [record], used: "[1]" }).signals, []);
  assert.equal(replica.call("workflow.cancel", { ...named("a"), graceMs: 1 }).cancelled, false);
});

test("a parent hears of its child's cancel, and is not the parent of the next run", () => {
  const replica = RunReplica.with({ keepBytes: 0 }, 4);
  const parent = replica.begin("{p}");
  const child = replica.begin("{p}c", { parent: parent.session });
  replica.call("workflow.cancel", named("{p}c"));
  replica.call("workflow.signal", { ...named("{p}c"), name: "go", start: "1" });
  replica.turn({ ...child, seen: 1 }, "cancelled", {
    data: '{"name":"Cancelled","message":"left"}',
  });
  assert.equal(replica.turn(parent).signals?.[0]?.type, "cancelled");
  assert.deepEqual(
    [replica.get("{p}c").parent, replica.take()?.pendingSignals],
    [undefined, ["signal go"]],
  );
  assert.match(String(replica.reloaded().get("{p}c").warning), /left$/);
  replica.call("workflow.remove", named("{p}c"));
  replica.checkInvariants();
});

test("a signal that follows the deadline of a failed run outlasts its timeout", () => {
  const replica = RunReplica.with({}, 4);
  replica.turn(replica.begin("a", { timeoutMs: 10 }), "failed");
  replica.pass(10);
  replica.call("workflow.signal", { ...named("a"), name: "go", start: "1" });
  replica.call("workflow.retry", named("a"));
  replica.turn(must(replica.take()).held, "cancelled");
  assert.deepEqual(replica.take()?.pendingSignals, ["signal go"]);
});

test("the end of a child wakes a cancelled run that its worker is just blocking", () => {
  const replica = RunReplica.with({}, 4);
  const parent = replica.begin("{p}");
  const child = replica.begin("{p}c", { parent: parent.session });
  replica.call("workflow.cancel", named("{p}"));
  replica.turn(child, "done");
  replica.turn({ ...parent, seen: 1 }, "blocked", { untilMs: replica.moment.timestamp + 60_000 });
  assert.equal(replica.take()?.run.id, "{p}");
});

test("at level 3 a cancel erases the deadline, ignores a second one, and drops later signals", () => {
  const replica = RunReplica.with({}, 3);
  const held = replica.begin("a", { timeoutMs: 10 });
  replica.call("workflow.cancel", named("a"));
  assert.equal(replica.get("a").deadlineAtMs, undefined);
  assert.equal(replica.call("workflow.cancel", { ...named("a"), graceMs: 1 }).cancelled, false);
  replica.call("workflow.signal", { ...named("a"), name: "go", start: "1" });
  replica.turn({ ...held, seen: 2 }, "cancelled");
  assert.equal(replica.get("a").droppedSignals, 1);
});
