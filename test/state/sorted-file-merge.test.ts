import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import type { SortedFile } from "../../src/state/sorted-file-format.ts";
import { fileMaxBytesOf, mergeBytesOf, planMerge } from "../../src/state/merge-plan.ts";
import {
  addRows,
  applied,
  directory,
  liveBytesOf,
  loadRows,
  textOf,
  newStore,
} from "./sorted-file-rows.ts";
import type { Rows } from "./sorted-file-rows.ts";
import { byRound } from "../support/round.ts";

const KB = 1_000;
const MB = 1_000 * KB;
const GB = 1_000 * MB;

function sortedFilesOf(...sizes: readonly number[]): SortedFile[] {
  return sizes.map((bytes, place) => ({
    id: place + 1,
    kind: place === 0 ? "base" : "delta",
    rows: 1,
    bytes,
    checksum: 0,
  }));
}

function split(bytes: number, liveBytes: number): number[] {
  const maxBytes = fileMaxBytesOf(liveBytes);
  const length = Math.ceil(bytes / maxBytes);
  return Array.from({ length }, (_, at) => Math.min(maxBytes, bytes - at * maxBytes));
}

/** Simulates deltas and merges using only their sizes. `merged` returns a merge's output size. */
class Sizes {
  sortedFiles: SortedFile[] = [];
  written = 0;
  mostFiles = 0;
  /** The most files at once with less than half of the maximum size. */
  mostSmallFiles = 0;
  readonly merged: (sizes: readonly number[], withBase: boolean) => number;

  constructor(base: number, merged: Sizes["merged"]) {
    this.sortedFiles = sortedFilesOf(...split(base, base));
    this.merged = merged;
  }

  add(delta: number, liveBytes: number): void {
    const sizes = [...this.sortedFiles.map((file) => file.bytes), delta];
    this.written += delta;
    const plan = planMerge(sortedFilesOf(...sizes), liveBytes);
    if (plan !== undefined) {
      const size = this.merged(sizes.slice(plan.from, plan.to), plan.from === 0);
      sizes.splice(plan.from, plan.to - plan.from, ...split(size, liveBytes));
      this.written += size;
    }
    this.sortedFiles = sortedFilesOf(...sizes);
    this.mostFiles = Math.max(this.mostFiles, sizes.length);
    const small = sizes.filter((size) => 2 * size < fileMaxBytesOf(liveBytes));
    this.mostSmallFiles = Math.max(this.mostSmallFiles, small.length);
  }

  total(): number {
    return this.sortedFiles.reduce((sum, file) => sum + file.bytes, 0);
  }
}

const sum = (sizes: readonly number[]): number => sizes.reduce((all, size) => all + size, 0);

