/** A growing log with large batches does not fill its new segments with zeros. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { DiskError } from "../../simulator/disk-error.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { type WalRun, copyOf, directory, newDisk, openRun, segmentBytes } from "./wal-disk.ts";

const largeBytes = 2_500;

function sparseTest(title: string, body: (run: WalRun) => Promise<void>): void {
  void test(title, () =>
    withLimits({ walSparseBatchBytes: 2_000 }, async () => {
      await using run = await openRun(newDisk());
      await run.settle();
      await body(run);
    }),
  );
}

async function append(run: WalRun, bytes: number): Promise<void> {
  const index = run.wal.group(1).lastIndex + 1;
  run.wal.stageEntry(1, index, 1, Buffer.alloc(bytes, index));
  assert.ok(await run.flush());
}

/** Appends until `count` more segments have begun. Returns how many were filled with zeros. */
async function grow(run: WalRun, { count, bytes }: { count: number; bytes: number }) {
  let filled = 0;
  run.disk.files.onOperation = (operation) => {
    if (operation.kind === "write" && operation.path.includes("spare"))
      filled += Number(operation.length === segmentBytes);
  };
  for (const end = run.wal.activeSegment + count; run.wal.activeSegment < end; await run.settle())
    await append(run, bytes);
  return filled;
}

suite("sparse segments", () => {
  sparseTest("follow a segment of large batches, and not one of small batches", async (run) => {
    assert.equal(await grow(run, { count: 4, bytes: largeBytes }), 0);
    assert.equal(await grow(run, { count: 4, bytes: 300 }), 4);
  });

  sparseTest("are not used near the reserve", async (run) => {
    const { files } = run.disk;
    files.capacityBytes -= files.freeBytesSync(directory) - 1.5 * segmentBytes;
    assert.equal(await grow(run, { count: 1, bytes: largeBytes }), 1);
  });

  test("are not used on a file system that would fill the hole", async () => {
    // The simulated disk counts holes as used, as NTFS and exFAT do.
    const length = 2 * 1_048_576;
    await using run = await openRun(newDisk(), { segmentBytes: length });
    await run.settle();
    let holeBytes = 0;
    run.disk.files.onOperation = (operation) => {
      if (operation.kind === "write" && operation.length === 1)
        holeBytes = Math.max(holeBytes, operation.position ?? length);
    };
    for (; run.wal.activeSegment < 3; await run.settle()) await append(run, 200_000);
    assert.ok(holeBytes <= length / 4, `the log made a hole of ${holeBytes} bytes`);
    assert.doesNotMatch(run.disk.files.paths().join(), /\.tmp/);
  });

  for (const [on, code] of [
    ["create", "EMFILE"],
    ["write", "ENOSPC"],
  ] as const)
    sparseTest(`give way to the spare after ${code}, and leave no file`, async (run) => {
      run.disk.files.fail({ on, code, path: /\.tmp$/ });
      assert.equal(await grow(run, { count: 1, bytes: largeBytes }), 1);
      assert.doesNotMatch(run.disk.files.paths().join(), /\.tmp/);
    });

  sparseTest("get the space of the spare when another program fills the disk", async (run) => {
    await grow(run, { count: 1, bytes: largeBytes });
    const { files } = run.disk;
    files.capacityBytes -= files.freeBytesSync(directory);
    // The simulated disk counts holes as used.
    files.onOperation = ({ kind, path }) => {
      if (kind === "write" && files.freeBytesSync(directory) === 0)
        throw new DiskError("ENOSPC", kind, path);
    };
    for (let count = 0; count < 3; count++) {
      await append(run, 100);
      await run.settle();
    }
    files.onOperation = undefined;
  });

  sparseTest("P1: keep every confirmed entry over a power cut at any operation", async (run) => {
    const cuts: { disk: WalRun["disk"]; confirmed: number }[] = [];
    let confirmed = 0;
    run.disk.files.onOperation = () => {
      for (let count = 0; count < 4; count++) cuts.push({ disk: copyOf(run.disk), confirmed });
    };
    for (; run.wal.activeSegment < 3; confirmed++) await append(run, largeBytes);
    run.disk.files.onOperation = undefined;
    for (const [seed, cut] of cuts.entries()) {
      cut.disk.files.crash(new SeededRandom(seed));
      cut.disk.files.restart();
      await using again = await openRun(cut.disk);
      assert.ok(again.wal.group(1).lastIndex >= cut.confirmed, `cut ${seed}`);
      await append(again, largeBytes);
    }
  });
});
