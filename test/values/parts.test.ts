/** The pure parts of values on disk. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { eventSummary } from "../../src/machines/sessions/event-summary.ts";
import { cacheBytesOf } from "../../src/node/memory-budget.ts";
import { AnswerValues, cacheMiss } from "../../src/values/answer-values.ts";
import { FileIndex } from "../../src/values/files/file-index.ts";
import { FileMap } from "../../src/values/files/file-map.ts";
import { planPacks } from "../../src/values/files/compaction-plan.ts";
import { referenceBefore, writeReference } from "../../src/values/reference.ts";
import { ValueCache } from "../../src/values/value-cache.ts";
import { testValueOptions } from "../support/value-options.ts";
import { EntryIndex } from "../../src/wal/entry-index.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

const at = (position: number, offset = 0, partition = 0) => ({
  partition,
  position,
  offset,
  length: 1_000,
  checksum: 0,
});

/** Plans for files of 100 bytes with these live bytes; a negative number cannot be copied. */
function plan(lives: readonly number[], isDiskShort = false, maxBytes = 100): number[][] {
  const files = lives.map((live) => ({ bytes: 100, liveBytes: Math.abs(live), mayCopy: live > 0 }));
  const shortage = isDiskShort ? { deadRatio: 1 / 16, deadMinBytes: 0 } : undefined;
  return planPacks(files, { segmentBytes: 100, maxBytes: () => maxBytes, shortage }).map((pack) =>
    pack.map(({ liveBytes }) => liveBytes),
  );
}

suite("the plan of a pass", () => {
  test("is empty while there are few dead bytes, unless the disk is short", () => {
    assert.deepEqual(plan([30, 100, 20]), []);
    assert.deepEqual(plan([30, 100, 20], true), [[20], [30]]);
  });

  test("takes the emptiest files, and no more than it needs", () => {
    assert.deepEqual(plan([45, 40, 100, 20, 44, 15, 43, 46, 47, 48]).flat(), [15, 20, 40, 43]);
  });

  test("takes a file that is half live only on a short disk, and none that cannot be copied", () => {
    assert.deepEqual(plan([50, 50, -1, -1, -1, 50, 50]), []);
    assert.deepEqual(plan([90, 50, -1, 99], true), [[50], [90]]);
  });

  test("makes no pack that is larger than the free space", () => {
    assert.deepEqual(plan([20, 20, 40], true, 30), [[20], [20]]);
  });

  test("joins only neighbours, up to half a segment", () => {
    assert.deepEqual(plan([1, 2, 90, 3, -1, 20, 25, 10], true), [[1, 2], [3], [10], [20, 25]]);
  });
});

