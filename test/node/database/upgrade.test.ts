/** An upgrade of instances on one database. An instance with `minLevel` acts as the previous release. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { HostClock } from "../../../simulator/cluster/host-clock.ts";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { DatabaseConnection } from "../../../simulator/database/database-connection.ts";
import { SimulatedDatabase } from "../../../simulator/database/simulated-database.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { maxLevel, minLevel } from "../../../src/base/feature-level.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { openNode, stopNode } from "../../support/node-builder.ts";

const dayMs = 60_000;
const weather = { latencyMs: 2, failures: 0, newsMs: 2, isSynchronous: true };

class World {
  readonly time = new SimulatedClock();
  readonly database = new SimulatedDatabase(this.time);
  readonly #random = new SeededRandom(1);

  /** Each instance has an empty directory, as in a container. */
  async start(name: string, level = maxLevel) {
    const { time, database } = this;
    const clock = new HostClock(time, { wallOffsetMs: 0, onTask() {} });
    const random = new SeededRandom(this.#random.u32());
    const connection = new DatabaseConnection({ database, time, clock, random, weather });
    const setup = { clock, random, files: new MemoryFileSystem(), partitions: 2, name };
    const node = await openNode({ ...setup, maxLevel: level, log: { database: connection } });
    const kill = (): void => {
      clock.kill();
      connection.close();
    };
    return { node, kill, levels: () => node.partitions.map((each) => each.level).join("") };
  }

  /** Runs an instance for a share of the day, and returns its levels at the end. */
  async run(days: number, level = maxLevel): Promise<string> {
    const { node, levels } = await this.start("app", level);
    await delay(this.time, days * dayMs);
    await stopNode(node);
    return levels();
  }
}

function inWorld(play: (world: World) => Promise<void>): () => Promise<void> {
  return () => {
    const world = new World();
    return withLimits({ upgradeWaitMs: dayMs }, () => world.time.drive(play(world)));
  };
}

suite("an upgrade on PostgreSQL", () => {
  test(
    "finishes after a day, although no instance lives that long, and leaves no row",
    inWorld(async (world) => {
      await world.run(0, minLevel);
      const levels = [await world.run(0.4), await world.run(0.4), await world.run(0.4)];
      assert.deepEqual(levels, ["55", "55", "66"]);
      assert.deepEqual(world.database.nodes(), []);
    }),
  );

  test(
    "begins its day again after a rollback that no new instance has seen",
    inWorld(async (world) => {
      await world.run(0, minLevel);
      await world.run(0.8);
      await world.run(0.05, minLevel);
      assert.deepEqual([await world.run(0.8), await world.run(0.4)], ["55", "66"]);
    }),
  );

  test(
    "waits for a live old instance, but not for a killed one",
    inWorld(async (world) => {
      const old = await world.start("old", minLevel);
      const { node, levels } = await world.start("new");
      await delay(world.time, 1.5 * dayMs);
      assert.match(`${node.upgrade.notice}`, /old runs an older version: upgrade it/);
      await assert.rejects(node.upgrade.finish(), { code: "BADCHANGE" });
      old.kill();
      await delay(world.time, 0.9 * dayMs);
      assert.equal(levels(), "55");
      await delay(world.time, 0.4 * dayMs);
      assert.equal(levels(), "66");
    }),
  );

  test(
    "waits for an old process that shares the directory of another instance",
    inWorld(async (world) => {
      await world.run(0, minLevel);
      const [owner, other] = [await world.start("owner"), await world.start("other")];
      owner.node.upgrade.addOldProcess({ process: "7@web", gone: new AbortController().signal });
      await delay(world.time, 1.5 * dayMs);
      assert.equal(other.levels(), "55");
      assert.match(`${other.node.upgrade.notice}`, /owner runs version 0.8.0/);
    }),
  );

  test(
    "an instance does not start beside one that is older than the previous release",
    inWorld(async (world) => {
      await world.run(0, minLevel);
      const facts = JSON.stringify({ name: "web-1", version: "0.7.0", maxLevel: 4, startedMs: 0 });
      let isRunning = true;
      const beat = (): void => {
        world.database.beat(1, facts);
        if (isRunning) world.time.after(1_000, beat);
      };
      beat();
      const message = /a version before 0.8.0 still runs on .*, in web-1; stop all instances/;
      await assert.rejects(world.start("new"), { code: "BADCONFIG", message });
      // Its last heartbeat is still fresh at the next start.
      isRunning = false;
      await delay(world.time, 1_000);
      assert.equal(await world.run(0), "55");
    }),
  );
});
