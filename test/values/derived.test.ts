/** The files that can be derived from others: the indexes of kept segments, and the catalog. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { decodeCatalog, encodeCatalog, openCatalog } from "../../src/values/files/catalog.ts";
import { FileIndex } from "../../src/values/files/file-index.ts";
import { SegmentExtents } from "../../src/values/files/segment-extents.ts";
import { ValueFile } from "../../src/values/files/value-file.ts";
import { upTo } from "../support/numbered.ts";
import { WalRun, directory, newDisk } from "../wal/wal-disk.ts";
import { ValueWorld } from "./value-world.ts";

const all = upTo(120);
const fifths = all.filter((number) => number % 5 === 0);
const catalog = "/data/wal/catalog";
const copy = `${catalog}.copy`;
const index = "/data/wal/0000000000000002.idx";
const segment = "/data/wal/0000000000000002.val";

async function stopped(): Promise<ValueWorld> {
  const world = await ValueWorld.open({ partitions: 2 });
  await world.set(all);
  await world.turnOver();
  await world.crash();
  return world;
}

function read({ files }: ValueWorld, path: string): Buffer {
  return Buffer.from(files.contents(path));
}

function write({ files }: ValueWorld, path: string, bytes: Buffer): void {
  if (files.existsSync(path)) files.unlinkSync(path);
  const handle = files.openSync(path, "create");
  handle.writeSync(bytes, 0);
  handle.syncDataSync();
  handle.closeSync();
  files.syncDirectorySync("/data/wal");
}

/** The catalog as version 0.6.0 writes it. */
function released(bytes: Buffer): Buffer {
  const { nextPack, files } = decodeCatalog(bytes, catalog);
  return encodeCatalog({ nextPack, files });
}

async function pack(world: ValueWorld): Promise<void> {
  await world.delete(all.filter((number) => !fifths.includes(number)));
  world.node.values.files.setDiskShort(true);
  await world.rest();
  assert.notDeepEqual(world.paths(/pack$/), []);
}

/** The first start must report its repair, and the second must need none. */
async function mustRepair(world: ValueWorld, report: RegExp, numbers = all): Promise<void> {
  for (const expected of [report, /^$/]) {
    world.warnings.length = 0;
    await world.start();
    assert.deepEqual(await world.damagedOf(numbers), []);
    await world.rest();
    assert.match(world.warnings.filter((text) => /index|catalog/.test(text)).join(), expected);
    world.files.clearFaults();
    await world.crash();
  }
  assert.deepEqual([world.errors, read(world, copy)], [[], read(world, catalog)]);
}

const harms: Record<string, (world: ValueWorld, path: string) => void> = {
  missing: ({ files }, path) => files.loseFile(path),
  empty: ({ files }, path) => files.truncateFile(path, 0),
  cut: ({ files }, path) => files.truncateFile(path, 64),
  flipped: ({ files }, path) => files.flipBit(path, 66, 1),
  unreadable: ({ files }, path) => files.fail({ on: "read", code: "EIO", path, times: Infinity }),
  "another file's": (world, path) => write(world, path, read(world, index.replace("2.", "3."))),
};

suite("P7: the index of a kept segment", () => {
  for (const [name, harm] of Object.entries(harms))
    test(`is rebuilt and stored if it is ${name}`, async () => {
      const world = await stopped();
      const before = read(world, index);
      harm(world, index);
      await mustRepair(world, /rebuilt from its segment/);
      assert.deepEqual(read(world, index), before);
    });

  test("is rebuilt if it has the right entries at the offsets of another node", async () => {
    const world = await stopped();
    const extents = [...FileIndex.decode(read(world, index)).positions()].flatMap(
      ([partition, own]) =>
        own.map((position) => ({ partition, position, offset: 0, fileOffset: 64 })),
    );
    write(world, index, FileIndex.of(extents).bytes);
    await mustRepair(world, /rebuilt from its segment/);
  });

  test("is rebuilt by the start alone, even without the segment's header", async () => {
    const world = await stopped();
    const before = read(world, index);
    world.files.loseFile(index);
    world.files.overwrite(segment, 0, Buffer.alloc(100));
    await world.start();
    await world.rest();
    assert.deepEqual(read(world, index), before);
  });

  test("omits overwritten entries, and those before a reset or of a removed replica", async () => {
    await using run = new WalRun(newDisk());
    const wal = await run.open();
    for (const group of [0, 1, 2])
      for (const position of [1, 2, 3]) wal.stageEntry(group, position, 1, Buffer.from("old"));
    await run.commit();
    wal.stageEntry(0, 2, 2, Buffer.from("new"));
    wal.stageReset(1, 8, 2, Buffer.from("token"));
    wal.stageEntry(1, 9, 2, Buffer.from("new"));
    wal.stageRemoved(2, 2, 0);
    await run.commit();
    const { files } = run.disk;
    const file = new ValueFile({ segment: 1, pack: 0, checkedAtMs: 0 });
    const extents = new SegmentExtents();
    Array.from(extents.scan({ files, directory }, file));
    const bytes = Buffer.from(files.contents(`${directory}/${file.logName}`));
    const found = extents.all.map(
      ({ partition, position, fileOffset }) =>
        `${partition} ${position} ${bytes.toString("latin1", fileOffset, fileOffset + 3)}`,
    );
    assert.deepEqual(found, ["0 1 old", "0 2 new", "1 9 new"]);
  });

  test("is not stored while a part of the segment is unreadable", async () => {
    const world = await stopped();
    world.files.loseFile(index);
    const range = { start: 9_000, end: 9_001 };
    world.files.fail({ on: "read", code: "EIO", path: segment, range, times: Infinity });
    await world.start();
    await world.rest();
    assert.equal(world.files.existsSync(index), false);
    world.files.clearFaults();
    assert.deepEqual(await world.damagedOf(all), []);
    await world.rest();
    assert.ok(world.files.existsSync(index));
  });

  test("is used from memory until the disk has space for it", async () => {
    const world = await stopped();
    world.files.loseFile(index);
    world.files.fail({ on: "write", code: "ENOSPC", path: /idx/, times: Infinity });
    await world.start();
    await world.rest();
    assert.deepEqual([await world.damagedOf(all), world.paths(/2\.idx/)], [[], []]);
    world.files.clearFaults();
    world.clock.elapse(limits.valueIndexRetryMs);
    await world.rest();
    assert.deepEqual(world.paths(/2\.idx/), [index]);
  });
});

