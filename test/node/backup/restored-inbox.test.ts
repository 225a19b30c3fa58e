/** A restore into Truba's own log pushes the inbox rows that the backup contains. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { must } from "../../../src/base/assert.ts";
import type { FileSystem } from "../../../src/base/files/file-system.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import type { InboxPush } from "../../../src/log/database/inbox.ts";
import { detached } from "../../../src/machines/owner.ts";
import { recordKinds } from "../../../src/node/backup/backup-format.ts";
import { encodePage } from "../../../src/node/backup/inbox-pages.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { refusedPushesName } from "../../../src/node/backup/restored-inbox.ts";
import { RequestsWorld, payloadsOf } from "../requests/requests-world.ts";
import { bytesOf, environmentOf, forged, restored } from "./backup-world.ts";
import { keys, membersOf, restoredCluster } from "./spread-world.ts";

// @inputs test/stored/

const id = "0190a0a0-0000-7000-8000-000000000000";
const hourMs = 3_600_000;

function row(target: string, payload: string, options: object = {}): InboxPush {
  const content = { options: JSON.stringify(options), payload: Buffer.from(payload) };
  return { id, verb: "queue.push", target, ...content };
}

/** Returns a backup of two partitions with the queues {@link keys}. Each list of rows is a page. */
async function backupWith(pages: readonly InboxPush[][]): Promise<Buffer> {
  await using world = await RequestsWorld.open({ partitions: 2 });
  for (const queue of keys) await world.call("queue.create", { queue });
  await world.call("queue.create", { queue: "small", maxSize: 1 });
  const inbox = pages.map((rows) => ({ kind: recordKinds.inbox, body: encodePage(rows) }));
  return forged(await bytesOf(world.node.backups.stream()), (all) => all.splice(1, 0, ...inbox));
}

function storedBackup(): Buffer {
  const path = join(import.meta.dirname, "../../stored/0.5.0-backup/inbox.br");
  return brotliDecompressSync(readFileSync(path));
}

async function textsOf(world: RequestsWorld, queue: string): Promise<string[]> {
  return payloadsOf((await world.call("queue.peek", { queue, count: 10 })).tasks);
}

function refusedIn(files: FileSystem): { error: string; payload: string }[] {
  const file = files.openSync(`data/${refusedPushesName}`, "read");
  const bytes = Buffer.alloc(file.sizeSync());
  file.readSync(bytes, 0);
  return JSON.parse(`[${String(bytes).trim().replaceAll("\n", ",")}]`);
}

const codesIn = (files: FileSystem): string[] =>
  refusedIn(files)
    .map(({ error }) => error.replace(/ .*/, ""))
    .sort();

const twoForEach = ["one", "two"].map((text) => keys.map((queue) => row(queue, text)));

suite("restoring inbox rows into Truba's own log", () => {
  for (const partitions of [2, 8])
    test(`restored inbox rows reach their queues in order (${partitions} partitions)`, async () => {
      await using world = await restored(await backupWith(twoForEach), { partitions });
      for (const queue of keys) assert.deepEqual(await textsOf(world, queue), ["one", "two"]);
      const names = world.files.listSync("data");
      assert.deepEqual(
        names.filter((name) => /inbox|refused/.test(name)),
        [],
      );
    });

  test("each restored member pushes the inbox rows of its own partitions, and all see the same data", async () => {
    const backup = await backupWith([...twoForEach, [row("missing", "x")]]);
    const world = await restoredCluster(backup, "abc", { partitions: 4 });
    for (const { node } of world.all) {
      for (const queue of keys) {
        const peek = node.requests.call("queue.peek", { queue, count: 10 }, { owner: detached });
        assert.deepEqual(payloadsOf((await world.time.drive(peek)).tasks), ["one", "two"]);
      }
    }
    const refused: [string, number][] = [];
    for (const name of "abc") {
      const files = new MemoryFileSystem();
      files.makeDirectorySync("data");
      const options = { chunks: [backup], directory: "data", members: membersOf("abc", name) };
      refused.push(...(await restoreBackup(environmentOf({ files }), options)).refusals);
    }
    assert.deepEqual(refused, [["NOQUEUE", 1]]);
  });

  test("a restore writes rejected and malformed inbox rows to a file and pushes the rest", async () => {
    const malformed = { ...row("small", "bad"), options: '{"priority":"x"}' };
    const rows = [malformed, row("small", "first"), row("small", "second"), row("missing", "x")];
    await using world = await restored(await backupWith([rows]));
    assert.deepEqual(await textsOf(world, "small"), ["first"]);
    assert.deepEqual(codesIn(world.files), ["BADVALUE", "NOQUEUE", "QUEUEFULL"]);
    const full = refusedIn(world.files).find(({ error }) => error.startsWith("QUEUEFULL"));
    assert.deepEqual(full, { ...row("small", ""), error: full?.error, payload: btoa("second") });
  });

  test("a restored inbox row starts its workflow run", async () => {
    const rows = [{ ...row("workflow w", "7", { id: "a", create: true }), verb: "workflow.start" }];
    await using world = await restored(await backupWith([rows]), { partitions: 4 });
    assert.equal((await world.call("workflow.get", { workflow: "w", id: "a" })).input, "7");
  });

  test("a restored push is stamped with the backup's time, not the partition's last write time", async () => {
    let pushedAtMs = 0;
    const later = forged(await backupWith([[row("small", "x")]]), ([header]) => {
      const fields = JSON.parse(String(header?.body));
      pushedAtMs = fields.createdAtMs + hourMs;
      Object.assign(must(header), {
        body: Buffer.from(JSON.stringify({ ...fields, createdAtMs: pushedAtMs })),
      });
    });
    await using world = await restored(later);
    assert.equal((await world.call("queue.stats", { queue: "small" })).nextPushedAtMs, pushedAtMs);
  });

  test("rejects a malformed or misplaced inbox page with DATADAMAGED", async () => {
    const backup = await backupWith([[row("small", "x")]]);
    for (const body of ["{}", "[null]", String(encodePage([{ ...row("q", ""), id: "x" }]))]) {
      const changed = forged(backup, ([, page]) => (must(page).body = Buffer.from(body)));
      await assert.rejects(restored(changed), { code: "DATADAMAGED", message: /malformed/ });
    }
    const moved = forged(backup, (all) => all.push(...all.splice(1, 1)));
    await assert.rejects(restored(moved), { code: "DATADAMAGED", message: /kind 7/ });
  });

  test("restores the stored 0.5.0 backup, with an inbox row of each verb and a rejected one", async () => {
    await using world = await restored(storedBackup());
    assert.deepEqual(await textsOf(world, "jobs"), ["in the log", "one", "two", "three", "sql"]);
    const sessions = world.node.partitions.map(({ stack }) => stack.sessions.totals.stored);
    assert.deepEqual(sessions, [1]);
    assert.deepEqual(codesIn(world.files), ["NOQUEUE"]);
  });

  test("a row that the level of an old backup could not hold is pushed too", async () => {
    const keyed = { ...row("jobs", "keyed", { key: "k" }), verb: "queue.pushkey" };
    const page = { kind: recordKinds.inbox, body: encodePage([keyed]) };
    await using world = await restored(forged(storedBackup(), (all) => all.splice(1, 0, page)));
    assert.deepEqual(codesIn(world.files), ["NOQUEUE"]);
    assert.ok((await textsOf(world, "jobs")).includes("keyed"));
  });
});
