/** Three real nodes archive to a directory, lose their leader, and then lose all disks. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { connect, open } from "../../../src/index.ts";
import { decodeBase } from "../../../src/node/archive/archive-format.ts";
import type { NodeStatus } from "../../../src/protocol/node-status.ts";
import { eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { type ServerProcess, notBuilt, run } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** Writes a record, and waits for a timed backup that began afterwards. */
async function archiveRecord(node: ServerProcess, archive: string, key: string): Promise<void> {
  await using db = await connect(node.address);
  await db.records().set(key, "kept");
  const writtenMs = Date.now();
  const hasRecord = (name: string): boolean => {
    if (!/^\d+$/.test(name)) return false;
    const base = decodeBase(readFileSync(join(archive, "bases", name)), Number(name));
    return base.isTimed && base.startMs > writtenMs;
  };
  await eventually(
    async () => readdirSync(join(archive, "bases")).some(hasRecord),
    () => node.stderr,
  );
}

async function knowsBackup({ url }: ServerProcess): Promise<boolean> {
  const { archive } = (await (await fetch(`${url}/v1/status`)).json()) as NodeStatus;
  return archive?.baseAtMs !== undefined;
}

suite("the archive of a cluster", { skip: notBuilt }, () => {
  test("gets backups from the next leader too, and restores the lost cluster", async () => {
    using folder = new TemporaryDirectory();
    const [archive, data] = [join(folder.path, "archive"), join(folder.path, "restored")];
    const flags = ["--archive", archive, "--archive-backup-every", "1s"];
    await using cluster = await ProcessCluster.start({ flags });
    await archiveRecord(cluster.node(0), archive, "first");
    await eventually(
      () => knowsBackup(cluster.node(2)),
      () => cluster.node(2).stderr,
    );
    const { stdout } = await run(["status", "--address", cluster.node(2).address]);
    assert.match(stdout, /^Archive +\S+, (standby|timed), last base .* ago\nArchive lag +\d/m);
    await (await cluster.leader()).kill();
    await archiveRecord(await cluster.leader(), archive, "second");
    for (const node of cluster.running) await node.kill();

    const restore = await run(["restore", archive, "--data", data]);
    assert.equal(restore.code, 0, restore.stderr);
    await using db = await open(data);
    for (const key of ["first", "second"])
      assert.equal((await db.records().get(key))?.text(), "kept");
  });
});
