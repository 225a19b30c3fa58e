import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { FigureName } from "./figures.ts";
import {
  type Conditions,
  judgeArchiving,
  judgeGrowth,
  judgeIdling,
  judgeRestart,
} from "./verdict.ts";

const mebibyte = 2 ** 20;
const segmentBytes = 16 * mebibyte;

/** Judges one value a second, with a load of six seconds: two values for each third. */
function faultsOf(figure: FigureName, values: number[], more: Partial<Conditions> = {}): string[] {
  const samples = values.map((value, at) => ({ ms: 1_000 * at, values: { [figure]: value } }));
  const conditions = { loadMs: 6_000, segmentBytes, changesDocuments: false, minimumRises: {} };
  return judgeGrowth({ name: "n1", samples }, { ...conditions, ...more }).map(({ text }) => text);
}

function mebibytes(...values: number[]): number[] {
  return values.map((value) => value * mebibyte);
}

describe("the soak's verdict", () => {
  it("allows a peak to rise by 10 % and one unit, and no more", () => {
    assert.deepEqual(faultsOf("disk", mebibytes(0, 0, 100, 50, 126, 50)), []);
    assert.deepEqual(faultsOf("disk", mebibytes(0, 0, 100, 50, 127, 50)), [
      "n1: disk, less history: the peak grew from 100.0 MiB to 127.0 MiB; 126.0 MiB allowed",
    ]);
  });

  it("ignores the first third and the idle phase", () => {
    assert.deepEqual(faultsOf("descriptors", [1, 1, 30, 30, 30, 30, 900]), []);
    assert.equal(faultsOf("descriptors", [900, 900, 30, 30, 50, 50]).length, 1);
  });

  it("lets checkpoint files rise until their merge is due, and no further", () => {
    assert.deepEqual(faultsOf("runs", [1, 5, 8, 10, 14, 20]), []);
    assert.deepEqual(faultsOf("runs", [1, 5, 19, 21, 2, 5]), [
      "n1: most checkpoint files in a partition: the peak is 21; 20 allowed",
    ]);
  });

  it("accepts a sawtooth, and rejects a log that is never freed", () => {
    assert.deepEqual(faultsOf("segments", [1, 3, 1, 2, 3, 1]), []);
    assert.equal(faultsOf("segments", [1, 2, 3, 4, 5, 6]).length, 1);
  });

  it("allows the heap a segment only while documents change", () => {
    const heap = mebibytes(30, 30, 30, 30, 40, 40);
    assert.equal(faultsOf("heap", heap).length, 1);
    assert.deepEqual(faultsOf("heap", heap, { changesDocuments: true }), []);
  });

  it("lets counters and the history of documents rise", () => {
    for (const figure of ["history", "rounds", "written", "operations"] as const)
      assert.deepEqual(faultsOf(figure, mebibytes(1, 20, 40, 60, 80, 100)), []);
  });

  it("rejects a run with too little work or without samples in a third", () => {
    const minimumRises = { operations: 20 };
    assert.deepEqual(faultsOf("operations", [0, 10, 20, 30, 40, 50], { minimumRises }), []);
    assert.match(faultsOf("operations", [0, 10, 20, 30, 40, 49], { minimumRises }).join(), /19/);
    assert.deepEqual(faultsOf("rows", [1, 1, 1, 1]), ["n1: rows: a third has no sample"]);
  });

  it("rejects an idle node that checkpoints, writes or spins", () => {
    const calm = { name: "n1", rounds: 0, logBytes: 0, diskBytes: 8_192, cpuPercent: 2 };
    assert.deepEqual(judgeIdling(calm), []);
    for (const work of [{ rounds: 1 }, { logBytes: 1 }, { diskBytes: 40_960 }, { cpuPercent: 30 }])
      assert.equal(judgeIdling({ ...calm, ...work }).length, 1);
  });

  it("requires an archive to catch up", () => {
    const calm = { name: "n1", lagSeconds: 0, lagMaxSeconds: 0, heldBytes: 0, isWorking: true };
    assert.deepEqual(judgeArchiving(calm), []);
    for (const fault of [{ lagSeconds: 0.1 }, { heldBytes: 1 }, { isWorking: false }])
      assert.equal(judgeArchiving({ ...calm, ...fault }).length, 1);
  });

  it("judges a restart by its CPU time", () => {
    assert.deepEqual(judgeRestart({ firstCpuMs: 500, cpuMs: 900, wallMs: 60_000 }, 2 ** 24), []);
    assert.equal(judgeRestart({ firstCpuMs: 500, cpuMs: 5_000, wallMs: 5_000 }, 2 ** 24).length, 1);
  });
});
