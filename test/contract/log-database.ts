/** The contract tests for every `LogStore`, and for a `SharedLog` on top of it. */
import assert from "node:assert/strict";
import { type TestContext, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import type { Exchange, LogRequest, LogStore } from "../../src/log/database/log-database.ts";
import type { StoredCheckpoint } from "../../src/log/database/stored-checkpoints.ts";
import { StoreLogs } from "../../src/log/database/database-logs.ts";
import { type LogUnderTest, batch, sharedLogContract, textsOf } from "./shared-log.ts";

/** Creates an empty store, and returns a function that connects to it. */
type MakeStore = () => () => LogStore;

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
export async function ask(store: LogStore, given: Partial<LogRequest & Exchange> = {}) {
  const { logs } = await store.exchange({ ...plain, ...given, logs: [{ ...fromStart, ...given }] });
  return must(logs[0]);
}

export function logStoreContract(name: string, make: MakeStore): void {
  const opened = async (t: TestContext, connect = make()): Promise<LogStore> => {
    const store = connect();
    t.after(() => store.close());
    await store.open(shop);
    return store;
  };

  /** Entries 1 to 6 of 100 bytes, of which 1 to 4 are trimmed but kept. */
  const withKeptEntries = async (t: TestContext): Promise<LogStore> => {
    const store = await opened(t);
    await ask(store, { batches: [1, 2, 3, 4, 5, 6].map(entryOf) });
    await store.checkpoints.commitCheckpoint(0, await uploaded(store, 5), true);
    await store.checkpoints.commitCheckpoint(0, await uploaded(store, 6), false);
    return store;
  };

  suite(`LogStore contract: ${name}`, () => {
    test("when several nodes start together, exactly one founds the cluster", async (t) => {
      const stores = Array.from({ length: 4 }, make());
      t.after(() => stores.forEach((store) => store.close()));
      const found = await Promise.all(
        stores.map((store, i) => store.open({ ...shop, clusterId: `c${i}` })),
      );
      assert.equal(new Set(found.map(({ clusterId }) => clusterId)).size, 1);
      assert.equal(found[3]?.clusterName, shop.clusterName);
    });

    test("concurrent writers share one gapless order that preserves each writer's order", async (t) => {
      const connect = make();
      const stores = await Promise.all([0, 1, 2, 3].map(() => opened(t, connect)));
      const texts = Array.from({ length: 30 }, (_, i) => `batch ${i}`);
      const write = async (store: LogStore, node: number): Promise<void> => {
        for (const text of texts) {
          const logs = [0, 1].map((log) => ({
            ...fromStart,
            log,
            batches: [Buffer.from(text)],
            maxBytes: 0,
          }));
          await store.exchange({ ...plain, node, mark: node, logs });
        }
      };
      await Promise.all(stores.map(write));
      for (const log of [0, 1]) {
        const { entries } = await ask(must(stores[0]), { log });
        assert.ok(entries.every(({ position }, i) => position === i + 1));
        for (const node of stores.keys())
          assert.deepEqual(textsOf(entries.filter(({ mark }) => mark === node)), texts);
      }
    });

    test("the writer and a reader get identical entries", async (t) => {
      const store = await opened(t);
      const batches = [Buffer.from(Array.from({ length: 70_000 }, (_, i) => i % 256)), batch(1)];
      const written = await ask(store, { batches, mark: Number.MAX_SAFE_INTEGER });
      assert.deepEqual(
        written.entries.map((entry) => entry.batch),
        batches,
      );
      assert.deepEqual(await ask(store), written);
      const short = await ask(store, { maxBytes: 1, batches });
      assert.deepEqual([short.last, short.entries], [4, written.entries.slice(0, 1)]);
    });

    test("timestamps follow the store's clock, respect the floor and never decrease", async (t) => {
      const store = await opened(t);
      const startMs = Date.now();
      const laterMs = startMs + 3_600_000;
      for (const floorMs of [0, laterMs, 0]) await ask(store, { batches: [batch(0)], floorMs });
      const [first = 0, ...later] = (await ask(store)).entries.map(({ stampMs }) => stampMs);
      assert.ok(first >= startMs && first <= Date.now());
      assert.deepEqual(later, [laterMs, laterMs]);
    });

    test("an exchange with a lost cursor neither appends nor reads", async (t) => {
      const store = await opened(t);
      await ask(store, { batches: [batch(0), batch(1)] });
      for (const position of [1, 2, 3]) {
        const answer = await ask(store, { cursor: { position, mark: 8 }, batches: [batch(2)] });
        assert.deepEqual(answer, { cursor: "lost", last: 2, entries: [] });
      }
    });

    test("a checkpoint trims the log to the previous checkpoint and deletes unused files", async (t) => {
      const store = await opened(t);
      await ask(store, { batches: [1, 2, 3, 4, 5].map(batch) });
      assert.equal(await store.checkpoints.checkpoint(0), undefined);
      assert.ok(await store.checkpoints.commitCheckpoint(0, await uploaded(store, 2)));
      assert.equal((await ask(store)).cursor, "trimmed", "a new node loads the checkpoint");
      assert.equal((await ask(store, afterFirst)).entries.length, 4);
      const second = await uploaded(store, 5);
      assert.ok(await store.checkpoints.commitCheckpoint(0, second));
      assert.deepEqual(await store.checkpoints.checkpoint(0), second);
      assert.equal((await ask(store, afterFirst)).cursor, "trimmed");
      assert.equal((await ask(store, { cursor: { position: 2, mark: 7 } })).entries.length, 3);
      assert.equal((await ask(store, { log: 1 })).cursor, "found");
      assert.equal(
        await store.checkpoints.readPiece({ log: 0, key: "run 2", offset: 0 }),
        undefined,
      );
      assert.deepEqual(
        await store.checkpoints.readPiece({ log: 0, key: "run 5", offset: 7 }),
        batch(7),
      );
    });

    test("a checkpoint is rejected if it is stale, incomplete or covers lost entries", async (t) => {
      const store = await opened(t);
      await ask(store, { batches: [1, 2, 3].map(batch) });
      const stored = await uploaded(store, 2);
      await store.checkpoints.commitCheckpoint(0, stored);
      const next = await uploaded(store, 3);
      const incomplete = ["run 3", "none"].map((key) => ({ files: [{ key, bytes: 21 }] }));
      for (const fault of [{ position: 2 }, { position: 4 }, { mark: 8 }, ...incomplete])
        assert.equal(await store.checkpoints.commitCheckpoint(0, { ...next, ...fault }), false);
      assert.deepEqual(await store.checkpoints.checkpoint(0), stored);
      assert.equal((await ask(store, afterFirst)).entries.length, 2);
    });

    test("files can be listed and dropped, except those of the current checkpoint", async (t) => {
      const store = await opened(t);
      const { checkpoints } = store;
      const listed = async (): Promise<string[]> =>
        (await checkpoints.pieces(0)).map(({ key, offset }) => `${key} at ${offset}`).sort();
      await ask(store, { batches: [1, 2].map(batch) });
      await uploaded(store, 1);
      await checkpoints.dropFiles(0, ["run 1"]);
      assert.deepEqual(await listed(), []);
      await checkpoints.commitCheckpoint(0, await uploaded(store, 2));
      for (const position of [3, 4]) await uploaded(store, position);
      await checkpoints.dropFiles(0, ["run 2", "run 3"]);
      await checkpoints.dropFiles(1, ["run 4"]);
      assert.deepEqual(await listed(), ["run 2 at 0", "run 2 at 7", "run 4 at 0", "run 4 at 7"]);
    });

    const point = { log: 0, position: 6, mark: 7 };

    test("kept entries count as trimmed, and their values stay readable", async (t) => {
      const store = await withKeptEntries(t);
      assert.equal((await ask(store, { cursor: { position: 4, mark: 7 } })).cursor, "trimmed");
      assert.equal((await ask(store, { cursor: { position: 5, mark: 7 } })).entries.length, 1);
      const references = [at(6, 90, 10), at(7, 0, 1), at(1, 3, 50)];
      const values = [entryOf(6).subarray(90), undefined, entryOf(1).subarray(3, 53)];
      assert.deepEqual(await store.values.read(point, references), {
        hasPoint: true,
        checkpoint: 6,
        values,
      });
      assert.equal((await store.values.read({ ...point, mark: 8 }, references)).hasPoint, false);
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
      const store = await withKeptEntries(t);
      const { values } = store;
      await ask(store, { cursor: point, batches: [entryOf(7)] });
      const bytes = await values.keptBytes(0);
      const all = { after: 0, upTo: 6, references: [] };
      for (const fault of [{ mark: 8 }, { position: 7 }, { position: 1 }, { log: 1 }])
        assert.equal(await values.compact({ ...point, ...fault }, all), undefined);
      assert.equal(await values.compact(point, { ...all, after: 1, upTo: 2 }), 2);
      assert.equal(await values.keptBytes(0), (3 / 4) * bytes);
    });

    test("beat returns the node rows from before its update, and a closed store rejects calls", async (t) => {
      const store = await opened(t);
      assert.deepEqual(await store.beat(1, "first"), []);
      await store.beat(2, "other");
      await store.leave(2);
      const rows = await store.beat(1, "second");
      assert.deepEqual(
        rows.map(({ node, facts }) => [node, facts]),
        [[1, "first"]],
      );
      store.close();
      await assert.rejects(ask(store));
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

async function uploaded(store: LogStore, position: number): Promise<StoredCheckpoint> {
  const key = `run ${position}`;
  for (const offset of [0, 7, 7])
    await store.checkpoints.writePiece({ log: 0, key, offset }, batch(offset));
  return {
    position,
    mark: 7,
    manifest: Buffer.from([0, 255, position]),
    files: [{ key, bytes: 14 }],
  };
}

async function logOver(store: LogStore): Promise<LogUnderTest> {
  await store.open(shop);
  const logs = new StoreLogs({
    store,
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
    store.close();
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