suite("P7: the catalog", () => {
  for (const [name, harm] of Object.entries(harms))
    test(`loses nothing if it, its copy or both are ${name}`, async () => {
      const world = await stopped();
      harm(world, catalog);
      await mustRepair(world, /its copy is used/);
      harm(world, copy);
      await mustRepair(world, /^$/);
      for (const path of [catalog, copy]) harm(world, path);
      await mustRepair(world, /rebuilt from the value files/);
    });

  for (const change of ["segments", "packs"])
    test(`loses nothing if it is older than some ${change}, whichever version wrote it`, async () => {
      const world = await stopped();
      const old = read(world, catalog);
      await world.start();
      if (change === "packs") await pack(world);
      else await world.set(fifths).then(() => world.turnOver());
      await world.crash();
      const { files } = world;
      const current = read(world, catalog);
      for (const [main, second, report] of [
        [old, current, /out of date; its copy/],
        [released(old), current, /out of date; its copy/],
        [released(current), old, /^$/],
        [released(current), undefined, /^$/],
        [old, old, /out of date; it is rebuilt/],
        [released(old), undefined, /out of date; it is rebuilt/],
        [undefined, old, /missing; it is rebuilt/],
      ] as const) {
        world.files = files.clone();
        for (const [path, bytes] of [
          [catalog, main],
          [copy, second],
        ] as const)
          if (bytes === undefined) world.files.loseFile(path);
          else write(world, path, bytes);
        await mustRepair(world, report, fifths);
      }
    });

  test("is rebuilt at each step of keeping and packing, also without the segments' indexes", async () => {
    const world = await ValueWorld.open({ partitions: 2 });
    await world.set(all);
    const disks: ValueWorld["files"][] = [];
    world.files.onOperation = ({ kind, path }) => {
      if (kind !== "read" && kind !== "open" && /(catalog|val|pack|idx)$/.test(path))
        disks.push(world.files.clone());
    };
    await world.turnOver();
    await pack(world);
    world.files.onOperation = () => {};
    for (const [at, disk] of disks.entries()) {
      world.files = disk;
      await world.crash();
      for (const path of world.paths(at % 2 === 0 ? /catalog/ : /catalog|\/\w+\.idx/))
        disk.loseFile(path);
      await world.start();
      await world.turnOver();
      assert.deepEqual(await world.damagedOf(fifths), []);
    }
  });

  test("lets files be deleted while its copy cannot be written", async () => {
    const world = await stopped();
    await world.start();
    world.files.fail({ on: "write", code: "ENOSPC", path: copy, times: Infinity });
    await world.delete(all);
    await world.rest();
    assert.deepEqual(world.paths(/\.(val|copy)$/), []);
  });
});

suite("P7: a missing value file", () => {
  for (const pattern of [/\.pack$/, /-\d+\.idx$/])
    test(`${pattern.source} prevents a start, which changes nothing, until it is put back`, async () => {
      const world = await stopped();
      await world.start();
      await pack(world);
      await world.crash();
      const path = must(world.paths(pattern)[0]);
      const bytes = read(world, path);
      for (const each of [path, catalog]) world.files.loseFile(each);
      const contents = () => world.paths(/./).map((each) => [each, read(world, each)]);
      const before = contents();
      await assert.rejects(world.start(), { code: "DATADAMAGED", message: new RegExp(path) });
      assert.deepEqual(contents(), before);
      write(world, path, bytes);
      await mustRepair(world, /its copy/, fifths);
    });

  test("does not prevent a start if no row needs it", async () => {
    const world = await stopped();
    await world.start();
    world.files.fail({ on: "write", code: "ENOSPC", path: /catalog/, times: Infinity });
    await world.delete(all);
    await world.rest();
    await world.crash();
    world.files.clearFaults();
    world.files.loseFile(segment);
    await world.start();
    await world.rest();
    assert.equal(world.status.files, 0);
  });

  test("stays listed on a member, and is due for the scrub like a truncated one", async () => {
    const { files } = await stopped();
    files.loseFile(segment);
    files.truncateFile(segment.replace("2.", "3."), 100);
    const listed = openCatalog(files, "/data/wal", "retire").files;
    assert.deepEqual(
      listed.filter((file) => file.health.checkedAtMs === 0).map((file) => file.segment),
      [2, 3],
    );
  });
});
