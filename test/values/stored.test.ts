/** The stored samples of values, which scripts/release/store-values.ts has written. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { auditValues } from "../../simulator/values/value-audit.ts";
import { restoreBackup } from "../../src/node/backup/restore.ts";
import { pluck } from "../support/checks.ts";
import { environmentOf } from "../node/backup/backup-world.ts";
import { instance } from "../support/postgres/instances.ts";
import { PostgresServer, noPostgres } from "../support/postgres/postgres-server.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

// @inputs test/stored/

function sample(name: string): Buffer {
  return gunzipSync(readFileSync(join(import.meta.dirname, "..", "stored", name)));
}

async function restoredFrom(name: string): Promise<ValueWorld> {
  const world = new ValueWorld();
  const { clock, files } = world;
  const chunks = [sample(name)];
  files.makeDirectorySync("/data");
  await clock.drive(restoreBackup(environmentOf({ clock, files }), { chunks, directory: "/data" }));
  await world.start();
  return world;
}

test("P10: a backup of format 2 restores whole", async () => {
  const world = await restoredFrom("values-2.backup.gz");
  const { tasks } = await world.call("queue.peek", { queue: "q", state: "any" });
  const [session] = (await world.call("session.list", { steps: true })).sessions;
  assert.deepEqual(
    [...pluck(tasks, "payload"), tasks[0]?.result, ...(session?.records ?? [])],
    [1, 2, 3, 4, 5].map((number) => valueOf(number)),
  );
  assert.deepEqual([await world.damagedOf([6, 7, 8]), world.status.liveBytes], [[], 8_000]);
});

test("P10: a backup of format 2 restores its inbox rows of each verb", async () => {
  const world = await restoredFrom("values-inbox-2.backup.gz");
  const { tasks } = await world.call("queue.peek", { queue: "q", count: 9 });
  const [session] = (await world.call("session.list", { tag: "inbox", steps: true })).sessions;
  assert.deepEqual(
    [...pluck(tasks, "payload"), ...(session?.records ?? [])],
    [2, 9, 10, 11, 13, 14].map((number) => valueOf(number)),
  );
  assert.deepEqual([tasks[1]?.group, tasks[4]?.key], ["g", "k"]);
  const plain = await world.call("workflow.get", { workflow: "w", id: "plain" });
  const timed = await world.call("workflow.get", { workflow: "w", id: "{g}timed" });
  assert.deepEqual([plain.input, timed.input, timed.group], ["7", "7", "g"]);
  assert.deepEqual(
    [timed.dueAtMs, timed.deadlineAtMs],
    [60_000, 3_660_000].map((ms) => timed.createdAtMs + ms),
  );
});

test("P10: a database with pieces and kept entries opens whole", { skip: noPostgres }, async () => {
  await using server = await PostgresServer.create();
  await server.sql(String(sample("values-1.sql.gz")).replaceAll(/^\\.*$/gm, ""));
  await using it = await instance({ url: server.url, schema: "stored" });
  const records = await Promise.all([6, 7, 8].map((number) => it.db.records().get(`${number}`)));
  assert.deepEqual(
    [...(await it.db.queue("q").peek()), ...records].map((item) =>
      Buffer.from(item?.bytes() ?? []),
    ),
    [2, 6, 7, 8].map((number) => valueOf(number)),
  );
  assert.ok(await auditValues(it.node));
});

function directoryOf(name: string): ValueWorld {
  const world = new ValueWorld();
  const stored = sample(name);
  for (const [path, base64] of JSON.parse(stored.toString()) as [string, string][]) {
    world.files.makeDirectorySync(posix.dirname(path));
    const file = world.files.openSync(path, "create");
    file.writeSync(Buffer.from(base64, "base64"), 0);
    file.closeSync();
  }
  return world;
}

test("P10: a directory with bundles opens whole", async () => {
  const world = directoryOf("values-bundles-1.json.gz");
  await world.start();
  assert.equal(world.node.partitions[0]?.state.table(46)?.count, 2);
  const { tasks } = await world.call("queue.pop", { queue: "long", count: 9 });
  assert.deepEqual(
    tasks.map(({ priority, payload }) => [priority, payload]),
    [1, 3, 5, 7, 0, 2, 4, 6].map((number) => [0 - (number % 2), valueOf(number)]),
  );
});

test("P10: a directory whose bundles have expiries and trace contexts opens whole", async () => {
  const world = directoryOf("values-bundles-2.json.gz");
  await world.start();
  assert.equal(world.node.partitions[0]?.state.table(46)?.count, 2);
  const { tasks } = await world.call("queue.peek", { queue: "long", count: 9 });
  assert.deepEqual(
    tasks.map((task) => [
      task.payload,
      task.traceparent,
      task.expiresAtMs && task.expiresAtMs - task.pushedAtMs,
    ]),
    [1, 3, 5, 7, 0, 2, 4, 6].map((number) => [
      valueOf(number),
      number < 4 ? undefined : `00-${"1".repeat(32)}-${"2".repeat(16)}-01`,
      number % 4 === 3 ? 864_000_000 : 0,
    ]),
  );
});

test("P10: a directory with value files of format 1 opens whole", async () => {
  const world = directoryOf("values-1.json.gz");
  assert.deepEqual(
    [/\.pack$/, /\.val$/].map((kind) => world.paths(kind).length),
    [1, 1],
  );
  await world.start();
  const { tasks } = await world.call("queue.peek", { queue: "q", state: "any" });
  const [session] = (await world.call("session.list", { steps: true })).sessions;
  assert.deepEqual(
    [
      ...pluck(tasks, "payload"),
      tasks[0]?.result,
      session?.records?.[0],
      session?.signals?.[0]?.record,
    ],
    [1, 2, 3, 4, 5].map((number) => valueOf(number)),
  );
  assert.deepEqual([await world.damagedOf([6, 7, 8]), world.status.liveBytes], [[], 8_000]);
});

test("P10: a directory keeps the pack of an unfinished transfer, which resumes after it", async () => {
  const world = directoryOf("values-transfer-1.json.gz");
  await world.start();
  await world.rest();
  const { incoming } = world.node.values.files;
  assert.deepEqual([incoming.minPosition(0), incoming.receive(0, 1_000).after], [1_000, 900]);
  assert.match(world.placeOf(9).path, /\.pack$/);
  assert.deepEqual([await world.damagedOf([6, 7, 8]), world.status.liveBytes], [[], 8_000]);
});
