/** A run that crashes its worker, among runs whose steps take longer than that. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { Truba } from "../../../src/client/truba.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import type { Channel } from "../../../src/protocol/channel.ts";
import { pluck } from "../../support/checks.ts";
import { keepAlive } from "../../support/node-builder.ts";
import { WorkerProcess } from "./random/random-process.ts";
import { sampleWorld } from "./stored-workflow.ts";

for (const [how, stepMs, crashMs, isolates] of [
  ["at once", 5_000, 0, true],
  ["without provisional deliveries", 5_000, 0, false],
  ["after more than a minute", 100_000, 70_000, true],
] as const)
  test(`P4: runs that crash their worker ${how} fail alone, whatever workflow the others have`, async (t) => {
    using _ = keepAlive();
    await using opened = await sampleWorld();
    const {
      db,
      world: { clock, node },
    } = opened;
    // A local channel always closes in an orderly way, which would not count as a crash.
    const closeOwner = node.requests.closeOwner.bind(node.requests);
    t.mock.method(node.requests, "closeOwner", (owner: Owner) => closeOwner(owner, false));
    const random = new SeededRandom(3);
    let current: WorkerProcess | undefined;
    let crashes = 0;
    const startWorker = (): void => {
      const process = new WorkerProcess(node, clock, {
        delivered() {},
        write: (_requests, send) => send(),
      });
      const channel: Channel = {
        ...process.channel,
        sessions: (demand, sink) => process.channel.sessions({ ...demand, isolates }, sink),
      };
      const own = new Truba(channel, { clock: process.clock, random, logger: silentLogger });
      current = process;
      const work = async (id: string): Promise<void> => {
        await delay(process.clock, id.startsWith("poison") ? crashMs : stepMs);
        if (!id.startsWith("poison")) return;
        process.kill();
        if (++crashes < 50) clock.after(100, startWorker);
      };
      for (const name of ["a", "b"])
        own
          .workflows(name)
          .work((ctx) => ctx.step("work", () => work(ctx.id), { undoUnfinished: true, undo() {} }));
    };
    for (const id of ["poison 1", "1", "2", "poison 2"]) await db.workflows("a").start(0, { id });
    for (const id of ["3", "4"]) await db.workflows("b").start(0, { id });
    startWorker();
    await clock.advance("2h");
    current?.kill();
    const runs = [...(await db.workflows("a").list()), ...(await db.workflows("b").list())];
    assert.deepEqual(
      pluck(
        runs.filter(({ state }) => state === "done"),
        "id",
      ).sort(),
      ["1", "2", "3", "4"],
    );
    assert.deepEqual(
      runs.flatMap(({ error }) => error?.code ?? []),
      ["REPEATLIMIT", "REPEATLIMIT"],
    );
  });

test("a run that is isolated lets other runs in after each of its steps", async (t) => {
  using _ = keepAlive();
  await using opened = await sampleWorld();
  const {
    db,
    world: { clock, node },
  } = opened;
  const closeOwner = node.requests.closeOwner.bind(node.requests);
  t.mock.method(node.requests, "closeOwner", (owner: Owner) => closeOwner(owner, false));
  const random = new SeededRandom(3);
  const began: string[] = [];
  let current: WorkerProcess | undefined;
  let crashes = 0;
  const startWorker = (): void => {
    const process = new WorkerProcess(node, clock, {
      delivered() {},
      write: (_requests, send) => send(),
    });
    current = process;
    const own = new Truba(process.channel, { clock: process.clock, random, logger: silentLogger });
    const work = async (step: string): Promise<void> => {
      if (crashes++ <= limits.runLossesBeforeIsolationCount) {
        process.kill();
        return void clock.after(100, startWorker);
      }
      if (began.push(step) === 1) await db.workflows("a").start(0, { id: "other" });
      await delay(process.clock, 100);
    };
    own.workflows("a").work(async (ctx) => {
      for (const name of ["1", "2", "3"]) await ctx.step(name, () => work(`${ctx.id} ${name}`));
    });
  };
  await db.workflows("a").start(0, { id: "suspect" });
  startWorker();
  await clock.advance("1h");
  current?.kill();
  assert.equal(began.length, 6);
  assert.ok(began.indexOf("other 1") < began.indexOf("suspect 3"), began.join());
});
