/** Uploads of checkpoints by short-lived and redeployed nodes, on the simulated database. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { HostClock } from "../../../simulator/cluster/host-clock.ts";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../../simulator/simulated-file-system.ts";
import { SimulatedDatabase } from "../../../simulator/database/simulated-database.ts";
import { DatabaseConnection } from "../../../simulator/database/database-connection.ts";
import { must } from "../../../src/base/assert.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import type { FileSystem } from "../../../src/base/files/file-system.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { isFreed } from "../../support/garbage.ts";
import { openNode, stopNode } from "../../support/node-builder.ts";

const taskBytes = 10_000;
/** Ten tasks trigger a checkpoint, and uploading its hundred pieces takes about ten seconds. */
const small = { databaseCheckpointBytes: 10 * taskBytes, databasePieceBytes: 1_000 };
const weather = { latencyMs: 100, failures: 0, newsMs: 2, isSynchronous: true };

class World {
  readonly time = new SimulatedClock();
  readonly database = new SimulatedDatabase(this.time);
  readonly warnings: string[] = [];
  readonly #random = new SeededRandom(1);

  get storedPosition(): number {
    return this.database.tables(0).checkpoint?.position ?? 0;
  }

  /** The keys of the files that the stored checkpoint does not reference. */
  get orphans(): string[] {
    const { files, checkpoint } = this.database.tables(0);
    return [...files.keys()].filter((key) => !checkpoint?.files.some((file) => file.key === key));
  }

