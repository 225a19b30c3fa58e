import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { limits } from "../../../../src/base/limits.ts";
import {
  type Base,
  baseKey,
  partKey,
  pieceKey,
} from "../../../../src/node/archive/archive-format.ts";
import { verifyArchive } from "../../../../src/node/archive/reading/archive-verify.ts";
import { Site, down } from "../archive-machines.ts";
import {
  advisedTasks,
  archiveTasks,
  basesOf,
  flipByte,
  forgeBase,
  forgeLast,
  frequentBases,
  restore,
  storeOf,
} from "./archived-data.ts";

async function verify(site: Site, store = storeOf(site)) {
  const { environment, files } = site.machine();
  files.makeDirectorySync("tmp");
  const result = await site.clock.drive(verifyArchive(environment, { store, directory: "tmp" }));
  assert.deepEqual(files.listSync("tmp"), []);
  return result;
}

/** Tasks 1 and 2, a gap with task 3, and then task 4. */
async function withGap() {
  const site = new Site();
  const machine = await site.running();
  const [last = 0] = await archiveTasks(site, machine, [2]);
  await machine.push(3);
  const gapMs = await site.moment();
  await site.clock.drive(machine.archive.noteUnlogged("a test said so"));
  await machine.archived();
  await archiveTasks(site, machine, [4]);
  return { site, gapMs, last };
}

describe("the times of an archive", () => {
  it("refuses a time that it does not cover, and names the nearest", async () => {
    const { site, gapMs } = await withGap();
    const nearest = (atMs: number, cause: RegExp) =>
      advisedTasks(site, restore(site, { atMs }), "BADVALUE", cause);
    assert.deepEqual(await nearest(gapMs, /in a gap .*: a test said so/), [
      [1, 2],
      [1, 2, 3],
    ]);
    assert.deepEqual(await nearest(0, /before the oldest base/), [[]]);
    assert.deepEqual(await nearest(site.clock.wallMs(), /after the end/), [[1, 2, 3, 4]]);
    const { ranges, gaps, damage, problem } = await verify(site);
    assert.deepEqual(gaps, [
      { fromMs: ranges[0]?.toMs, toMs: ranges[1]?.fromMs, reason: "a test said so" },
    ]);
    assert.deepEqual([damage, problem], [[], null]);
  });

  it("does not take an older history for the newest state", async () => {
    const { site } = await withGap();
    site.objects.delete(must(site.keys("bases").at(-1)));
    assert.deepEqual(
      await advisedTasks(site, restore(site), "DATADAMAGED", /no base.*a test said so/),
      [[1, 2]],
    );
    assert.match(must((await verify(site)).problem), /no base/);
  });

  it("ignores a claim that has never served", async () => {
    const site = new Site();
    await (await site.running()).stop();
    const failing = site.machine();
    failing.fateOf = ({ key }) => (key.startsWith("parts/") ? down() : {});
    await assert.rejects(failing.start({ restore: true }), { code: "NOCONNECTION" });
    assert.ok(must(site.pieces.at(-1)).history > must(basesOf(site).at(-1)).history);
    assert.deepEqual(await site.restoredTasks(), [1]);
    assert.equal((await verify(site)).problem, null);
  });

  it("gives the newest timed base that has ended, and never passes over a damaged one", async () => {
    const { site, gapMs } = await withGap();
    const bases = basesOf(site);
    for (const base of bases) forgeBase(site, { ...base, isTimed: true, lastPiece: base.number });
    forgeLast(site, { served: 1 });
    assert.equal((await restore(site, { atMs: gapMs })).restoredAtMs, bases[0]?.startMs);
    assert.deepEqual(await site.restoredTasks(), [1, 2, 3]);
    assert.deepEqual(
      (await verify(site)).ranges.map(({ dataAtMs }) => dataAtMs),
      bases.map(({ startMs }) => startMs),
    );
    for (const folder of ["parts", "bases"]) {
      flipByte(site, must(site.keys(folder).at(-1)));
      assert.deepEqual(await advisedTasks(site, restore(site), "DATADAMAGED", new RegExp(folder)), [
        [],
      ]);
    }
  });
});

