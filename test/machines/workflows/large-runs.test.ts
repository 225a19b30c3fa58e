/** The node's part in large runs: their capacity, and restarts in parts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { takenKind } from "../../../src/protocol/workflow-names.ts";
import { type Held, named, RunReplica } from "./run-replica.ts";

const part = ({ session, epoch }: Held, index: number, text = "x") => ({
  session,
  epoch,
  index,
  data: Buffer.from(text),
});

suite("large runs", () => {
  test("only a run with rules 3 has 16 MiB, whatever its maxBytes", () => {
    const replica = RunReplica.with({ maxBytes: 1_024 }, 4);
    const turn = { ...replica.begin("a"), records: Array<Buffer>(4).fill(Buffer.alloc(1_000_000)) };
    assert.match(replica.refusal("workflow.turn", turn), /allows 2098176$/);
    for (let count = 0; count < 4; count++) replica.call("workflow.turn", { ...turn, rules: 3 });
    assert.match(replica.refusal("workflow.turn", turn), /allows 16777216$/);
  });

  test("a restart joins its parts, and then needs a worker with rules 3", () => {
    const before = RunReplica.with({}, 4);
    const held = before.begin("a");
    assert.match(before.refusal("workflow.carry", part(held, 1)), /part 0 is missing/);
    before.call("workflow.carry", part(held, 0, '{"format":1,'));
    const replica = before.reloaded();
    replica.call("workflow.carry", part(held, 1, '"input":7}'));
    replica.checkInvariants();
    replica.turn(held, "restart");
    assert.deepEqual([replica.get("a").input, replica.state.table(67)?.count], ["7", 0]);
    assert.equal(replica.take(takenKind("w", 1)), undefined);
    assert.equal(replica.take(takenKind("w", 1, true))?.run.restarts, 1);
  });

  test("the parts of a lost worker or a removed run are dropped", () => {
    const replica = RunReplica.with({}, 4);
    const lost = replica.begin("a");
    replica.call("workflow.carry", part(lost, 0));
    for (const ms of [60_000, 60_000]) replica.pass(ms);
    const { held } = must(replica.take());
    assert.match(replica.refusal("workflow.carry", part(lost, 1)), /^FENCED/);
    assert.equal(replica.state.table(67)?.count, 0);
    replica.call("workflow.carry", part(held, 0));
    replica.call("workflow.remove", named("a"));
    assert.equal(replica.state.table(67)?.count, 0);
  });

  test("a restart expires the handled children that earlier turns have named", () => {
    const replica = RunReplica.with({ keepMs: 1_000 }, 4);
    const parent = replica.begin("a");
    replica.turn(replica.begin("{a}1", { parent: parent.session }), "failed");
    replica.turn(parent, "hold", { handled: JSON.stringify([named("{a}1")]) });
    replica.turn(parent, "restart");
    replica.pass(3_000);
    assert.deepEqual(
      replica.list().map(({ id }) => id),
      ["a"],
    );
  });
});
