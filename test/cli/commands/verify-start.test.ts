/** `truba verify` predicts what a start does with each damaged file. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { verifyData } from "../../../src/cli/commands/verify/verify.ts";
import { readIdentity } from "../../../src/node/identity/identity.ts";
import { partitionDirectory } from "../../../src/node/replicas/partition-directory.ts";
import { upTo } from "../../support/numbered.ts";
import { ValueWorld } from "../../values/value-world.ts";

const path = "/data";
const all = upTo(70);

function verify({ files: disk }: ValueWorld) {
  const files = new MemoryFileSystem();
  for (const each of disk.paths()) {
    files.makeDirectorySync(dirname(each));
    files.openSync(each, "create").writeSync(disk.contents(each), 0);
  }
  const identity = readIdentity(files, `${path}/node.json`);
  const partition = (id: number): string => partitionDirectory(path, id);
  return verifyData({ files, path, wal: `${path}/wal`, identity, partition }, { write() {} });
}

async function stopped(): Promise<ValueWorld> {
  const world = await ValueWorld.open();
  await world.set(all);
  await world.turnOver();
  await world.crash();
  return world;
}

async function mustAgree(world: ValueWorld): Promise<void> {
  const { damage, advice = "" } = await verify(world);
  const refusal = await world.start().catch((error: unknown) => error);
  if (refusal !== undefined)
    return assert.match(advice, /saved:\n {2}truba recover --data \/data --to \/data-recovered$/);
  assert.equal(damage.length, (await world.damagedOf(all)).length, damage[0]?.text);
  assert.match(advice, damage.length === 0 ? /^$/ : /truba serve/);
}

suite("verify agrees with a start", () => {
  for (const name of ["wal", "val", "idx", "catalog", "manifest", "run"])
    for (const harm of ["missing", "empty", "flipped"])
      test(`if the first ${name} file is ${harm}`, async () => {
        const world = await stopped();
        const file = must(world.paths(new RegExp(`${name}$`))[0]);
        if (harm === "missing") world.files.loseFile(file);
        else if (harm === "empty") world.files.truncateFile(file, 0);
        else world.files.flipBit(file, 100, 0);
        await mustAgree(world);
      });

  test("about a stale segment and the files of a retired replica", async () => {
    const world = await stopped();
    const kept = must(world.paths(/\.val$/)[0]);
    world.files.makeDirectorySync(`${path}/partitions/0000-retired`);
    for (const file of [kept.replace(".val", ".wal"), `${path}/partitions/0000-retired/moved`])
      world.files.openSync(file, "create").writeSync(world.files.contents(kept), 0);
    assert.deepEqual((await verify(world)).damage, []);
    await mustAgree(world);
  });
});
