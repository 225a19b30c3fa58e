/** The timing of inbox reads, with one reader on a virtual clock and a stub partition. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedInbox } from "../../../simulator/database/simulated-inbox.ts";
import { minLevel } from "../../../src/base/feature-level.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { InboxReader } from "../../../src/node/database/inbox-reader.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { pluck } from "../../support/checks.ts";
import { BaseReplica } from "../../machines/base-replica.ts";

/** An exchange takes 1 ms. The partition accepts every push. */
async function started({ isOldest = true, notifies = true } = {}) {
  const clock = new SimulatedClock();
  const table = new SimulatedInbox(() => clock.wallMs());
  const world = { end: 0, applies: true, summaryMs: 0, requests: 0, summaries: 0 };
  const partition = {
    id: 0,
    position: 0,
    level: minLevel,
    mayPropose: true,
    admission: { admit: () => undefined },
    waiters: { expect() {} },
    log: { status: () => ({ committed: world.end }) },
    stack: new BaseReplica(1).stack,
  };
  const exchange = (): void => {
    const request = reader.request();
    if (request === undefined) return;
    world.requests++;
    const positions = table.write(request, (_log, batches) => (world.end += batches.length));
    if (world.applies) partition.position = world.end;
    reader.answered(request, table.read(request.read, positions));
  };
  const summary = async () => {
    world.summaries++;
    await delay(clock, world.summaryMs);
    return table.summary();
  };
  const reader: InboxReader = new InboxReader({
    inbox: {
      schema: "s",
      isUsable: true,
      page: async (after) => table.page(after),
      onNews: (hear) => notifies && table.listeners.add(hear),
      summary,
    },
    clock,
    random: new SeededRandom(1),
    logger: silentLogger,
    partitions: () => [partition as unknown as Partition],
    isOldest: () => isOldest,
    notifies: () => notifies,
    want: () => clock.after(1, exchange),
  });
  const tick = (): void => {
    void reader.check();
    clock.after(1_000, tick);
  };
  tick();
  await clock.advanceSettled(1);
  return {
    table,
    reader,
    world,
    partition,
    exchange,
    pass: (ms: number) => clock.advanceSettled(ms),
    rowsCount: () => table.content.rows.length,
    /** Inserts rows in a transaction, and returns the function that commits it. */
    insert(count = 1) {
      const push = { verb: "queue.push", target: "jobs", options: "{}", payload: Buffer.of(1) };
      const { lastNumber } = table.content;
      return table.insert(
        Array.from({ length: count }, (_, n) => ({ ...push, id: `${lastNumber + n}` })),
      );
    },
  };
}

