/** The overlay behaves like a copy of the underlying file system, and never modifies it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { FileSystem } from "../../../src/base/files/file-system.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { OverlayFileSystem } from "../../../src/base/files/overlay-file-system.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { byRound } from "../../support/round.ts";

function filled(): FileSystem {
  const files = new MemoryFileSystem();
  files.makeDirectorySync("d");
  files.openSync("d/0", "create").writeSync(Buffer.alloc(150_000, "lower"), 0);
  files.openSync("d/1", "create").writeSync(Buffer.from("short"), 0);
  return files;
}

function contents(files: FileSystem): [string, Buffer][] {
  return files.listSync("d").map((name) => {
    const file = files.openSync(`d/${name}`, "read");
    const bytes = Buffer.alloc(file.sizeSync() + 9, 0xff);
    return [name, bytes.subarray(0, file.readSync(bytes, 0))];
  });
}

function outcomeOf(act: () => void): unknown {
  try {
    return act();
  } catch (error) {
    return (error as { code: string }).code;
  }
}

suite("OverlayFileSystem", () => {
  test("an overlay matches a real copy under random writes, renames and removals", () => {
    for (let seed = 1; seed <= byRound({ short: 4, long: 20 }); seed++) {
      const random = new SeededRandom(seed);
      const lower = filled();
      const [overlay, copy] = [new OverlayFileSystem(lower), filled()];
      for (let step = 0; step < 20; step++) {
        const [from, to] = [`d/${randomBelow(random, 2)}`, `d/${2 + randomBelow(random, 2)}`];
        const bytes = Buffer.alloc(1 + randomBelow(random, 100_000), step + 1);
        const position = randomBelow(random, 200_000);
        const acts = [
          (files: FileSystem) => files.openSync(from, "write").writeSync(bytes, position),
          (files: FileSystem) => files.openSync(to, "write").writeSync(bytes, position),
          (files: FileSystem) => files.openSync(from, "create").closeSync(),
          (files: FileSystem) => files.renameSync(from, to),
          (files: FileSystem) => files.unlinkSync(to),
        ];
        const act = acts[randomBelow(random, acts.length)];
        assert.equal(
          outcomeOf(() => act?.(overlay)),
          outcomeOf(() => act?.(copy)),
        );
        assert.deepEqual(contents(overlay), contents(copy), `seed ${seed}`);
      }
      assert.deepEqual(contents(lower), contents(filled()));
    }
  });
});
