import assert from "node:assert/strict";
import { test } from "node:test";
import { slotOfRun } from "../../../src/machines/workflows/run-row.ts";
import { keyOfCall } from "../../../src/protocol/workflow-history.ts";
import { RunReplica, named } from "./run-replica.ts";

const call = keyOfCall({ type: "step", name: "s", occurrence: 1 });
const output = JSON.stringify([0, ["value", call, 1, "a"]]);

/** Replaces the run of each id by one with one event, and returns the numbers of those. */
function numbersOf(replica: RunReplica, ids: readonly string[]) {
  return ids.map((id) => {
    replica.call("workflow.remove", named(id));
    replica.turn(replica.begin(id), "hold", { output });
    return replica.get(id).lastEvent;
  });
}

/** The slot and the body of each row. */
function rowsOf({ stack }: RunReplica) {
  const rows: unknown[] = [];
  for (const { table, slotOf } of stack.workflows.rowSlots().filter((of) => of.table.id === 60))
    table.each((row) => {
      const hex = table.slab.buffer(row).toString("hex", table.bodyStart(row), table.bodyEnd(row));
      rows.push([slotOf(row), hex]);
    });
  return rows;
}

test("the removed runs of a slot leave one row, which outlasts a restart", () => {
  const replica = RunReplica.with({}, 4);
  assert.deepEqual(numbersOf(replica, ["{t}a", "{t}b", "{t}b", "{t}c"]), [1, 1, 3, 3]);
  replica.checkInvariants();
  for (const id of ["{t}c", "{t}b", "{t}a"]) replica.call("workflow.remove", named(id));
  assert.deepEqual(rowsOf(replica), [[slotOfRun("t"), "0000000000001040"]]);
  assert.deepEqual(numbersOf(replica.reloaded(), ["{t}b"]), [5]);
});

test("at level 3 the events of every run begin at 1", () => {
  const replica = RunReplica.with({}, 3);
  assert.deepEqual([numbersOf(replica, ["a", "a"]), rowsOf(replica)], [[1, 1], []]);
});