suite("the inbox reader", () => {
  test("the oldest node moves an inbox row in three round trips, and then sends no requests", async () => {
    const it = await started();
    it.insert()();
    await it.pass(2);
    assert.equal(it.world.end, 1);
    await it.pass(5_000);
    assert.deepEqual([it.rowsCount(), it.world.requests], [0, 3]);
  });

  test("the inbox reader batches rows under steady load, and reads a backlog without pausing", async () => {
    const it = await started();
    for (let ms = 0; ms < 1_000; ms++) {
      it.insert(3)();
      await it.pass(1);
    }
    assert.ok(it.world.requests < 1_200 / limits.inboxGatherMaxMs, `${it.world.requests} requests`);
    await it.pass(100);
    const { end } = it.world;
    it.insert(10 * limits.inboxReadMaxCount)();
    await it.pass(12);
    assert.equal(it.world.end - end, 10);
  });

  test("a younger node takes over the inbox only when its first row stays the same", async () => {
    const it = await started({ isOldest: false });
    for (let n = 0; n < 20; n++) {
      it.table.delete(() => true);
      it.insert()();
      await it.pass(limits.inboxStalledMs / 2);
    }
    assert.equal(it.world.end, 0);
    await it.pass(2 * limits.inboxStalledMs + 20);
    assert.deepEqual([it.world.end, it.rowsCount()], [1, 0]);
    await it.pass(2_000);
    it.insert()();
    await it.pass(limits.inboxStalledMs);
    assert.equal(it.world.end, 1, "the takeover has ended");
  });

  test("the inbox reader polls while pushes send no notifications, and then backs off", async () => {
    const it = await started();
    it.insert(2)();
    await it.pass(5);
    it.insert()();
    const commit = it.insert();
    await it.pass(5);
    assert.equal(it.world.end, 2);
    await it.pass(100);
    commit();
    await it.pass(200);
    assert.equal(it.world.end, 3);
    await it.pass(3_000);
    const { requests } = it.world;
    await it.pass(5_000);
    assert.ok(requests < 40, `${requests} requests`);
    assert.equal(it.world.requests, requests);
  });

  test("without notifications the inbox is read during the node's regular polls", async () => {
    const it = await started({ notifies: false });
    it.insert()();
    it.exchange();
    await it.pass(20);
    assert.equal(it.rowsCount(), 0);
  });

  test("reads stay near the newest rows until a long transaction ends, and track only open ones", async (t) => {
    const it = await started();
    const read = t.mock.method(it.table, "read");
    const lastRead = () => read.mock.calls.at(-1)?.arguments[0];
    const commit = it.insert();
    for (let n = 0; n < 20; n++) {
      const other = it.table.begin();
      it.table.skipNumbers(limits.inboxLookBackCount);
      it.insert()();
      await it.pass(5);
      other.rollBack();
      await it.pass(15);
    }
    it.insert()();
    await it.pass(20);
    assert.deepEqual(lastRead()?.open, [[1, 0]]);
    assert.ok(Number(lastRead()?.after) > 19 * limits.inboxLookBackCount);
    commit();
    await it.pass(20);
    assert.deepEqual([it.rowsCount(), lastRead()?.open], [0, []]);
  });

  test("in a schema that lists no open transactions, the next summary finds a late commit", async () => {
    const it = await started();
    const read = it.table.read.bind(it.table);
    it.table.read = (asked, positions) => ({ ...read(asked, positions), open: [] });
    const commit = it.insert();
    it.table.skipNumbers(limits.inboxLookBackCount);
    it.insert()();
    await it.pass(100);
    commit();
    await it.pass(800);
    assert.equal(it.rowsCount(), 1);
    await it.pass(200);
    assert.equal(it.rowsCount(), 0);
  });

  test("a barrier waits for earlier rows but not for later ones, and gives up on a blocked inbox", async () => {
    const it = await started();
    const passedAt: number[] = [];
    const wait = () => void it.reader.barrier().then(() => passedAt.push(it.world.end));
    it.insert(3 * limits.inboxReadMaxCount)();
    wait();
    for (let ms = 0; ms < 6; ms++) {
      await it.pass(1);
      it.insert(limits.inboxReadMaxCount)();
    }
    assert.deepEqual(passedAt, [3]);
    it.partition.mayPropose = false;
    wait();
    await it.pass(limits.inboxBarrierMaxMs - 1);
    assert.equal(passedAt.length, 1);
    await it.pass(2);
    assert.equal(passedAt.length, 2);
  });

  test("after a rewind, the next read finds a row whose number was used before", async () => {
    const it = await started();
    it.table.skipNumbers(2 * limits.inboxLookBackCount);
    it.insert()();
    await it.pass(100);
    it.table.content = { ...it.table.content, lastNumber: 0 };
    it.reader.rewind();
    it.insert()();
    await it.pass(100);
    assert.equal(it.rowsCount(), 0);
  });

  test("an inbox claim is not settled before it is applied, or while the state is being replaced", async () => {
    const it = await started();
    it.world.applies = false;
    it.insert()();
    await it.pass(2_500);
    Object.assign(it.partition, { position: 1, mayPropose: false });
    await it.pass(2_000);
    assert.equal(it.rowsCount(), 1);
    it.partition.mayPropose = true;
    await it.pass(1_000);
    assert.deepEqual([it.world.end, it.rowsCount()], [1, 0]);
  });

  test("the inbox reader continues after a failover loses claims that were not yet applied", async () => {
    const it = await started();
    it.world.applies = false;
    for (let n = 0; n < 2; n++) {
      it.insert()();
      await it.pass(100);
    }
    Object.assign(it.world, { end: 0, applies: true });
    it.table.delete(() => true);
    it.insert()();
    await it.pass(2_000);
    assert.equal(it.rowsCount(), 0);
  });

  test("a younger node retries rejected inbox rows when the oldest node does not", async () => {
    const it = await started({ isOldest: false });
    it.insert()();
    const invalid = [{ number: 1, id: "0", error: "NOQUEUE missing" }];
    const read = { after: 0, count: 0, retries: [] };
    it.table.write({ invalid, claims: [], settlements: [], read }, () => 0);
    await it.pass(5_000);
    assert.equal(it.rowsCount(), 1);
    await it.pass(5_000);
    assert.equal(it.rowsCount(), 0);
  });

  test("a locked inbox row that every read returns causes no busy loop", async () => {
    const it = await started();
    const read = it.table.read.bind(it.table);
    // An open UPDATE prevents a claim of the row, but does not hide the row from reads.
    it.table.read = (asked, positions) => ({ ...read(asked, []), positions });
    it.table.locked.add(1);
    it.insert(2)();
    await it.pass(2_000);
    assert.ok(it.world.requests < 20, `${it.world.requests} requests`);
    it.table.locked.clear();
    await it.pass(300);
    assert.equal(it.rowsCount(), 0);
  });

  test("rows wait until older data has been raised to the level at which a node serves", async () => {
    const it = await started();
    it.partition.level = minLevel - 1;
    it.insert(2)();
    await it.pass(3_000);
    assert.deepEqual(pluck(it.table.content.rows, "error"), [undefined, undefined]);
    assert.equal(it.world.end, 0);
    it.partition.level = minLevel;
    await it.pass(2_000);
    assert.deepEqual([it.world.end, it.rowsCount()], [1, 0]);
  });

  test("inbox summaries back off when they are slow, but not after a single slow one", async () => {
    const it = await started();
    const during = async (ms: number, summaryMs: number): Promise<number> => {
      Object.assign(it.world, { summaryMs, summaries: 0 });
      await it.pass(ms);
      return it.world.summaries;
    };
    await during(1_000, 900);
    assert.equal(await during(5_000, 0), 5);
    assert.equal(await during(20_000, 500), 3);
  });
});
