/** Memory use of queued replies. Their order is tested at the protocol level. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ReplyQueue } from "../../../src/server/resp/reply-queue.ts";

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
    await turn();
    setFlagsFromString("--expose-gc");
    (runInNewContext("gc") as () => void)();
    assert.deepEqual([answer.deref(), queue.length], [undefined, 1]);
  });
});
