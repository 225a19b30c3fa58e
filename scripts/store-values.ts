/**
 * Writes a sample of value files: a reference in each table that has them, and values in a pack, a
 * kept segment and the log. It can also write their backup, or the dump of a database with pieces
 * and kept entries. test/values/stored.test.ts opens them. A name with "bundles" adds a queue with
 * bundled tasks.
 *
 *     node --import tsx scripts/store-values.ts test/stored/values-FORMAT.(json|backup|sql).gz
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { withLimits } from "../simulator/cluster/small-limits.ts";
import { must } from "../src/base/assert.ts";
import { bytesOf } from "../test/node/backup/backup-world.ts";
import { instance, restoreInto } from "../test/postgres/instances.ts";
import { PostgresServer } from "../test/postgres/postgres-server.ts";
import { ValueWorld, upTo, valueOf } from "../test/values/value-world.ts";

/** Records 7 and 8 are written again, so that they lie in a kept and in an untrimmed entry. */
async function dumpOf(backup: Buffer): Promise<Buffer> {
  await using server = await PostgresServer.create();
  const log = { url: server.url, schema: "stored" };
  await restoreInto(log, { chunks: [backup] });
  const { db, node } = await instance(log);
  for (const number of [7, 8, 8]) {
    await db.records().set(`${number}`, valueOf(number));
    await node.checkpoint();
    const { position } = must(node.partitions[0]).checkpointer;
    await server.until("SELECT position FROM stored.checkpoints", `${position}`);
  }
  await db.close();
  await server.tool("pg_dump", `-d ${server.url} -n stored -O --inserts -f dump.sql`);
  return readFileSync(join(server.folder, "dump.sql"));
}

const target = must(process.argv[2], "name the file to write");
const world = await ValueWorld.open();
await world.call("queue.alter", { queue: "q", keepMs: 3_600_000, keepValues: true });
await world.push([1, 2]);
const { task, lease } = must((await world.call("queue.pop", { queue: "q" })).tasks[0]);
await world.call("queue.ack", { queue: "q", leases: [{ task, lease }], result: valueOf(3) });
const { session } = await world.call("session.new", { kind: "job", data: valueOf(4) });
await world.call("session.signal", { session, data: valueOf(5) });
for (const number of [6, 7]) {
  world.node.values.files.setDiskShort(number === 6);
  await world.set([number]);
  await world.turnOver();
}
await world.set([8]);
if (target.includes("bundles"))
  await withLimits({ bundleAfterTasks: 0, bundleMaxTasks: 4 }, async () => {
    await world.call("queue.create", { queue: "long", implementation: "priority" });
    for (const number of upTo(8))
      await world.call("queue.push", {
        queue: "long",
        payload: valueOf(number),
        priority: -(number % 2),
      });
    await world.turnOver();
  });
const isFolder = target.endsWith(".json.gz");
const backup = isFolder ? undefined : await world.clock.drive(bytesOf(world.node.backups.stream()));
await world.clock.drive(world.host.stop());
const files = world.files
  .paths()
  .filter((path) => !path.includes("spare"))
  .map((path) => [path, Buffer.from(world.files.contents(path)).toString("base64")]);
const sample = backup && target.endsWith(".sql.gz") ? await dumpOf(backup) : backup;
writeFileSync(target, gzipSync(sample ?? JSON.stringify(files)), { flag: "wx" });
