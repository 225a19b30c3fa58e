/** P10: each stored archive of scripts/release/store-archive.ts is read whole, and continued. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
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

// @inputs test/stored/

const folder = join(import.meta.dirname, "stored");
const laterMs = 60_000;
const gapReason = /the directory ran without it/;

async function siteWith(
  { objects }: StoredArchive,
  writer: ArchiveSample["writer"],
): Promise<Site> {
  const site = new Site();
  for (const [key, text] of Object.entries(objects))
    site.objects.set(key, Buffer.from(text, "base64"));
  await site.pass(writer.atMs + laterMs - site.clock.wallMs());
  return site;
}

function storedWriter(site: Site, writer: ArchiveSample["writer"]): Machine {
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

for (const file of readdirSync(folder).filter((name) => name.startsWith("archive-")))
  suite(`the stored ${file} (P10)`, () => {
    const text = String(gunzipSync(readFileSync(join(folder, file))));
    const { continuous, timed, gapAtMs, writer } = JSON.parse(text) as ArchiveSample;

    for (const [name, archive] of Object.entries({ continuous, timed }))
      test(`the ${name} archive is intact, and restores what its writer had`, async () => {
        const site = await siteWith(archive, writer);
        await expectIntact(site);
        for (const { atMs, contents } of archive.moments)
          assert.deepEqual(await restoredContents(site, atMs), contents);
        assert.deepEqual(await restoredContents(site), must(archive.moments.at(-1)).contents);
      });

    test("the sample has every kind of piece, and a time in its gap is refused", async () => {
      const site = await siteWith(continuous, writer);
      const kinds = pluck([...site.pieces, ...(await siteWith(timed, writer)).pieces], "kind");
      assert.equal([...new Set(kinds)].toSorted().join(), "alive,backup,claim,closed,entries,gap");
      await assert.rejects(site.restore(gapAtMs), { code: "BADVALUE", message: gapReason });
    });

    test("the stored directory knows its lag, and continues its history", async () => {
      const site = await siteWith(continuous, writer);
      const { history } = must(site.pieces.at(-1));
      const machine = storedWriter(site, writer);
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
      const site = await siteWith(continuous, writer);
      const machine = await site.running({ restore: true });
      const contents = await site.clock.drive(contentsOf(machine.node));
      assert.deepEqual(contents, must(continuous.moments.at(-1)).contents);
      await machine.stop();
      assert.deepEqual(await site.restoredTasks(), [1]);
      await assert.rejects(
        storedWriter(site, writer).start(),
        /another node has claimed the archive/,
      );
    });
  });
