/** Backpressure on operations in flight: callers queue up while the node has no capacity. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { Backpressure } from "../../../src/node/requests/backpressure.ts";

const notCalled = (): void => assert.fail("a caller that left was resumed");

suite("backpressure on operations in flight (P8)", () => {
  const full = limits.pipelineMaxOperations + 1;

  test("callers that wait for capacity resume in arrival order, and later callers cannot overtake", () => {
    const load = { bytes: 0, operations: full, committed: 0 };
    const room = new Backpressure(load, () => false);
    const done: string[] = [];
    const caller = (name: string): (() => void) => {
      const resume = (): void => {
        if (!room.admits(resume)) return;
        done.push(name);
        load.operations++;
      };
      return resume;
    };
    for (const name of ["a", "b", "c"]) caller(name)();
    assert.deepEqual(done, []);
    room.serve();
    assert.deepEqual(done, [], "there is still no capacity");
    load.operations = full - 2;
    caller("late")();
    assert.deepEqual(done, [], "the late caller waits for the others");
    room.serve();
    assert.deepEqual(done, ["a", "b"], "only as many as the capacity allows");
    load.operations = 0;
    room.serve();
    assert.deepEqual(done, ["a", "b", "c", "late"]);
    assert.equal(room.waiting, 0);
  });

  test("backpressure counts bytes, skips callers that left, and does not delay a rejection", () => {
    const load = { bytes: limits.pipelineMaxBytes + 1, operations: 1, committed: 0 };
    let refuses = false;
    const room = new Backpressure(load, () => refuses);
    assert.equal(room.admits(notCalled), false);
    room.leave(notCalled);
    refuses = true;
    assert.equal(
      room.admits(() => {}),
      true,
    );
    room.serve();
  });
});
