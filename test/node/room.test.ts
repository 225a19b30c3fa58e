/** Room for operations in hand: who finds none waits in line. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { Backpressure } from "../../src/node/backpressure.ts";

const notCalled = (): void => assert.fail("it has given up");

suite("room for operations in hand (P8)", () => {
  const full = limits.pipelineMaxOperations + 1;

  test("who comes while there is none goes on when there is, first come first served, and nobody overtakes", () => {
    const load = { bytes: 0, operations: full, committed: 0 };
    const room = new Backpressure(load, () => false);
    const done: string[] = [];
    const caller = (name: string): (() => void) => {
      const goOn = (): void => {
        if (!room.admits(goOn)) return;
        done.push(name);
        load.operations++;
      };
      return goOn;
    };
    for (const name of ["a", "b", "c"]) caller(name)();
    assert.deepEqual(done, []);
    room.serve();
    assert.deepEqual(done, [], "there is still no room");
    load.operations = full - 2;
    caller("late")();
    assert.deepEqual(done, [], "the late one waits behind the others");
    room.serve();
    assert.deepEqual(done, ["a", "b"], "as many as there is room for");
    load.operations = 0;
    room.serve();
    assert.deepEqual(done, ["a", "b", "c", "late"]);
    assert.equal(room.waiting, 0);
  });

  test("bytes count as operations do; who gives up is not called; nobody waits to be refused", () => {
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
