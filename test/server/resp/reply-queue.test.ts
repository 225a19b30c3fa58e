/** Memory use of queued replies. Their order is tested at the protocol level. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { ReplyQueue } from "../../../src/server/resp/reply-queue.ts";
import { isFreed } from "../../support/garbage.ts";

function settled(queue: ReplyQueue, tag: number): WeakRef<object> {
  const outcome = { kind: "done" } as const;
  queue.settle(tag, outcome);
  return new WeakRef(outcome);
}

suite("the reply queue", () => {
  test("P8: a reply is freed once it is written, even while later replies are pending", async () => {
    const queue = new ReplyQueue(
      () => {},
      () => true,
    );
    const first = queue.expect(() => {});
    queue.expect(() => {});
    const answer = settled(queue, first);
    assert.deepEqual([await isFreed(answer), queue.length], [true, 1]);
  });
});
