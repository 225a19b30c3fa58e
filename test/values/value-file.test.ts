import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FileIndex } from "../../src/values/files/file-index.ts";
import { ValueFile } from "../../src/values/files/value-file.ts";

suite("a value file", () => {
  test("is indexed, listed, renamed and dropped in that order only", () => {
    const file = new ValueFile({ segment: 1, pack: 0, checkedAtMs: 0 });
    const steps = [
      () => file.markReleased(4_096, FileIndex.of([])),
      () => file.markIndexed(),
      () => file.markListed(),
      () => file.markRenamed(),
      () => file.markDropped(),
    ];
    for (const step of steps) {
      for (const other of steps) if (other !== step) assert.throws(other, /cannot become/);
      step();
    }
  });

  test("stays pinned until its last use has ended, even by a failure", async () => {
    const file = new ValueFile({ segment: 1, pack: 1, checkedAtMs: 0 });
    file.pin();
    const use = file.whilePinned(() => Promise.reject(new Error("EIO")));
    file.unpin();
    assert.ok(file.isPinned);
    await assert.rejects(use, /EIO/);
    assert.throws(() => file.unpin(), /more pins than it has/);
  });
});
