/** Users see the state machines' errors reworded, while the stored texts keep their bytes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { rewordedText } from "../../src/machines/error-wording.ts";
import { TestNode } from "./test-node.ts";
import { clientOf, ways } from "./ways.ts";

const storedOutcomesTable = 10;

function storedOutcomes({ host }: TestNode): string[] {
  const table = must(host.partitions[0]?.state.table(storedOutcomesTable));
  const rows: string[] = [];
  table.each((at) => {
    rows.push(table.slab.buffer(at).toString("latin1", table.bodyStart(at), table.bodyEnd(at)));
  });
  return rows;
}

suite("the wording of stored errors", () => {
  for (const way of ways)
    test(`an error and its repeat are reworded ${way}, and stored in the released words`, async () => {
      await using node = await TestNode.start({ partitions: 1 });
      await using db = await clientOf(node, way);
      await db.queue("jobs").create();
      const message = /priority 1 is out of range; queue "jobs" is of type fifo and accepts only/;
      for (let attempt = 0; attempt < 2; attempt++) {
        const push = db.queue("jobs").push("a", { priority: 1, requestId: "push" });
        await assert.rejects(push, { code: "PRIORITYOUTOFRANGE", message });
        const group = db.atomic((all) => void all.queue("jobs").push("a", { priority: 1 }), {
          requestId: "group",
        });
        await assert.rejects(group, { code: "EXECABORT", message });
      }
      const released =
        'priority 1 does not go into queue "jobs": it is of type fifo and takes priority 0 only';
      assert.deepEqual(
        storedOutcomes(node).map((row) => row.slice(-released.length)),
        [released, released],
      );
    });

  for (const way of ways)
    test(`the error for a missing queue or kind names create() ${way}`, async () => {
      await using node = await TestNode.start({ partitions: 1 });
      await using db = await clientOf(node, way);
      await assert.rejects(db.queue("x").push("a"), {
        message: `there is no queue "x"; create it with the queue's create()`,
      });
      await assert.rejects(db.sessions("k").new("a"), {
        message: "there is no session kind named k; create it with the kind's create()",
      });
    });

  test("the errors that no transcript shows are reworded too", () => {
    for (const [stored, shown] of Object.entries({
      'queue "q" has 0 tasks and no room for 3 more; its greatest size is 2':
        'queue "q" has 0 tasks and cannot accept 3 more; the limit is 2',
      'queue "q" has tasks in 9 groups, the limit':
        'queue "q" has tasks in 9 groups, which is the limit',
      'queue "q" is not made: the partition has 9 queues, the limit':
        'queue "q" was not created: the partition has 9 queues, which is the limit',
      "kind k is not created: there are 9 kinds, the limit":
        "kind k was not created: there are 9 kinds, which is the limit",
      "kind k cannot have number 5, which kind l has":
        "kind k cannot have number 5, because kind l already uses it",
      "the group was applied before": "the group was already applied",
    }))
      assert.equal(rewordedText(stored), shown);
  });

  test("a user's text inside an error stays untouched", () => {
    const session = "session {a has epoch 1; the request's is $1}0000000000000008";
    assert.equal(
      rewordedText(`${session} has epoch 2; the request's is 3`),
      `${session} has epoch 2, but the request has epoch 3`,
    );
    for (const text of [
      'there is no queue "is not made"',
      'there is no run "the lease of task 1 does not hold"',
      `${session} is active, not dead`,
    ])
      assert.equal(rewordedText(text), text);
  });
});
