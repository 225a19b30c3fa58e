/** The log is freed whichever features are in use, and the node reports when it is not. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { type Machine, Machines, threeNodes } from "./machines.ts";

const value = "x".repeat(8_000);
const patch = '[{"op":"add","path":"/a","value":1}]';

/** Overwrites one record until `count` segments are filled. Returns the peak of live segments. */
async function fillSegments(writer: Machine, count: number, all = [writer]): Promise<number> {
  const end = writer.node.wal.activeSegment + count;
  let peak = 0;
  while (writer.node.wal.activeSegment < end) {
    await writer.set("key", value);
    peak = Math.max(peak, ...all.map(({ node }) => node.wal.liveSegments));
  }
  return peak;
}

async function expectNoRounds(world: Machines): Promise<void> {
  const rounds = () => world.all.map((each) => each.isUp && each.node.checkpoints.completed);
  await world.pass(2_000);
  const before = rounds();
  await world.pass(5_000);
  assert.deepEqual(rounds(), before);
}

/** Makes every new checkpoint file of the machine fail. */
function breakCheckpoints(machine: Machine, directory: RegExp): void {
  machine.files.fail({ on: "create", path: directory, code: "EACCES", times: Infinity });
}

/** A link carries 3 MB a second. `c` is down, and has missed 6 MB of records. */
async function farBehind() {
  const network = { latencyMs: { min: 10, max: 10 }, splitProbability: 0 };
  const nodes = await threeNodes({}, new Machines(network));
  const { world, a, c } = nodes;
  let count = 0;
  /** Writes 800 KB a second. */
  const write = async (keyOf: (count: number) => string): Promise<void> => {
    const set = { kind: "set", condition: "none", version: 0, expiryMs: 0 } as const;
    a.ask({ ...set, key: keyOf(count++), value: Buffer.from(value) });
    await world.pass(10);
  };
  c.kill();
  for (let i = 0; i < 750; i++) await write(String);
  return { ...nodes, overwrite: () => write(() => "key") };
}

suite("the bound of the log", () => {
  test("P8: a single node frees its log after a document was written once", async () => {
    const world = new Machines();
    const a = await world.machine("a").start();
    await world.time.drive(a.node.documents.patch("notes", patch));
    const peak = await fillSegments(a, 20);
    assert.ok(peak <= 5, `${peak} segments`);
    await expectNoRounds(world);
    await a.restart("kill");
    assert.equal((await world.time.drive(a.node.documents.read("notes"))).transactions, 1);
  });

  test("P8: members that only know each other as authors free their logs", async () => {
    const { world, a, b, c } = await threeNodes();
    for (const { node } of world.all) node.documents.knows(["x", "y"]);
    const peak = await fillSegments(a, 20, [a, b, c]);
    assert.ok(peak <= 5, `${peak} segments`);
    await expectNoRounds(world);
    await b.restart("kill");
    assert.deepEqual([...b.node.documents.knownNodes], ["x", "y"]);
  });

  test("a pinned log is reported with its group, and shrinks when the cause is gone", async () => {
    const world = new Machines();
    const a = world.machine("a");
    const warnings: string[] = [];
    a.logger = { ...silentLogger, warn: (_, text) => void warnings.push(text) };
    await a.start();
    await world.time.drive(a.node.documents.patch("notes", patch));
    breakCheckpoints(a, /documents/);
    await fillSegments(a, 12);
    assert.equal(a.node.logWatch.pin?.group, undefined);
    await world.pass(2 * limits.logPinnedMaxMs);
    assert.equal(a.node.logWatch.pin?.group, "documents");
    assert.equal(warnings.length, 1);
    assert.match(warnings.join(), /13 segments .* documents pin .* a checkpoint has failed/);
    a.files.clearFaults();
    await world.within(3_000, () => a.node.wal.liveSegments === 1);
    await world.within(2_000, () => a.node.logWatch.pin === undefined);
  });

  test("a directory that has grown shrinks after a restart", async () => {
    const { world, a, b } = await threeNodes();
    await world.time.drive(b.node.documents.patch("notes", patch));
    breakCheckpoints(b, /documents/);
    await fillSegments(a, 20);
    assert.ok(b.node.wal.liveSegments > 16);
    b.files.clearFaults();
    await b.restart("kill");
    await world.within(5_000, () => b.node.wal.diskBytes <= 5 * b.node.wal.segmentBytes);
  });
});

suite("a member that needs a checkpoint", () => {
  // With many round trips, the transfer lasts as long as that of a large partition.
  const { valueBlockBytes } = limits;
  beforeEach(() => void Object.assign(limits, { valueBlockBytes: 60_000 }));
  afterEach(() => void Object.assign(limits, { valueBlockBytes }));

  test("one transfer is enough, although the log grows by many segments meanwhile", async () => {
    const { world, a, c, overwrite } = await farBehind();
    await c.start({ settleMs: 0 });
    let peak = 0;
    for (let i = 0; i < 1_000; i++) {
      await overwrite();
      peak = Math.max(peak, a.node.wal.liveSegments);
    }
    assert.ok(peak > 16, `the log must outgrow any fixed limit, but had ${peak} segments`);
    assert.equal(c.installed, 1);
    assert.ok(a.partition().position - c.partition().position < 20);
    assert.ok(a.node.wal.liveSegments <= 8, "the log is released afterwards");
    await expectNoRounds(world);
  });

  test("the log is released if the member dies during its transfer or after it", async () => {
    for (const installed of [0, 1]) {
      const { world, a, c, overwrite } = await farBehind();
      await c.start({ settleMs: 0 });
      while (a.node.wal.liveSegments < 12 || c.installed < installed) await overwrite();
      await world.pass(50);
      c.kill();
      await world.within(limits.catchUpStallMaxMs + 2_000, () => a.node.wal.liveSegments <= 8);
    }
  });
});
