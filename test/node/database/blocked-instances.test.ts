/** Workers in the process of an instance on a database. A handler that blocks stops the heartbeats too. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { HostClock } from "../../../simulator/cluster/host-clock.ts";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { DatabaseConnection } from "../../../simulator/database/database-connection.ts";
import { SimulatedDatabase } from "../../../simulator/database/simulated-database.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { Truba } from "../../../src/client/truba.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { RunningWork } from "../../client/running-work.ts";
import { openNode, stopNode } from "../../support/node-builder.ts";

const weather = { latencyMs: 2, failures: 0, newsMs: 2, isSynchronous: true };
const quiet = { onError() {} };

class World {
  readonly time = new SimulatedClock();
  readonly #database = new SimulatedDatabase(this.time);
  readonly #random = new SeededRandom(1);

  async start(name: string) {
    const { time } = this;
    const clock = new HostClock(time, { wallOffsetMs: 0, onTask() {} });
    const random = new SeededRandom(this.#random.u32());
    const database = this.#database;
    const connection = new DatabaseConnection({ database, time, clock, random, weather });
    const files = new MemoryFileSystem();
    const node = await openNode({ clock, random, files, name, log: { database: connection } });
    const db = new Truba(new LocalChannel(node, clock, () => stopNode(node)), {
      clock,
      random,
      logger: silentLogger,
    });
    /** Resolves in the process, as the first thing that it does afterwards. */
    const block = (ms: number): Promise<void> => {
      const woken = delay(clock, 0);
      clock.pause();
      time.after(ms, () => clock.resume());
      return woken;
    };
    const kill = (): void => {
      clock.kill();
      connection.close();
    };
    return { db, block, kill };
  }

  pass(ms: number): Promise<void> {
    return delay(this.time, ms);
  }

  readonly until = async (holds: () => boolean): Promise<void> => {
    for (let ms = 0; !holds(); ms += 100) {
      assert.ok(ms < 60_000, "the condition does not hold after a minute");
      await this.pass(100);
    }
  };
}

function inWorld(play: (world: World) => Promise<void>): () => Promise<void> {
  return () => {
    const world = new World();
    return withLimits({ leaseDoubledMaxMs: 300_000 }, () => world.time.drive(play(world)));
  };
}

suite("a worker whose instance stands still", () => {
  for (const blocksMs of [[15_000], [100_000], [20_000, 35_000]])
    test(
      `Q106, Q107: keeps its task, session and step through ${blocksMs.join(" and ")} ms, although it has free handlers`,
      inWorld(async (world) => {
        await world.start("web");
        const { db, block } = await world.start("worker");
        const work = await RunningWork.start(db, { tags: ["a"], emits: true, until: world.until });
        for (const worker of work.workers) worker.setConcurrency(4);
        for (const ms of blocksMs) {
          await world.pass(100);
          await block(ms);
          await world.pass(20_000);
        }
        await work.assertRunsOnce();
      }),
    );

  for (const kind of ["task", "session", "step"])
    test(
      `Q108: ends a blocking ${kind} among several instances`,
      inWorld(async (world) => {
        const { db: web } = await world.start("web");
        await web.sessions("orders").create();
        let starts = 0;
        for (const name of ["one", "two"]) {
          const { db, block } = await world.start(name);
          const handle = () => (starts++, block(35_000));
          if (kind === "task") db.queue("default").work(quiet, handle);
          else if (kind === "step")
            db.workflows("films").work(quiet, (ctx) => ctx.step("a", handle));
          else db.sessions("orders").handle(quiet, () => handle().then(() => ({ delete: true })));
        }
        await world.pass(100);
        if (kind === "task") await web.queue("default").push("film");
        else if (kind === "step") await web.workflows("films").start();
        else await web.sessions("orders").start();
        await world.pass(300_000);
        assert.ok(starts >= 1 && starts <= 4, `it started ${starts} times`);
        const left = [
          await web.queue("default").peek(),
          await web.sessions("orders").list(),
          kind === "step" ? await web.workflows("films").list() : [],
        ];
        assert.deepEqual(
          left.flat().map(({ state }) => state),
          kind === "step" ? ["done"] : [],
        );
      }),
    );

  test(
    "is declared dead later than usual, but only for a while",
    inWorld(async (world) => {
      const jobs = (await world.start("web")).db.queue("default");
      const silencesMs = [];
      for (const calmMs of [5_000, limits.leaseDoubledMaxMs + 5_000]) {
        const { db, block, kill } = await world.start(`worker ${calmMs}`);
        await block(20_000);
        await world.pass(calmMs);
        await jobs.push("film");
        await db.queue("default").pop({ lease: "1h" });
        kill();
        const killedMs = world.time.monotonicMs();
        await (await jobs.pop({ wait: "2m" }))?.ack();
        silencesMs.push(Math.round((world.time.monotonicMs() - killedMs) / 10_000) * 10_000);
      }
      assert.deepEqual(silencesMs, [50_000, 10_000]);
    }),
  );
});