suite("planning a merge", () => {
  test("plans no merge for zero or one sorted file, little garbage, or few deltas", () => {
    assert.equal(planMerge([], 0), undefined);
    assert.equal(
      planMerge(sortedFilesOf(100 * MB), 0),
      undefined,
      "one run alone is not written again",
    );
    assert.equal(planMerge(sortedFilesOf(GB, 900 * MB), GB), undefined);
    assert.equal(planMerge(sortedFilesOf(limits.mergeMinBytes - 1, 1), 0), undefined);
    const few = sortedFilesOf(...Array.from({ length: limits.deltasMaxCount + 1 }, () => KB));
    assert.equal(planMerge(few, 17 * KB), undefined);
  });

  test("merges all sorted files into a base above twice the live bytes plus mergeMinBytes", () => {
    const over = sortedFilesOf(GB, 900 * MB, 100 * MB + limits.mergeMinBytes, 1);
    assert.deepEqual(planMerge(over, GB), { from: 0, to: 4, freesSpace: true });
    assert.deepEqual(planMerge(sortedFilesOf(100 * MB, 1), 0), {
      from: 0,
      to: 2,
      freesSpace: true,
    });
  });

  test("with too many deltas, merges the small ones and leaves a large base alone", () => {
    const small = Array.from({ length: limits.deltasMaxCount }, () => 100 * KB);
    assert.deepEqual(planMerge(sortedFilesOf(GB, 10 * MB, ...small), GB), {
      from: 2,
      to: 18,
      freesSpace: false,
    });
    assert.deepEqual(planMerge(sortedFilesOf(GB, KB, ...small), GB), {
      from: 1,
      to: 18,
      freesSpace: false,
    });
    assert.deepEqual(planMerge(sortedFilesOf(MB, KB, ...small), 20 * MB), {
      from: 0,
      to: 18,
      freesSpace: false,
    });
  });

  test("a merge reads at most mergeFilesMaxCount sorted files, oldest first", () => {
    const many = sortedFilesOf(...Array.from({ length: 200 }, () => MB));
    assert.deepEqual(planMerge(many, 0), {
      from: 0,
      to: limits.mergeFilesMaxCount,
      freesSpace: true,
    });
  });

  test("doubling a 1 GB state with new rows keeps few sorted files and write amplification below 9", () => {
    const sizes = new Sizes(GB, sum);
    const rounds = 10_000;
    for (let round = 1; round <= rounds; round++) sizes.add(100 * KB, GB + round * 100 * KB);
    const amplification = sizes.written / (rounds * 100 * KB);
    assert.ok(amplification < 9, `written ${amplification.toFixed(1)} times`);
    assert.ok(sizes.mostFiles <= limits.deltasMaxCount + 10, `${sizes.mostFiles} runs`);
    assert.ok(sizes.mostSmallFiles <= limits.deltasMaxCount + 2, `${sizes.mostSmallFiles} small`);
  });

  test("does not merge large deltas until there are twice the usual maximum", () => {
    const sizes = new Sizes(128 * MB, sum);
    // One file, as in a state of 10 GB.
    sizes.sortedFiles = sortedFilesOf(128 * MB);
    for (let round = 1; round <= 2 * limits.deltasMaxCount; round++) sizes.add(128 * MB, 10 * GB);
    assert.equal(sizes.written, 2 * limits.deltasMaxCount * 128 * MB);
    sizes.add(128 * MB, 10 * GB);
    // Fifteen of them fit into one file.
    assert.equal(sizes.sortedFiles.length, 2 * limits.deltasMaxCount + 2 - 14);
  });

  test("a state that grows ten thousandfold keeps few files, each a fifth of it at most", () => {
    const sizes = new Sizes(MB, sum);
    for (let live = 2 * MB; live <= 10 * GB; live += MB) {
      sizes.add(MB, live);
      assert.equal(mergeBytesOf(sizes.sortedFiles, live), fileMaxBytesOf(live));
    }
    const amplification = sizes.written / (10 * GB);
    assert.ok(amplification < 9, `written ${amplification.toFixed(1)} times`);
    assert.ok(sizes.mostFiles <= limits.deltasMaxCount + 10, `${sizes.mostFiles} runs`);
    assert.ok(sizes.mostSmallFiles <= limits.deltasMaxCount + 2, `${sizes.mostSmallFiles} small`);
  });

  test("overwriting a few hot rows keeps write amplification below 2 and never rewrites the base", () => {
    const sizes = new Sizes(GB, (merged, withBase) => {
      assert.ok(!withBase, "the base is written again");
      return Math.max(...merged);
    });
    for (let round = 1; round <= 10_000; round++) sizes.add(100 * KB, GB);
    const amplification = sizes.written / (10_000 * 100 * KB);
    assert.ok(amplification < 2, `written ${amplification.toFixed(1)} times`);
    assert.ok(sizes.mostFiles <= limits.deltasMaxCount + 5);
  });

  test("overwriting the whole state keeps write amplification below 8 and disk usage bounded", () => {
    const live = 100 * MB;
    const sizes = new Sizes(live, (merged) => Math.min(sum(merged), live));
    for (let round = 1; round <= 10_000; round++) {
      sizes.add(MB, live);
      assert.ok(sizes.total() <= 2 * live + limits.mergeMinBytes);
    }
    const amplification = sizes.written / (10_000 * MB);
    assert.ok(amplification < 8, `written ${amplification.toFixed(1)} times`);
  });
});

