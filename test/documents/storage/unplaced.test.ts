/** Tracks where transactions are stored in history until they get a position in the order. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { Unplaced } from "../../../src/documents/storage/unplaced.ts";
import { TimeSlice } from "../../../src/state/time-slice.ts";

suite("unplaced transactions", () => {
  const count = 3_000;

  function filled(): Unplaced {
    const unplaced = new Unplaced();
    // The two sources alternate.
    for (let n = 1; n <= count; n++) {
      unplaced.add("a", n, 2 * n - 1);
      unplaced.add("b", n, 2 * n);
    }
    return unplaced;
  }

  test("tracks the lowest unplaced transaction, in whatever order transactions are placed", () => {
    const unplaced = filled();
    assert.equal(unplaced.lowest, 1);
    for (let id = count; id > 1_500; id--) assert.equal(unplaced.place("a", id), 2 * id - 1);
    assert.equal(unplaced.lowest, 1);
    for (let id = 1; id <= 1_500; id++) assert.equal(unplaced.place("a", id), 2 * id - 1);
    assert.equal(unplaced.lowest, 2);
    for (let id = 1; id <= 1_100; id++) unplaced.place("b", id);
    assert.equal(unplaced.lowest, 2_202);
    unplaced.removeAbove("b", 1_100);
    assert.equal(unplaced.lowest, Infinity);
  });

  test("placing a transaction can be repeated or undone until its checkpoint is written", async () => {
    const unplaced = filled();
    assert.equal(unplaced.place("b", 2_048), 4_096);
    assert.equal(unplaced.place("b", 2_048), 4_096);
    assert.equal(unplaced.place("a", 1), 1);
    assert.equal(unplaced.lowest, 2);
    await unplaced.giveBack(new TimeSlice(new SystemClock()));
    assert.equal(unplaced.lowest, 1);
    unplaced.place("a", 1);
    unplaced.written();
    assert.throws(() => unplaced.place("a", 1), /transaction 1 of a must be in history/);
  });
});
