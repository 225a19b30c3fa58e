/** The contract tests for every `LogDatabase`, and for a `SharedLog` on top of it. */
import assert from "node:assert/strict";
import { type TestContext, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { limits } from "../../src/base/limits.ts";
import type { Exchange, LogRequest, LogDatabase } from "../../src/log/database/log-database.ts";
import type { StoredCheckpoint } from "../../src/log/database/stored-checkpoints.ts";
import { DatabaseLogs } from "../../src/log/database/database-logs.ts";
import { type LogUnderTest, batch, sharedLogContract, textsOf } from "./shared-log.ts";

/** Creates an empty database, and returns a function that connects to it. */
type MakeDatabase = () => () => LogDatabase;

export const shop = { clusterId: "c1", clusterName: "Sh'op", partitions: 2 };
const fromStart: LogRequest = {
  log: 0,
  cursor: { position: 0, mark: 0 },
  batches: [],
  maxBytes: 1e6,
};
const afterFirst = { cursor: { position: 1, mark: 7 } };
const plain = { node: 1, mark: 7, floorMs: 0, isBarrier: false };

/** Performs an exchange for one log. By default it reads log 0 from the start. */
export async function ask(database: LogDatabase, given: Partial<LogRequest & Exchange> = {}) {
  const { logs } = await database.exchange({
    ...plain,
    ...given,
    logs: [{ ...fromStart, ...given }],
  });
  return must(logs[0]);
}

export function logDatabaseContract(name: string, make: MakeDatabase): void {
  const opened = async (t: TestContext, connect = make()): Promise<LogDatabase> => {
    const database = connect();
    t.after(() => database.close());
    await database.open(shop);
    return database;
  };

  /** Entries 1 to 6 of 100 bytes, of which 1 to 4 are trimmed but kept. */
  const withKeptEntries = async (t: TestContext): Promise<LogDatabase> => {
    const database = await opened(t);
    await ask(database, { batches: [1, 2, 3, 4, 5, 6].map(entryOf) });
    await database.checkpoints.commitCheckpoint(0, await uploaded(database, 5), true);
    await database.checkpoints.commitCheckpoint(0, await uploaded(database, 6), false);
    return database;
  };

  suite(`LogDatabase contract: ${name}`, () => {
    test("when several nodes start together, exactly one founds the cluster", async (t) => {
      const databases = Array.from({ length: 4 }, make());
      t.after(() => databases.forEach((database) => database.close()));
      const found = await Promise.all(
        databases.map((database, i) => database.open({ ...shop, clusterId: `c${i}` })),
      );
      assert.equal(new Set(found.map(({ clusterId }) => clusterId)).size, 1);
      assert.equal(found[3]?.clusterName, shop.clusterName);
    });

    test("concurrent writers share one gapless order that preserves each writer's order", async (t) => {
      const connect = make();
      const databases = await Promise.all([0, 1, 2, 3].map(() => opened(t, connect)));
      const texts = Array.from({ length: 30 }, (_, i) => `batch ${i}`);
      const write = async (database: LogDatabase, node: number): Promise<void> => {
        for (const text of texts) {
          const logs = [0, 1].map((log) => ({
            ...fromStart,
            log,
            batches: [Buffer.from(text)],
            maxBytes: 0,
          }));
          await database.exchange({ ...plain, node, mark: node, logs });
        }
      };
      await Promise.all(databases.map(write));
      for (const log of [0, 1]) {
        const { entries } = await ask(must(databases[0]), { log });
        assert.ok(entries.every(({ position }, i) => position === i + 1));
        for (const node of databases.keys())
          assert.deepEqual(textsOf(entries.filter(({ mark }) => mark === node)), texts);
      }
    });

    test("the writer and a reader get identical entries", async (t) => {
      const database = await opened(t);
      const batches = [Buffer.from(Array.from({ length: 70_000 }, (_, i) => i % 256)), batch(1)];
      const written = await ask(database, { batches, mark: Number.MAX_SAFE_INTEGER });
      assert.deepEqual(
        written.entries.map((entry) => entry.batch),
        batches,
      );
      assert.deepEqual(await ask(database), written);
      const short = await ask(database, { maxBytes: 1, batches });
      assert.deepEqual([short.last, short.entries], [4, written.entries.slice(0, 1)]);
    });

    test("timestamps follow the database's clock, respect the floor and never decrease", async (t) => {
      const database = await opened(t);
      const startMs = Date.now();
      const laterMs = startMs + 3_600_000;
      for (const floorMs of [0, laterMs, 0]) await ask(database, { batches: [batch(0)], floorMs });
      const [first = 0, ...later] = (await ask(database)).entries.map(({ stampMs }) => stampMs);
      assert.ok(first >= startMs && first <= Date.now());
      assert.deepEqual(later, [laterMs, laterMs]);
    });

    test("an exchange with a lost cursor neither appends nor reads", async (t) => {
      const database = await opened(t);
      await ask(database, { batches: [batch(0), batch(1)] });
      for (const position of [1, 2, 3]) {
        const answer = await ask(database, { cursor: { position, mark: 8 }, batches: [batch(2)] });
        assert.deepEqual(answer, { cursor: "lost", last: 2, entries: [] });
      }
    });

    test("a checkpoint trims the log to the previous checkpoint and deletes unused files", async (t) => {
      const database = await opened(t);
      await ask(database, { batches: [1, 2, 3, 4, 5].map(batch) });
      assert.equal(await database.checkpoints.checkpoint(0), undefined);
      assert.ok(await database.checkpoints.commitCheckpoint(0, await uploaded(database, 2)));
      assert.equal((await ask(database)).cursor, "trimmed", "a new node loads the checkpoint");
      assert.equal((await ask(database, afterFirst)).entries.length, 4);
      const second = await uploaded(database, 5);
      assert.ok(await database.checkpoints.commitCheckpoint(0, second));
      assert.deepEqual(await database.checkpoints.checkpoint(0), second);
      assert.equal((await ask(database, afterFirst)).cursor, "trimmed");
      assert.equal((await ask(database, { cursor: { position: 2, mark: 7 } })).entries.length, 3);
      assert.equal((await ask(database, { log: 1 })).cursor, "found");
      assert.equal(
        await database.checkpoints.readPiece({ log: 0, key: "run 2", offset: 0 }),
        undefined,
      );
      assert.deepEqual(
        await database.checkpoints.readPiece({ log: 0, key: "run 5", offset: 7 }),
        batch(7),
      );
    });

    test("a checkpoint is rejected if it is stale, incomplete or covers lost entries", async (t) => {
      const database = await opened(t);
      await ask(database, { batches: [1, 2, 3].map(batch) });
      const stored = await uploaded(database, 2);
      await database.checkpoints.commitCheckpoint(0, stored);
      const next = await uploaded(database, 3);
      const incomplete = ["run 3", "none"].map((key) => ({ files: [{ key, bytes: 21 }] }));
      for (const fault of [{ position: 2 }, { position: 4 }, { mark: 8 }, ...incomplete])
        assert.equal(await database.checkpoints.commitCheckpoint(0, { ...next, ...fault }), false);
      assert.deepEqual(await database.checkpoints.checkpoint(0), stored);
      assert.equal((await ask(database, afterFirst)).entries.length, 2);
    });

    test("files can be listed and dropped, except those of the current checkpoint", async (t) => {
      const database = await opened(t);
      const { checkpoints } = database;
      const listed = async (): Promise<string[]> =>
        (await checkpoints.pieces(0)).map(({ key, offset }) => `${key} at ${offset}`).sort();
      await ask(database, { batches: [1, 2].map(batch) });
      await uploaded(database, 1);
      await checkpoints.dropFiles(0, ["run 1"]);
      assert.deepEqual(await listed(), []);
      await checkpoints.commitCheckpoint(0, await uploaded(database, 2));
      for (const position of [3, 4]) await uploaded(database, position);
      await checkpoints.dropFiles(0, ["run 2", "run 3"]);
      await checkpoints.dropFiles(1, ["run 4"]);
      assert.deepEqual(await listed(), ["run 2 at 0", "run 2 at 7", "run 4 at 0", "run 4 at 7"]);
    });

    const point = { log: 0, position: 6, mark: 7 };

    test("kept entries count as trimmed, and their values stay readable", async (t) => {
      const database = await withKeptEntries(t);
      assert.equal((await ask(database, { cursor: { position: 4, mark: 7 } })).cursor, "trimmed");
      assert.equal((await ask(database, { cursor: { position: 5, mark: 7 } })).entries.length, 1);
      const references = [at(6, 90, 10), at(7, 0, 1), at(1, 3, 50)];
      const values = [entryOf(6).subarray(90), undefined, entryOf(1).subarray(3, 53)];
      assert.deepEqual(await database.values.read(point, references), {
        hasPoint: true,
        checkpoint: 6,
        values,
      });
      assert.equal((await database.values.read({ ...point, mark: 8 }, references)).hasPoint, false);
    });

    test("streams entries and pieces of several logs, and skips missing values", async (t) => {
      const database = await withKeptEntries(t);
      const everyByte = Buffer.from(Array.from({ length: 300_000 }, (_, index) => index % 257));
      await ask(database, { log: 1, batches: [everyByte] });
      await database.values.compact(point, { after: 1, upTo: 2, references: [at(2, 10, 10)] });
      const references = [
        { partition: 0, ...at(1, 3, 50) },
        { partition: 1, ...at(2, 10, 10) },
        { partition: 1, ...at(1, 3, 299_997) },
        { partition: 0, ...at(2, 10, 10) },
      ];
      const found = new Map<number, Buffer>();
      await database.values.stream(references, (index, bytes) =>
        found.set(index, Buffer.from(bytes)),
      );
      assert.deepEqual(
        references.map((_, index) => found.get(index)),
        [entryOf(1).subarray(3, 53), undefined, everyByte.subarray(3), entryOf(2).subarray(10, 20)],
      );
    });

    test("compaction keeps dense entries, copies the values of sparse ones, and deletes the rest", async (t) => {
      const { values } = await withKeptEntries(t);
      const entryBytes = (await values.keptBytes(0)) / 4;
      const references = [at(1, 5, 90), at(2, 10, 10), at(2, 30, 20)];
      const dead = [at(1, 0, 5), at(2, 0, 10), at(3, 0, 10), at(5, 0, 10)];
      const read = async () => (await values.read(point, [...references, ...dead])).values;
      const before = await read();
      assert.equal(await values.compact(point, { after: 0, upTo: 6, references }), 4);
      assert.deepEqual(await read(), before.with(4, undefined).with(5, undefined));
      assert.equal(await values.keptBytes(0), entryBytes + 30);
      await values.compact(point, { after: 0, upTo: 6, references: references.slice(2) });
      assert.deepEqual((await read()).slice(0, 3), [undefined, undefined, before[2]]);
      assert.equal(await values.keptBytes(0), 20);
    });

    test("compacts nothing outside the range, nor for a checkpoint that is lost or not stored", async (t) => {
      const database = await withKeptEntries(t);
      const { values } = database;
      await ask(database, { cursor: point, batches: [entryOf(7)] });
      const bytes = await values.keptBytes(0);
      const all = { after: 0, upTo: 6, references: [] };
      for (const fault of [{ mark: 8 }, { position: 7 }, { position: 1 }, { log: 1 }])
        assert.equal(await values.compact({ ...point, ...fault }, all), undefined);
      assert.equal(await values.compact(point, { ...all, after: 1, upTo: 2 }), 2);
      assert.equal(await values.keptBytes(0), (3 / 4) * bytes);
    });

    test("a note is written once, looks long dead, and outlasts heartbeats", async (t) => {
      const database = await opened(t);
      await database.addNote(-6, "first");
      await database.addNote(-6, "second");
      await database.beat(1, "node");
      const note = (await database.beat(1, "node")).find(({ node }) => node === -6);
      assert.equal(note?.facts, "first");
      assert.ok(note.ageMs > limits.databaseNodeKeptMs);
    });

    test("beat returns the node rows from before its update, and a closed database rejects calls", async (t) => {
      const database = await opened(t);
      assert.deepEqual(await database.beat(1, "first"), []);
      await database.beat(2, "other");
      await database.leave(2);
      const rows = await database.beat(1, "second");
      assert.deepEqual(
        rows.map(({ node, facts }) => [node, facts]),
        [[1, "first"]],
      );
      database.close();
      await assert.rejects(ask(database));
    });
  });

  sharedLogContract(name, () => logOver(make()()));
}

function entryOf(position: number): Buffer {
  return Buffer.from(Array.from({ length: 100 }, (_, offset) => position + offset));
}

function at(position: number, offset: number, length: number) {
  return { position, offset, length, checksum: 0 };
}

async function uploaded(database: LogDatabase, position: number): Promise<StoredCheckpoint> {
  const key = `run ${position}`;
  for (const offset of [0, 7, 7])
    await database.checkpoints.writePiece({ log: 0, key, offset }, batch(offset));
  return {
    position,
    mark: 7,
    manifest: Buffer.from([0, 255, position]),
    files: [{ key, bytes: 14 }],
  };
}

async function logOver(database: LogDatabase): Promise<LogUnderTest> {
  await database.open(shop);
  const logs = new DatabaseLogs({
    database,
    partitions: shop.partitions,
    node: 1,
    clock: new SystemClock(),
    random: new SeededRandom(1),
    logger: silentLogger,
    now: () => 0,
    onTime() {},
    onEntry() {},
    inbox: { request: () => undefined, answered() {}, rewind() {} },
    wake() {},
    onFatal: assert.ifError,
  });
  const settle = async (): Promise<void> => {
    for (logs.flush(); logs.busy; logs.flush()) {
      assert.equal(logs.trouble, undefined);
      await sleep(1);
    }
  };
  await settle();
  const close = async (): Promise<void> => {
    logs.fail(new Error("the test is over"));
    database.close();
  };
  return {
    log: must(logs.logs[1]),
    settle,
    fetch: settle,
    hasOthers: true,
    fail: (error) => logs.fail(error),
    close,
  };
}
