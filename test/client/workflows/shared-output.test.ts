/** When a worker writes the output of its runs. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import type { Caller } from "../../../src/client/caller.ts";
import {
  type EmittingRun,
  SharedOutput,
} from "../../../src/client/workflows/runner/work/shared-output.ts";

/** No write is ever answered. */
function stalledOutput() {
  const clock = new VirtualClock();
  const writes: string[] = [];
  const scheduled: string[] = [];
  const call = (_: string, { runs }: { runs: string }) => new Promise(() => void writes.push(runs));
  const shared = new SharedOutput({ clock, channel: { call } } as unknown as Caller);
  const run = (name: string): EmittingRun => ({
    take: () => name,
    schedule: () => void scheduled.push(name),
    settle() {},
  });
  return { clock, shared, run, writes, scheduled };
}

suite("the shared output of a worker", () => {
  test("a write collects runs for 2 ms, and then overlaps the unanswered one before it", async () => {
    const { clock, shared, run, writes } = stalledOutput();
    for (const name of ["a", "b", "c"]) {
      assert.deepEqual(writes, name === "a" ? [] : ["[a]"]);
      shared.add(run(name));
      await clock.advance(name === "a" ? 0 : 1);
    }
    assert.deepEqual(writes, ["[a]", "[b,c]"]);
  });

  test("deferred runs share one timer, which ends with the last of them", async (t) => {
    const { clock, shared, run, scheduled } = stalledOutput();
    const after = t.mock.method(clock, "after");
    const [a, b, c] = [run("a"), run("b"), run("c")];
    shared.defer(a, 10);
    shared.defer(b, 25);
    shared.defer(c, 5);
    shared.forget(a);
    assert.equal(after.mock.callCount(), 1);
    await clock.advance(10);
    assert.deepEqual(scheduled, ["b", "c"]);
    shared.defer(a, 10);
    const cancel = t.mock.method(must(after.mock.calls[1]?.result), "cancel");
    shared.forget(a);
    assert.equal(cancel.mock.callCount(), 1);
  });
});
