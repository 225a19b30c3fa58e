/** P10: the stored archive of scripts/release/store-archive.ts is read whole, and continued. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { SimulatedFileSystem } from "../simulator/simulated-file-system.ts";
import { SimulatedStore } from "../simulator/simulated-store.ts";
import { must } from "../src/base/assert.ts";
import { verifyArchive } from "../src/node/archive/reading/archive-verify.ts";
import { type Machine, Site, down, healthy } from "./node/archive/archive-machines.ts";
import { pluck } from "./support/checks.ts";
import {
  type ArchiveSample,
  type Contents,
  type StoredArchive,
  contentsOf,
} from "./support/stored/stored-archive.ts";

// @inputs test/stored/archive-1.json.gz

const file = readFileSync(join(import.meta.dirname, "stored", "archive-1.json.gz"));
const { continuous, timed, gapAtMs, writer } = JSON.parse(
  String(gunzipSync(file)),
) as ArchiveSample;
const laterMs = 60_000;
const gapReason = /the directory ran without it/;

async function siteWith({ objects }: StoredArchive): Promise<Site> {
  const site = new Site();
  for (const [key, text] of Object.entries(objects))
    site.objects.set(key, Buffer.from(text, "base64"));
  await site.pass(writer.atMs + laterMs - site.clock.wallMs());
  return site;
}

function storedWriter(site: Site): Machine {
  const directories = Object.keys(writer.files).map((path) => dirname(path));
  const files = new SimulatedFileSystem({ clock: site.clock, directories });
  for (const [path, text] of Object.entries(writer.files)) {
    const handle = files.openSync(path, "create");
    handle.writeSync(Buffer.from(text, "base64"), 0);
    handle.closeSync();
  }
  return site.machine(files);
}

async function restoredContents(site: Site, atMs?: number): Promise<Contents> {
  const machine = await (await site.restore(atMs)).start("off");
  const contents = await site.clock.drive(contentsOf(machine.node));
  await machine.stop();
  return contents;
}

async function expectIntact(site: Site): Promise<void> {
  const { environment, files } = site.machine();
  const store = new SimulatedStore(site.clock, { objects: site.objects });
  files.makeDirectorySync("scratch");
  const { bases, damage, incomplete, problem } = await site.clock.drive(
    verifyArchive(environment, { store, directory: "scratch" }),
  );
  assert.deepEqual([bases, damage, incomplete, problem], [site.keys("bases").length, [], [], null]);
}

suite("the stored archive of format 1 (P10)", () => {
  for (const [name, archive] of Object.entries({ continuous, timed }))
    test(`the ${name} archive is intact, and restores what its writer had`, async () => {
      const site = await siteWith(archive);
      await expectIntact(site);
      for (const { atMs, contents } of archive.moments)
        assert.deepEqual(await restoredContents(site, atMs), contents);
      assert.deepEqual(await restoredContents(site), must(archive.moments.at(-1)).contents);
    });

  test("the sample has every kind of piece, and a time in its gap is refused", async () => {
    const site = await siteWith(continuous);
    const kinds = pluck([...site.pieces, ...(await siteWith(timed)).pieces], "kind");
    assert.equal([...new Set(kinds)].toSorted().join(), "alive,backup,claim,closed,entries,gap");
    await assert.rejects(site.restore(gapAtMs), { code: "BADVALUE", message: gapReason });
  });

  test("the stored directory knows its lag, and continues its history", async () => {
    const site = await siteWith(continuous);
    const { history } = must(site.pieces.at(-1));
    const machine = storedWriter(site);
    machine.fateOf = down;
    await machine.start();
    assert.ok(machine.report.lagMs >= laterMs);
    machine.fateOf = healthy;
    await machine.archived();
    await machine.stop();
    assert.equal(site.pieces.at(-1)?.history, history);
    assert.deepEqual(await restoredContents(site), writer.contents);
  });

  test("an empty directory takes the archive, and the stored one is then refused", async () => {
    const site = await siteWith(continuous);
    const machine = await site.running({ restore: true });
    const contents = await site.clock.drive(contentsOf(machine.node));
    assert.deepEqual(contents, must(continuous.moments.at(-1)).contents);
    await machine.stop();
    assert.deepEqual(await site.restoredTasks(), [1]);
    await assert.rejects(storedWriter(site).start(), /another node has claimed the archive/);
  });
});
