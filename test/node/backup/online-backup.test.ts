/** Backups of a running node. The simulator checks them in clusters under faults. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { add } from "../../documents/documents-world.ts";
import { textOf } from "../../support/checks.ts";
import { type RequestsWorld, turn } from "../requests/requests-world.ts";
import { bytesOf, filledWorld, restored } from "./backup-world.ts";

const set = (world: RequestsWorld, value: string) =>
  world.call("record.set", { key: "key", value: Buffer.from(value) });
const get = async (world: RequestsWorld) =>
  textOf(must((await world.call("record.get", { key: "key" })).value));
const runs = ({ files }: RequestsWorld): string[] =>
  ["0000", "0001"]
    .flatMap((id) => files.listSync(`data/partitions/${id}`).map((name) => `${id}/${name}`))
    .filter((name) => name.endsWith(".run"));

function flip({ files }: RequestsWorld, path: string, at: number): void {
  const file = files.openSync(path, "write");
  const byte = Buffer.alloc(1);
  file.readSync(byte, at);
  file.writeSync(Buffer.of(byte.readUInt8(0) ^ 1), at);
  file.closeSync();
}

/** Overwrites a record until a merge has replaced the partition's runs. */
async function churn(world: RequestsWorld): Promise<void> {
  for (let round = 0; round < 6; round++) {
    await set(world, "x".repeat(limits.valueMaxBytes));
    await world.node.checkpoint();
  }
}

suite("a backup of a running node", () => {
  test("an online backup includes a write that was acknowledged during a checkpoint", async () => {
    await using world = await filledWorld();
    const { files } = world;
    const rename = files.rename.bind(files);
    let resume: (() => void) | undefined;
    const paused = new Promise<void>((resolve) => (resume = resolve));
    files.rename = (from, to) => paused.then(() => rename(from, to));
    const running = world.node.partitions.map(({ checkpointer }) => checkpointer.run());
    const document = must(world.node.documents.stored[0]).checkpoint();
    await turn();
    await set(world, "third");
    await world.node.documents.patch("notes", add("/late", true));
    const backup = bytesOf(world.node.backups.stream());
    await turn();
    resume?.();
    await Promise.all([...running, document]);
    await using copy = await restored(await backup);
    assert.equal(await get(copy), "third");
    assert.equal((await copy.node.documents.read("notes")).text, '{"a":1,"b":2,"late":true}');
  });

  test("an online backup pauses in proportion to its work, but only beside writes", async () => {
    await using world = await filledWorld({ values: { minBytes: 512 } });
    const { clock, files } = world;
    const value = Buffer.alloc(limits.valueMaxBytes);
    for (let key = 0; key < 8; key++) await world.call("record.set", { key: `${key}`, value });
    const open = files.openSync.bind(files);
    files.openSync = (path, mode) => {
      const handle = open(path, mode);
      const read = handle.read.bind(handle);
      // Reading the values is the only work that takes time.
      if (path.endsWith(".wal"))
        handle.read = (...rest) => delay(clock, 40).then(() => read(...rest));
      return handle;
    };
    const timeOfBackup = async (eachStep: () => Promise<unknown>): Promise<number> => {
      const startMs = clock.monotonicMs();
      const backup = bytesOf(world.node.backups.stream());
      while (!Buffer.isBuffer(await Promise.race([backup, eachStep()]))) await clock.advance(10);
      return clock.monotonicMs() - startMs;
    };
    const aloneMs = await timeOfBackup(turn);
    const besideMs = await timeOfBackup(() => set(world, "busy"));
    assert.ok(aloneMs < 2 * 8 * 40, `${aloneMs} ms alone`);
    assert.ok(besideMs > 1.5 * aloneMs, `${besideMs} ms beside writes`);
  });

  test("an online backup pins its files across merges and releases them when it ends", async () => {
    await using world = await filledWorld();
    const stream = world.node.backups.stream();
    const first = (await stream.next()).value as Buffer;
    await churn(world);
    const pinned = runs(world).length;
    await using copy = await restored(Buffer.concat([first, await bytesOf(stream)]));
    assert.equal(await get(copy), "second");
    await turn();
    assert.ok(runs(world).length < pinned);
    assert.equal(world.node.backups.completedAtMs, world.clock.wallMs());
  });

  test("an online backup pins the files of a document whose order is rewritten meanwhile", async () => {
    await using world = await filledWorld();
    const { documents, backups } = world.node;
    const chunks: Buffer[] = [];
    for await (const chunk of backups.stream()) {
      chunks.push(chunk);
      if (!chunk.includes("checkpoint-1") || chunks.some((each) => each.includes("order-1")))
        continue;
      await must(documents.stored[0]).rebuildFromHistory();
      await documents.patch("notes", add("/late", true));
      await documents.checkpoint();
    }
    await using copy = await restored(Buffer.concat(chunks));
    assert.equal((await copy.node.documents.read("notes")).text, '{"a":1,"b":2}');
    await documents.patch("notes", add("/later", true));
    await documents.checkpoint();
    assert.equal(world.files.existsSync("data/documents/nzxxizlt/order-1"), false);
  });

  test("only one backup runs at a time, and it is cancelled if not read for a minute", async () => {
    await using world = await filledWorld();
    const { backups } = world.node;
    const stalled = backups.stream();
    await stalled.next();
    await assert.rejects(backups.stream().next(), { code: "OVERLOADED" });
    await world.clock.advance(limits.backupStallMaxMs + 1);
    await bytesOf(backups.stream());
    await assert.rejects(bytesOf(stalled), { code: "STOPPED", message: /not read for 60 s/ });
  });

  test("an online backup fails with STOPPED whenever the node stops", async () => {
    for (const chunks of [0, 1, 5, 12]) {
      const world = await filledWorld();
      const stream = world.node.backups.stream();
      for (let read = 0; read < chunks; read++) await stream.next();
      const rest = assert.rejects(bytesOf(stream), { code: "STOPPED" });
      await world.node.stop();
      await rest;
    }
  });

  test("an online backup rewrites a corrupted run from memory", async () => {
    await using world = await filledWorld();
    for (const run of runs(world)) flip(world, `data/partitions/${run}`, 70);
    await using copy = await restored(await bytesOf(world.node.backups.stream()));
    assert.equal(await get(copy), "second");
  });

  test("an online backup fails on a document's damaged history, but not on its damaged order file", async () => {
    await using world = await filledWorld();
    flip(world, "data/documents/nzxxizlt/order-1", 50);
    await using copy = await restored(await bytesOf(world.node.backups.stream()));
    assert.equal((await copy.node.documents.read("notes", { position: 1 })).text, '{"a":1}');
    flip(world, "data/documents/nzxxizlt/history-1", 60);
    await assert.rejects(bytesOf(world.node.backups.stream()), {
      code: "DOCUMENTDAMAGED",
      message: /history-1/,
    });
  });
});
