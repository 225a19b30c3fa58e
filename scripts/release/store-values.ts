/**
 * Writes a sample of value files: a reference in each table that has them, and values in a pack, a
 * kept segment and the log. It can also write their backup, or the dump of a database with pieces
 * and kept entries. test/values/stored.test.ts opens them. A name with "bundles" adds a queue with
 * bundled tasks, one with "transfer" the pack of an unfinished transfer, and a backup's with "inbox"
 * a row of each verb.
 *
 *     node scripts/release/store-values.ts test/stored/values-FORMAT.(json|backup|sql).gz
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { checksum } from "../../src/base/checksum.ts";
import { recordKinds } from "../../src/node/backup/backup-format.ts";
import { encodePage } from "../../src/node/backup/inbox-pages.ts";
import { maxLevel } from "../../src/base/feature-level.ts";
import { inboxPushOf } from "../../src/node/database/inbox-row.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { encodeBlock } from "../../src/values/value-block.ts";
import { bytesOf, forged } from "../../test/node/backup/backup-world.ts";
import { upTo } from "../../test/support/numbered.ts";
import { instance, restoreInto } from "../../test/support/postgres/instances.ts";
import { PostgresServer } from "../../test/support/postgres/postgres-server.ts";
import { ValueWorld, valueOf } from "../../test/values/value-world.ts";
import { traceparent } from "./sample/scene-log.ts";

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

/** Adds the page that a backup of a database has after its header. */
function withInbox(backup: Buffer): Buffer {
  const keyed = { queue: "q", key: "k", ifExists: "replace" } as const;
  const start = { workflow: "w", create: true, input: "7" };
  const timed = { id: "{g}timed", group: "g", delayMs: 60_000, timeoutMs: 3_600_000 };
  const requests: AnyRequest[] = [
    { verb: "queue.push", request: { queue: "q", payload: valueOf(9), priority: 0, group: "g" } },
    { verb: "queue.pushmany", request: { queue: "q", payloads: [valueOf(10), valueOf(11)] } },
    { verb: "queue.push", request: { ...keyed, payload: valueOf(12) } },
    { verb: "queue.push", request: { ...keyed, payload: valueOf(13) } },
    { verb: "session.new", request: { kind: "job", tag: "inbox", data: valueOf(14) } },
    { verb: "workflow.start", request: { ...start, id: "plain" } },
    { verb: "workflow.start", request: { ...start, ...timed } },
  ];
  const rows = requests.map((asked, n) =>
    inboxPushOf(asked, `0190a0a0-0000-7000-8000-00000000000${n}`, {
      partitionsCount: 1,
      level: maxLevel,
    }),
  );
  return forged(backup, (all) =>
    all.splice(1, 0, { kind: recordKinds.inbox, body: encodePage(rows) }),
  );
}

/** Receives a value of entry 900, for a checkpoint at 1,000 that never arrives. */
async function beginTransfer({ node }: ValueWorld): Promise<void> {
  const bytes = valueOf(9);
  const place = { partition: 0, position: 900, offset: 64 };
  const reference = { ...place, length: bytes.length, checksum: checksum(bytes) };
  const receiver = node.values.files.incoming.receive(0, 1_000);
  await receiver.write(await encodeBlock([reference], async (put) => put(reference, bytes)));
  await receiver.finish();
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
        ...(number >= 4 && { traceparent }),
        ...(number % 4 === 3 && { expiryMs: 864_000_000 }),
      });
    await world.turnOver();
  });
if (target.includes("transfer")) await world.clock.drive(beginTransfer(world));
const isFolder = target.endsWith(".json.gz");
let backup = isFolder ? undefined : await world.clock.drive(bytesOf(world.node.backups.stream()));
if (target.includes("inbox")) backup = withInbox(must(backup));
await world.clock.drive(world.host.stop());
const files = world.files
  .paths()
  .filter((path) => !path.includes("spare"))
  .map((path) => [path, Buffer.from(world.files.contents(path)).toString("base64")]);
const sample = backup && target.endsWith(".sql.gz") ? await dumpOf(backup) : backup;
writeFileSync(target, gzipSync(sample ?? JSON.stringify(files)), { flag: "wx" });