describe("a damaged archive", () => {
  const pieceFaults: [string, RegExp, number[], (site: Site, middle: number) => unknown][] = [
    [
      "a missing piece",
      /is missing/,
      [1, 2],
      (site, middle) => site.objects.delete(pieceKey(middle)),
    ],
    [
      "a damaged last piece",
      /checksum/,
      [1, 2, 3],
      (site, middle) => flipByte(site, pieceKey(middle + 1)),
    ],
    [
      "a piece of another chain",
      /does not continue/,
      [1, 2, 3],
      (site) => forgeLast(site, { previous: "0" }),
    ],
    [
      "a hole in the indexes",
      /follows entry/,
      [1, 2, 3],
      (site) => forgeLast(site, {}, (entry) => [{ ...entry, index: entry.index + 1 }]),
    ],
    ["a lost last entry", /had reached/, [1, 2, 3], (site) => forgeLast(site, {}, () => [])],
    [
      "a wrong digest",
      /has digest/,
      [1, 2, 3],
      (site) =>
        forgeLast(site, {
          digests: site.pieces.at(-1)?.digests?.map(([position]) => [position, 1]),
        }),
    ],
  ];
  for (const [title, cause, tasks, damage] of pieceFaults)
    it(`names a time that works before ${title}`, async () => {
      const site = new Site();
      const [, middle = 0] = await archiveTasks(site, await site.running(), [2, 3, 4]);
      damage(site, middle);
      assert.deepEqual(await advisedTasks(site, restore(site), "DATADAMAGED", cause), [tasks]);
      const { problem, ranges, needsBase } = await verify(site);
      assert.match(must(problem), cause);
      assert.ok(needsBase);
      assert.equal(
        (await restore(site, { atMs: must(ranges[0]).toMs })).contents?.tasks,
        tasks.length,
      );
    });

  it("reports a missing piece at the end of an older history", async () => {
    const { site, gapMs, last } = await withGap();
    site.objects.delete(pieceKey(last));
    assert.deepEqual(
      await advisedTasks(site, restore(site, { atMs: gapMs }), "DATADAMAGED", /is missing/),
      [[1]],
    );
    const { damage, needsBase } = await verify(site);
    assert.deepEqual([damage, needsBase], [[`${pieceKey(last)} of the archive is missing`], false]);
  });

  const baseFaults: [RegExp, (site: Site, base: Base) => unknown][] = [
    [/is missing/, (site, base) => site.objects.delete(partKey({ base: base.number, part: 2 }))],
    [/a wrong checksum/, (site, base) => flipByte(site, partKey({ base: base.number, part: 1 }))],
    [/checksum is wrong/, (site, base) => flipByte(site, baseKey(base.number))],
    [/another backup/, (site, base) => forgeBase(site, { ...base, sha256: "0" })],
    [/lacks values/, (site, base) => forgeBase(site, { ...base, damagedValues: 1 })],
  ];
  it("restores the same state from an earlier base, with a warning", async () => {
    const site = new Site();
    await archiveTasks(site, await site.running(frequentBases), [2, 3, 4, 5]);
    const intact = new Map(site.objects);
    const { ranges } = await verify(site);
    assert.equal(ranges.length, 1);
    for (const [cause, damage] of baseFaults) {
      damage(site, must(basesOf(site).at(-1)));
      const { warnings, contents } = await restore(site);
      assert.match(warnings.join(), cause);
      assert.equal(contents?.tasks, 5);
      assert.deepEqual((await verify(site)).ranges, ranges);
      for (const [key, bytes] of intact) site.objects.set(key, bytes);
    }
  });

  it("names the items that its only base lacks, and restores the rest", async () => {
    const site = new Site();
    const machine = await site.machine().start("off");
    await site.pass(2_000);
    await machine.call("record.set", { key: "photo", value: Buffer.alloc(9_000, "pixel") });
    await machine.churn(2);
    await machine.stop();
    for (const path of machine.files.paths()) {
      const at = Buffer.from(machine.files.contents(path)).indexOf("pixel");
      if (at >= 0) machine.files.flipBit(path, at + 100, 0);
    }
    await archiveTasks(site, await machine.start(), [1, 2]);
    const { lacking, contents } = await restore(site);
    assert.match(JSON.stringify(lacking), /photo/);
    assert.equal(contents?.tasks, 2);
    assert.deepEqual((await verify(site)).incomplete, [{ base: site.keys("bases")[0], lacking }]);
  });

  it("does not count a base that expires during the check as damage", async () => {
    const site = new Site();
    await archiveTasks(site, await site.running(frequentBases), [2, 3, 4, 5]);
    const [oldest, ...kept] = basesOf(site).map(({ number }) => number);
    const store = storeOf(site);
    store.fateOf = ({ key }) => {
      if (key === partKey({ base: must(oldest), part: 1 }))
        for (const each of [baseKey(must(oldest)), key]) site.objects.delete(each);
      return {};
    };
    const { bases, damage } = await verify(site, store);
    assert.deepEqual([bases, damage], [kept.length, []]);
  });
});

it("verify lists each purge and deletion once, with the moment before it", async () => {
  const site = new Site();
  const machine = await site.running({ tuning: { basePiecesCount: 2 } });
  const queue = "default";
  for (let task = 0; task <= limits.sweepMaxRows; task++) await machine.push(2);
  for (const verb of ["queue.purge", "queue.delete"] as const) {
    await site.pass(1_000);
    const answered = machine.call(verb, { queue });
    // The second operation of the purge gets a later time than the first.
    site.clock.elapse(5);
    await answered;
    await machine.push(3);
    await machine.archived();
  }
  const { purges } = await verify(site);
  const found = [];
  for (const { beforeMs, ...purge } of purges)
    found.push({ ...purge, first: (await site.restoredTasks(beforeMs))[0] });
  assert.deepEqual(found, [
    { kind: "purge", queue, first: 1 },
    { kind: "deletion", queue, first: 3 },
  ]);
});
