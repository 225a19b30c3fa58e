/** A restored node rebuilds tasks, replies and groups of runs from the rows of a checkpoint. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { json, queue, workflow, type WorkflowFunction } from "../../../src/index.ts";
import { MessageSender } from "../../../src/node/message-sender.ts";
import { bytesOf, restored } from "../../node/backup/backup-world.ts";
import { sampleWorld } from "./stored-workflow.ts";

const calls = queue("calls", { schema: json<string>(), result: json<string>() });
const asking = workflow("asking");
const ask: WorkflowFunction = (ctx) => ctx.task("ask", calls, ctx.id);

suite("runs in a restored backup", () => {
  for (const partitions of [4, 12])
    test(`tasks, undelivered replies and groups go on in ${partitions} partitions`, async (t) => {
      await using before = await sampleWorld();
      const send = t.mock.method(MessageSender.prototype, "send", () => {});
      const ids = ["a", "b", "c"].flatMap((group) => [3, 1, 2].map((at) => `{${group}}${at}`));
      await before.db.queue(calls).create();
      before.db.workflows(asking).work(ask);
      for (const id of ids)
        await before.db.workflows(asking).start(null, { id, group: id.charAt(1) });
      await before.world.clock.advance(0);
      const first = must(await before.db.queue(calls).pop());
      await first.ack({ result: first.value });
      const backup = await bytesOf(before.world.node.backups.stream());
      send.mock.restore();

      await using after = await sampleWorld(await restored(backup, { partitions }));
      const asked = [first.value];
      after.db.workflows(asking).work(ask);
      after.db.queue(calls).work(({ value }) => (asked.push(value), value));
      await after.world.clock.advance("5s");
      for (const id of ids) assert.equal((await after.db.workflows(asking).get(id)).result, id);
      assert.deepEqual(
        asked.toSorted((a, b) => a.charCodeAt(1) - b.charCodeAt(1)),
        ids,
      );
    });

  test("a call fails if the backup copied its queue before the push, and a retry pushes again", async () => {
    const run = { workflow: "asking", id: "r" };
    await using pushed = await sampleWorld();
    await using before = await sampleWorld();
    for (const { db } of [pushed, before]) {
      await db.queue(calls).create();
      await db.workflows(asking).start(null, { id: "r" });
    }
    pushed.db.workflows(asking).work(ask);
    await pushed.world.clock.advance(0);
    const records = (await pushed.world.call("workflow.history", run)).records.slice(1);
    await before.world.call("workflow.define", { workflow: "asking" });
    const { sessions } = await before.world.call("session.take", { kinds: ["workflow asking"] });
    const { session, epoch } = must(sessions[0]);
    await before.world.call("workflow.turn", { session, epoch, seen: 0, records, next: "waiting" });

    await using after = await sampleWorld(
      await restored(await bytesOf(before.world.node.backups.stream())),
    );
    const runs = after.db.workflows(asking);
    runs.work(ask);
    after.db.queue(calls).work(() => "answer");
    await after.world.clock.advance("5s");
    assert.match(String((await runs.get("r")).error?.message), /queue "calls" is lost/);
    await runs.retry("r");
    await after.world.clock.advance(0);
    assert.equal((await runs.get("r")).result, "answer");
  });
});
