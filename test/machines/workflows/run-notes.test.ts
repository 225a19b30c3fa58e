import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { RunNotes } from "../../../src/machines/workflows/run-notes.ts";
import { pluck } from "../../support/checks.ts";
import { RunReplica } from "./run-replica.ts";

test("a delivery finds the pending signals without trying all used ones, also after a restart", (t) => {
  const replica = RunReplica.with({}, 4);
  const [, held] = ["before", "r", "after"].map((id) => replica.begin(id));
  const indexes = [...Array(100).keys()];
  for (const id of ["before", "r", "after"]) for (const _ of indexes) replica.signal(id);
  const left = [0, 15, 16, 70];
  const used = JSON.stringify(indexes.filter((index) => !left.includes(index)));
  replica.turn(must(held), "release", { used });
  const lookUp = t.mock.method(RunNotes.prototype, "signal");
  for (const each of [replica.reloaded(), replica])
    assert.deepEqual(pluck(must(each.take()).run.signals, "index"), left);
  assert.ok(lookUp.mock.callCount() < 50);
});
