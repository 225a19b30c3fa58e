/** A parent's worker starts a child again after a retry, and may not know its latest end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RunReplica, named } from "./run-replica.ts";

test("a cancelled child is replaced only once its parent has received that end", () => {
  const replica = RunReplica.with({}, 4);
  const parent = replica.begin("r");
  const start = { ...named("{r}c"), parent: parent.session };
  replica.turn(replica.begin(start.id, start), "cancelled");
  assert.equal(replica.call("workflow.start", start).created, false);
  replica.turn(parent, "hold", { used: "[0]" });
  assert.equal(replica.call("workflow.start", start).created, true);
});