/** Applies rounds of changes on a simulated disk, and measures disk usage at every operation. */
async function mostOnDisk(rounds: number, changesOf: (round: number) => Rows) {
  const { world, store } = await newStore();
  const { disk } = world;
  const empty = disk.freeBytesSync("/data");
  let live: Rows = new Map();
  let liveBytes = 0;
  let largest = 0;
  let over = 0;
  let written = 0;
  let given = 0;
  disk.onOperation = ({ kind, length = 0 }) => {
    if (kind === "write") written += length;
    over = Math.max(over, empty - disk.freeBytesSync("/data") - 3 * liveBytes - 2 * largest);
  };
  for (let round = 0; round < rounds; round++) {
    const changes = changesOf(round);
    const before = liveBytes;
    live = applied(live, changes);
    const bytes = [...changes].reduce(
      (all, [name, value]) => all + name.length + (value?.length ?? 0) + 10,
      0,
    );
    largest = Math.max(largest, bytes);
    given += bytes;
    liveBytes = Math.max(before, liveBytesOf(live));
    await addRows(world, store, changes, { round });
    // A merge reads the earlier data, so the earlier live size sets the bound while it runs.
    await world.clock.drive(store.maybeMerge(liveBytesOf(live)));
    liveBytes = liveBytesOf(live);
    const bound = 2 * liveBytes + limits.mergeMinBytes;
    assert.ok(
      store.checkpointBytes <= bound + 4_096,
      `round ${round}: ${store.checkpointBytes} of ${bound}`,
    );
  }
  const final = await loadRows(world, store);
  assert.equal(textOf(final), textOf(live));
  await store.close();
  return { over, written, given, final, checkpointBytes: store.checkpointBytes };
}

function body(round: number, bytes: number): string {
  return String(round).padEnd(bytes, "b");
}

suite("P8: disk usage stays below 3 × live bytes plus a constant", () => {
  const constant = 1.5 * limits.mergeMinBytes + 64 * KB;

  test("disk usage stays bounded with one permanent row and constant overwrites of others", async () => {
    const { over, final, checkpointBytes } = await mostOnDisk(
      byRound({ short: 60, long: 300 }),
      (round) => {
        const changes = new Map<string, string>();
        if (round === 0) changes.set("1/immortal", body(0, 1_000));
        for (let i = 0; i < 10; i++) changes.set(`1/${i}`, body(round, 10 * KB));
        return changes;
      },
    );
    assert.equal(final.get("1/immortal"), body(0, 1_000));
    assert.ok(over <= constant, `${over} bytes over three times the live bytes`);
    assert.ok(checkpointBytes < 1.4 * MB, `${checkpointBytes} bytes for 100 KB that live`);
  });

  test("disk usage and write amplification stay bounded when a 3 MB state is overwritten", async () => {
    const { over, written, given } = await mostOnDisk(
      byRound({ short: 100, long: 200 }),
      (round) => {
        const changes = new Map<string, string>();
        if (round === 0) {
          for (let i = 0; i < 300; i++) changes.set(`1/${i}`, body(0, 10 * KB));
        }
        for (let i = 0; i < 10; i++)
          changes.set(`1/${(round * 7 + i * 31) % 300}`, body(round, 10 * KB));
        return changes;
      },
    );
    assert.ok(over <= constant, `${over} bytes over three times the live bytes`);
    assert.ok(written < 5 * given, `${written} bytes written for ${given}`);
  });

  test("disk usage stays bounded when the state twice grows to 3 MB and is deleted", async () => {
    const { over, final, checkpointBytes } = await mostOnDisk(240, (round) => {
      const changes = new Map<string, string | undefined>();
      const phase = round % 120;
      for (let i = 0; i < 5; i++) {
        const name = `1/${(phase % 60) * 5 + i}`;
        changes.set(name, phase < 60 ? body(round, 10 * KB) : undefined);
      }
      return changes;
    });
    assert.equal(final.size, 0);
    assert.ok(over <= constant, `${over} bytes over three times the live bytes`);
    assert.ok(checkpointBytes <= limits.mergeMinBytes);
  });

  test("merging small deltas does not rewrite a much larger base", async () => {
    const { world, store } = await newStore();
    const base = new Map(Array.from({ length: 400 }, (_, i) => [`1/${i}`, body(i, 10 * KB)]));
    await addRows(world, store, base);
    let live: Rows = base;
    for (let round = 0; round < 100; round++) {
      const changes = new Map([[`2/${round}`, body(round, 500)]]);
      live = applied(live, changes);
      await addRows(world, store, changes);
      await world.clock.drive(store.maybeMerge(liveBytesOf(live)));
      assert.equal(store.sortedFiles[0]?.id, 1, `round ${round}: ${directory} has a new base`);
      assert.ok(store.sortedFiles.length <= limits.deltasMaxCount + 1);
    }
    assert.equal(textOf(await loadRows(world, store)), textOf(live));
  });
});
