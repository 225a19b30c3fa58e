/** The order of answers is tested on the wire; this is about their memory. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ReplyQueue } from "../../src/server/reply-queue.ts";

function settled(queue: ReplyQueue, tag: number): WeakRef<object> {
  const outcome = { kind: "done" } as const;
  queue.settle(tag, outcome);
  return new WeakRef(outcome);
}

suite("the queue of replies", () => {
  test("P8: frees an answer once it is written, although later ones still wait", async () => {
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
