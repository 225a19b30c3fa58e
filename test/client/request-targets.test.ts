/** One request id for several targets has the same effect with any number of partitions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { session } from "../../src/index.ts";
import { refusal } from "../support/checks.ts";
import { TestNode } from "./test-node.ts";
import { clientOf, ways } from "./ways.ts";

for (const partitions of [1, 4])
  test(`P3: with ${partitions} partitions, an order number takes effect once for each target`, async (t) => {
    const node = await TestNode.start({ partitions, sessions: [session("a"), session("b")] });
    t.after(() => node.stop());
    const once = { requestId: "order-17" };
    // Five names, so that two share one of four partitions.
    const names = ["a", "b", "c", "d", "e"];
    const responses: unknown[] = [];
    for (const way of ways) {
      await using db = await clientOf(node, way);
      for (const name of names) await db.queue(name).create();
      const calls = names.flatMap((name) => [
        db.queue(name).push("x", once),
        db.records().set(name, "x", once),
        db
          .document(name)
          .patch([{ op: "add", path: "/n", value: 1 }], once)
          .then(({ id }) => id),
        db.workflows(name).start(1, once),
        db.workflows("a").start(1, { id: name, ...once }),
        db.workflows("a").start(1, { group: name, ...once }),
        db.atomic((group) => {
          group.records().set(`{${name}}paid`, "x");
          group.queue(name).push("y");
        }, once),
      ]);
      const starts = ["a", "b"].map((kind) => db.sessions(kind).start("x", once));
      responses.push(await Promise.all([...calls, ...starts]));
      for (const name of names) {
        assert.equal((await db.queue(name).count()).waiting, 2);
        assert.equal((await refusal(db.queue(name).push("z", once))).code, "REQUESTREUSED");
        assert.equal((await refusal(db.workflows(name).start(2, once))).code, "REQUESTREUSED");
      }
    }
    assert.deepEqual(responses.slice(1), [responses[0], responses[0]]);
  });