  async start(files: FileSystem = new MemoryFileSystem(), finishMaxMs?: number) {
    const { time, database } = this;
    const clock = new HostClock(time, { wallOffsetMs: 0, onTask() {} });
    const random = new SeededRandom(this.#random.u32());
    const connection = new DatabaseConnection({ database, time, clock, random, weather });
    const warn = (_fields: object, text: string): void => void this.warnings.push(text);
    const logger = { ...silentLogger, warn, error: warn };
    const setup = { clock, files, random, logger, partitions: 1, walSegmentBytes: 262_144 };
    // The payloads stay in their rows, so that few tasks make a large checkpoint.
    const values = { minBytes: Infinity };
    const node = await openNode({ ...setup, values, log: { database: connection, finishMaxMs } });
    const channel = new LocalChannel(node, clock, () => stopNode(node));
    const db = new Truba(channel, { clock, random, logger });
    const tasks = db.queue("default");
    return {
      node,
      connection,
      db,
      close: () => db.close(),
      count: async () => (await tasks.count()).waiting,
      push: (count: number) =>
        tasks.pushMany(Array.from({ length: count }, () => Buffer.alloc(taskBytes))),
      kill(): void {
        clock.kill();
        connection.close();
      },
    };
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await delay(this.time, 50);
  }

  /** Simulates the heartbeat row of a node that never finishes catching up. */
  catchingUp(reached?: number[]): Disposable {
    const facts = JSON.stringify({
      role: "follower",
      maxLevel,
      startedMs: this.time.wallMs(),
      reached,
    });
    const beat = (): void => {
      this.database.beat(1, facts);
      timer = this.time.after(500, beat);
    };
    let timer = this.time.after(0, beat);
    return { [Symbol.dispose]: () => (timer.cancel(), this.database.leave(1)) };
  }

  /** Starts a node, and waits until it has stored a checkpoint of `count` tasks. */
  async stored(count: number): ReturnType<World["start"]> {
    const first = await this.start();
    await first.push(count);
    await this.until(() => this.storedPosition > 0);
    return first;
  }
}

type Started = Awaited<ReturnType<World["start"]>>;

function scenario(title: string, play: (world: World) => Promise<void>): void {
  test(title, () =>
    withLimits(small, async () => {
      const world = new World();
      await world.time.drive(play(world), { maxMs: 600_000 });
    }),
  );
}

scenario("short-lived nodes store checkpoints, trim the log and leave no pieces", async (world) => {
  for (let run = 0; run < 8; run++) {
    const node = await world.start();
    await node.push(4);
    await node.close();
    assert.deepEqual(world.orphans, []);
  }
  assert.ok(world.database.tables(0).first > 1, "the log is trimmed");
  assert.equal(await (await world.start()).count(), 32);
  assert.deepEqual(world.warnings, []);
});

scenario(
  "a stopping node finishes its upload, and a new node starts no second one",
  async (world) => {
    const first = await world.start();
    await first.push(30);
    const closed = first.close();
    await delay(world.time, 12_000);
    await (await world.start()).close();
    await closed;
    assert.notEqual(world.storedPosition, 0);
    assert.ok(world.database.writtenBytes < 35 * taskBytes, "one upload");
  },
);

scenario(
  "a stop aborts a later upload with a warning, and the next node deletes its pieces",
  async (world) => {
    const first = await world.stored(11);
    const position = world.storedPosition;
    await first.push(11);
    await world.until(() => world.orphans.length > 0);
    await first.close();
    assert.equal(world.storedPosition, position);
    assert.match(world.warnings.join(), /shutdown interrupted a checkpoint upload/);
    await (await world.start()).close();
    assert.notEqual(world.storedPosition, position);
    assert.match(world.warnings.join(), /deleted the pieces/);
  },
);

scenario("checkpoint pieces uploaded by killed nodes do not pile up", async (world) => {
  for (let run = 0; run < 4; run++) {
    const node = await world.start();
    await node.push(run === 0 ? 11 : 1);
    await delay(world.time, 3_000);
    node.kill();
    assert.equal(world.orphans.length, 1);
    await delay(world.time, 11_000);
  }
});

scenario("an upload resumes after an outage and sends only the missing pieces", async (world) => {
  const node = await world.start();
  await node.push(11);
  await world.until(() => world.database.writtenBytes > 8 * taskBytes);
  node.connection.isCut = true;
  await delay(world.time, 2_000);
  node.connection.isCut = false;
  await world.until(() => world.storedPosition > 0);
  assert.ok(world.database.writtenBytes < 13 * taskBytes, "one upload");
});

scenario("a stop does not wait for an upload while the database is unreachable", async (world) => {
  const node = await world.start();
  await node.push(11);
  await world.until(() => world.orphans.length > 0);
  node.connection.isCut = true;
  await node.close();
  assert.equal(world.storedPosition, 0);
});

scenario(
  "runs that a node has downloaded are not uploaded again, even after its restart",
  async (world) => {
    await (await world.stored(50)).close();
    const files = new MemoryFileSystem();
    for (const [round, disk] of [files, files, undefined, undefined].entries()) {
      const [before, position] = [world.database.writtenBytes, world.storedPosition];
      const node = await world.start(disk);
      assert.equal(await node.count(), 50 + 11 * round);
      await node.push(11);
      await world.until(() => world.storedPosition > position);
      await node.close();
      assert.ok(world.database.writtenBytes - before < 13 * taskBytes, `round ${round}`);
    }
    assert.equal(await (await world.start()).count(), 94);
  },
);

scenario("a stop with a time limit aborts even the first checkpoint upload", async (world) => {
  const node = await world.start(undefined, 1_000);
  await node.push(30);
  await node.close();
  assert.equal(world.storedPosition, 0);
  assert.match(world.warnings.join(), /shutdown interrupted a checkpoint upload/);
});

scenario("an upload waits only for nodes that still need the stored checkpoint", async (world) => {
  const node = await world.stored(11);
  const position = world.storedPosition;
  for (const reached of [undefined, [0]]) {
    using _ = world.catchingUp(reached);
    await delay(world.time, 2_000);
    await node.push(11);
    await delay(world.time, 20_000);
    assert.deepEqual([world.storedPosition, world.orphans], [position, []]);
  }
  using _ = world.catchingUp([position]);
  await world.until(() => world.storedPosition > position);
});

scenario(
  "the next node stores an overdue checkpoint that the oldest node abandoned",
  async (world) => {
    const oldest = await world.stored(11);
    const position = world.storedPosition;
    const next = await world.start();
    {
      using _ = world.catchingUp([0]);
      for (let n = 0; n < 2; n++) {
        await delay(world.time, 3_000);
        await next.push(11);
      }
      await delay(world.time, 3_000);
    }
    await world.until(() => world.orphans.length > 0);
    await oldest.close();
    assert.equal(world.storedPosition, position);
    using _ = world.catchingUp([0]);
    await world.until(() => world.storedPosition > position);
  },
);

scenario("many events of runs start one checkpoint, although the log is short", async (world) => {
  const { db, close } = await world.start();
  const runs = db.workflows("w");
  runs.work((ctx) =>
    ctx.step("s", async ({ emit }) => {
      for (let at = 0; at < 120; at++) await emit(at);
    }),
  );
  const hasAdvanced = [];
  for (let run = 0; run < 3; run++) {
    const before = world.storedPosition;
    await runs.start();
    await delay(world.time, 20_000);
    hasAdvanced.push(world.storedPosition > before);
  }
  assert.deepEqual(hasAdvanced, [false, true, false]);
  await close();
});

/** Cuts a node off until the log is trimmed past it. */
async function leaveBehind(world: World, first: Started, behind: Started): Promise<number> {
  const { position } = must(behind.node.partitions[0]);
  behind.connection.isCut = true;
  while (world.database.tables(0).first <= position + 1) {
    await first.push(11);
    await delay(world.time, 30_000);
  }
  return position;
}

/** Returns when a node has begun to load the stored checkpoint, which takes twelve seconds. */
async function loadingNode(world: World) {
  const first = await world.stored(11);
  let readMs = 0;
  const latencyMs = ({ kind, path }: { kind: string; path: string }): number =>
    kind === "read" && /\d\/\d+\.run$/.test(path) ? readMs : 0;
  const behind = await world.start(new SimulatedFileSystem({ clock: world.time, latencyMs }));
  const partition = must(behind.node.partitions[0]);
  const state = new WeakRef(partition.state);
  await leaveBehind(world, first, behind);
  readMs = 12_000;
  behind.connection.isCut = false;
  await world.until(() => !partition.hasState);
  readMs = 0;
  return { first, behind, state };
}

scenario("a node frees its state before it loads the stored one, and calls wait", async (world) => {
  const { first, behind, state } = await loadingNode(world);
  const [counted, pushed] = [behind.count(), behind.push(1)];
  await delay(world.time, 11_000);
  assert.deepEqual([behind.node.replicas.length, await isFreed(state)], [0, true]);
  assert.equal(behind.node.cluster.places()[0]?.totals, undefined);
  await pushed;
  assert.ok((await counted) >= 22);
  assert.equal(await behind.count(), await first.count());
  assert.equal(behind.node.failure, undefined);
});

scenario("a node stops cleanly while it loads the stored checkpoint", async (world) => {
  const { behind } = await loadingNode(world);
  await behind.node.stop();
  assert.equal(behind.node.failure, undefined);
});

scenario(
  "a node deletes its own checkpoint if the stored one does not fit beside it",
  async (world) => {
    const first = await world.stored(100);
    const files = new SimulatedFileSystem({ clock: world.time });
    const behind = await world.start(files);
    const position = await leaveBehind(world, first, behind);
    files.capacityBytes += 80 * taskBytes - files.freeBytesSync("data");
    behind.connection.isCut = false;
    await world.until(() => behind.node.partitions[0]?.position !== position);
    assert.equal(await behind.count(), await first.count());
  },
);