suite("the formats of values", () => {
  test("a reference has the documented bytes", () => {
    const reference = {
      position: 0xf6_05_04_03_02_01,
      offset: 0xf9_08_07,
      length: 0xfc_0b_0a,
      checksum: 0xf0_0f_0e_0d,
    };
    const bytes = Buffer.alloc(16);
    writeReference(bytes, 0, reference);
    assert.equal(bytes.toString("hex"), "0102030405f60708f90a0bfc0d0e0ff0");
    assert.deepEqual(referenceBefore(bytes, 16), reference);
  });

  test("an index finds a value by the last extent of its entry that begins before it", () => {
    const extents = [
      { ...at(7, 500, 1), fileOffset: 0 },
      { ...at(7, 0), fileOffset: 2_000 },
      { ...at(7, 40, 1), fileOffset: 1_000 },
    ];
    const index = FileIndex.decode(FileIndex.of(extents).bytes);
    const found = [at(7, 60), at(7, 40, 1), at(7, 500, 1), at(7, 39, 1), at(8), at(6)].map((each) =>
      index.find(each),
    );
    assert.deepEqual(
      [index.isDamaged, found],
      [false, [2_060, 1_000, 0, undefined, undefined, undefined]],
    );
  });

  test("an index distinguishes positions that differ only above 32 bits", () => {
    const places = [7, 2 ** 32 + 7, 2 ** 47 + 7].map((position) => at(position));
    const index = FileIndex.of(places.map((place, fileOffset) => ({ ...place, fileOffset })));
    assert.deepEqual(
      places.map((place) => index.find(place)),
      [0, 1, 2],
    );
  });

  test("any flipped bit of an index is noticed, and misplaces at most two entries", () => {
    const { bytes } = FileIndex.of(
      upTo(9).map((number) => ({ ...at(number), fileOffset: number })),
    );
    for (const bit of upTo(8 * bytes.length)) {
      const index = FileIndex.decode(
        Buffer.from(
          bytes.map((byte, place) => (place === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte)),
        ),
      );
      assert.ok(
        index.isDamaged &&
          upTo(9).filter((number) => index.find(at(number)) !== number).length <= 2,
      );
    }
  });

  test("an entry that Raft has overwritten enters no index, and a trimmed one does", () => {
    const entries = new EntryIndex();
    for (const index of upTo(40)) entries.put(index + 1, 1, 100 * index);
    entries.dropTo(30);
    for (const index of upTo(40)) entries.put(index + 39, 2, 100 * index);
    entries.dropTo(50);
    const map = new FileMap([], () => entries, new SimulatedClock());
    map.shareOf(0, 1)?.countDurable(1);
    const index = map.release(1, 4_096).unwrittenIndex;
    entries.forget(1);
    assert.deepEqual(
      [1, 38, 39].map((position) => index?.find(at(position))),
      [56, 3_756, undefined],
    );
    assert.deepEqual(
      [38, 39, 79].map((position) => map.shareOf(0, position)?.file.segment),
      [1, 2, undefined],
    );
  });

  test("the index has the later entry if Raft has overwritten one in the same segment", () => {
    const entries = new EntryIndex();
    for (const [place, index] of [1, 2, 3, 2].entries()) entries.put(index, 1, 100 * place);
    entries.dropTo(2);
    const map = new FileMap([], () => entries, new SimulatedClock());
    map.shareOf(0, 1)?.countDurable(1);
    const index = map.release(1, 4_096).unwrittenIndex;
    assert.deepEqual(
      [1, 2, 3].map((position) => index?.find(at(position))),
      [56, 356, undefined],
    );
  });

  test("a reloaded state finds no cached value of the last, whose positions may be reused", async () => {
    const { values } = (await ValueWorld.open({ values: { minBytes: 512 } })).node;
    const [lost, reused] = [at(9), { ...at(9), checksum: 1 }];
    const before = values.newState(1);
    before.offer(lost, Buffer.alloc(lost.length));
    assert.ok(before.isCached(lost));
    before.close();
    assert.equal(values.newState(1).cached(reused), undefined);
  });

  test("only the result of a call leaves a run's row", () => {
    const call = '{"type":"step","name":"a","occurrence":1,"atMs":5,"event":"done"';
    assert.equal(
      String(eventSummary(Buffer.from(`${call},"value":{"a":1,"value":2}}`))),
      `${call}}`,
    );
    for (const whole of [
      `${call}}`,
      `${call},"signal":"go","value":1}`,
      `${call.replace("done", "error")},"error":{"a":1,"value":2}}`,
      '{"event":"done","value":1,"type":"step"}',
      'null,"value":',
    ])
      assert.equal(eventSummary(Buffer.from(whole)), undefined, whole);
  });
});

suite("the cache of values", () => {
  test("stays within its size, and keeps a value that is read again", () => {
    const cache = new ValueCache(400_000);
    for (const number of upTo(2_000)) {
      cache.put(0, at(number), valueOf(number));
      assert.deepEqual(cache.get(0, at(0)), valueOf(0));
      assert.ok(cache.memoryBytes <= 400_000);
    }
    assert.deepEqual([cache.get(0, at(1)), cache.get(0, at(1_999))], [undefined, valueOf(1_999)]);
    cache.resize(0);
    assert.equal(cache.memoryBytes, 0);
  });

  test("does not confuse references with the same hash", () => {
    const cache = new ValueCache(400_000);
    cache.put(0, at(1), valueOf(1));
    assert.equal(cache.get(0, at(1 + 2 ** 30)), undefined);
  });

  test("gets half of the memory that the data leaves", () => {
    const mib = 2 ** 20;
    const sizes = [
      [1_000, 100],
      [1_000, 700],
      [32, 32],
      [undefined, 100],
    ].map(
      ([max, data = 0]) =>
        cacheBytesOf({ maxBytes: max && max * mib, machineBytes: 4_096 * mib }, data * mib) / mib,
    );
    assert.deepEqual(sizes.map(Math.round), [300, 16, 2, 256]);
  });

  test("leaves the headroom of a small server to its runtime", () => {
    const ownProcess = { residentBytes: () => 0, boundGarbage() {} };
    const bytes = cacheBytesOf({ maxBytes: 2 ** 28, machineBytes: 2 ** 32, ownProcess }, 2 ** 26);
    assert.equal(Math.round(bytes / 2 ** 20), 4);
  });

  test("gives an unfilled buffer only to a caller that can wait", async () => {
    const answers = new AnswerValues((await ValueWorld.open()).node.values.newState(0));
    assert.notEqual(answers.collect(() => answers.copy(at(1), "task", 1)).reads, undefined);
    assert.throws(() => answers.copy(at(1), "task", 1), cacheMiss);
  });
});

test("a malformed TRUBA_TEST_VALUES is refused", () => {
  assert.deepEqual(testValueOptions({ TRUBA_TEST_VALUES: "1,0" }), { minBytes: 1, cacheBytes: 0 });
  for (const text of ["0", "yes", "512,"])
    assert.throws(() => testValueOptions({ TRUBA_TEST_VALUES: text }), /must be MIN-BYTES/);
});
