/** Backups of a database whose values are damaged, through the library and over HTTP. */
import assert from "node:assert/strict";
import { once } from "node:events";
import * as fs from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { suite, test } from "node:test";
import { silentLogger } from "../../src/base/logger.ts";
import { type Truba, json, open, queue, session } from "../../src/index.ts";
import { BackupReader } from "../../src/node/backup/backup-reader.ts";
import { lackingLines } from "../../src/node/backup/lacking-items.ts";
import { restoreBackup } from "../../src/node/backup/restore.ts";
import { saveBackup, wholeBackup } from "../../src/node/backup/whole-backup.ts";
import { refusal } from "../support/checks.ts";
import { bytesOf, environmentOf } from "../node/backup/backup-world.ts";
import { TemporaryDirectory, freePort } from "../support/resources.ts";

const doomed = "doomed".padEnd(1_000);
const incomplete = { code: "DATADAMAGED", message: /^the backup is incomplete: it lacks/ };

class Folder extends TemporaryDirectory {
  readonly file = join(this.path, "last night");

  /** Backs up what `fill` writes, and then damages each {@link doomed} value. */
  async damaged(fill: (db: Truba) => Promise<unknown>, shared = false) {
    const options = { shared, partitions: 1, logger: silentLogger, sessions: [session("cart")] };
    const db = await open(join(this.path, "data"), options);
    await fill(db);
    await db.records().set("later", "x".repeat(10_000));
    await db.backup(this.file);
    await db.close();
    const reopened = await open(join(this.path, "data"), options);
    const wal = join(this.path, "data/wal");
    for (const name of fs.readdirSync(wal).filter((each) => each.endsWith(".wal"))) {
      const bytes = fs.readFileSync(join(wal, name));
      const file = fs.openSync(join(wal, name), "r+");
      for (let at = bytes.indexOf(doomed); at >= 0; at = bytes.indexOf(doomed, at + 1))
        fs.writeSync(file, "?", at);
      fs.closeSync(file);
    }
    return reopened;
  }

  async lacking() {
    const environment = environmentOf();
    environment.files.makeDirectorySync("data");
    const chunks = [fs.readFileSync(`${this.file}.incomplete`)];
    return (await restoreBackup(environment, { chunks, directory: "data", partitions: 2 })).lacking;
  }
}

const setRecord = (db: Truba) => db.records().set("key", doomed);

suite("a backup that lacks values", () => {
  for (const shared of [false, true])
    test(`P7: fails, and leaves the earlier file (shared: ${shared})`, async () => {
      using folder = new Folder();
      await using db = await folder.damaged(setRecord, shared);
      const earlier = fs.readFileSync(folder.file);
      await assert.rejects(db.backup(folder.file), incomplete);
      await assert.rejects(db.backup(folder.file), /truba backup verify '.*night\.incomplete'$/);
      await assert.rejects(bytesOf(db.backup()), incomplete);
      assert.deepEqual(fs.readFileSync(folder.file), earlier);
      const names = fs.readdirSync(folder.path).sort();
      assert.deepEqual(names, ["data", "last night", "last night.incomplete"]);
      assert.match(await db.metrics(), /^truba_backup_completed_timestamp_seconds 0$/m);
    });

  test("aborts an HTTP response, also one without chunks", async () => {
    using folder = new Folder();
    await using db = await folder.damaged(setRecord);
    // Without this or tokens, the node refuses HTTP/1.0 as the sign of a proxy.
    const { url, port } = await db.listen({ port: await freePort(), insecure: true });
    await assert.rejects(async () => (await fetch(`${url}/v1/backup`)).arrayBuffer());
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).resume();
    socket.write("GET /v1/backup HTTP/1.0\r\nhost: 127.0.0.1\r\n\r\n");
    // Node may report a reset that follows data only at the next write.
    socket.once("end", () => socket.end("\n"));
    await assert.rejects(once(socket, "close"), { code: /ECONNRESET|EPIPE/ });
  });

  test("fails if its node reports success, and is not saved if it ends early", async () => {
    using folder = new Folder();
    await using db = await folder.damaged(setRecord);
    await refusal(db.backup(folder.file));
    const bytes = fs.readFileSync(`${folder.file}.incomplete`);
    const sent = async function* (error?: Error) {
      yield bytes.subarray(0, -1);
      if (error !== undefined) throw error;
      yield bytes.subarray(-1);
    };
    await assert.rejects(bytesOf(wholeBackup(sent(), new BackupReader())), incomplete);
    await assert.rejects(saveBackup(folder.file, sent(), new BackupReader()), incomplete);
    const error = new Error("EIO");
    await assert.rejects(saveBackup(folder.file, sent(error), new BackupReader()), error);
    assert.deepEqual(fs.readFileSync(`${folder.file}.incomplete`), bytes);
    assert.equal(fs.readdirSync(folder.path).length, 3);
  });

  test("has its items named by a restore, and is whole once they are deleted", async () => {
    using folder = new Folder();
    let [task, cart] = [0, ""];
    await using db = await folder.damaged(async (first) => {
      await setRecord(first);
      ({ task } = await first.queue("default").push(doomed));
      cart = await first.sessions("cart").start(doomed);
      const flow = first.workflows("flow");
      await using _worker = flow.work(async (ctx) => {
        await ctx.step("step", () => doomed);
      });
      await flow.result((await flow.start(null, { id: "run-1" })).id);
    });
    await refusal(db.backup(folder.file));
    assert.deepEqual(lackingLines(await folder.lacking()).sort(), [
      `values missing in queue "default": 1 (task ${task})`,
      'values missing in records: 1 (record "key")',
      `values missing in session kind "cart": 1 (session "${cart}")`,
      'values missing in workflow "flow": 1 (run "run-1")',
    ]);
    await db.records().delete("key");
    await db.queue("default").cancel(task);
    await db.sessions("cart").remove(cart);
    await db.workflows("flow").remove("run-1");
    await db.backup(folder.file);
  });

  test("has kept and bundled tasks counted by queue, in a short list", async () => {
    using folder = new Folder();
    await using db = await folder.damaged(async (first) => {
      const kept = first.queue(
        queue("kept", { keep: "1h", keepValues: true, result: json<string>() }),
      );
      await kept.create();
      await using _worker = kept.work(() => doomed);
      await kept.result((await kept.push(doomed)).task);
      for (let round = 0; round < 9; round++)
        await first.queue("default").pushMany(Array.from({ length: 500 }, () => doomed));
    });
    await refusal(db.backup(folder.file));
    const text = lackingLines(await folder.lacking()).join("\n");
    assert.match(text, /"default": 4500 \((task \d+, ){20}…\)/);
    assert.match(text, /"kept": 2 \(done task (\d+), result of task \1\)\n.*--json/);
    assert.match(text, /truba queue purge QUEUE --state done/);
    await db.queue("default").purge();
    await db.queue("kept").purge({ state: "done" });
    await db.backup(folder.file);
  });
});
