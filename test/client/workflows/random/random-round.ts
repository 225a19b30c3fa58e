/** Runs plays on one node, then the checks that must wait until all their workers have stopped. */
import assert from "node:assert/strict";
import { withLimits } from "../../../../simulator/cluster/small-limits.ts";
import { eagerCacheLimits } from "../../../../simulator/ledger/cache-modes.ts";
import { SeededRandom } from "../../../../src/base/seeded-random.ts";
import { delay } from "../../../../src/base/time/clock.ts";
import { VirtualClock } from "../../../../src/base/time/virtual-clock.ts";
import { FatalError } from "../../../../src/client/fatal-error.ts";
import { Truba } from "../../../../src/client/truba.ts";
import { LocalChannel } from "../../../../src/node/local-channel.ts";
import { keepAlive, openNode, stopNode } from "../../../support/node-builder.ts";
import { checkRuns } from "./random-oracle.ts";
import { type Plan, Play, type Stage, taskQueueOf } from "./random-play.ts";
import { forGood } from "./random-program.ts";

/** The tables of sessions, runs, receipts, messages and replies, with all that belongs to them. */
const tableIds = [7, 8, 20, 33, 34, 35, 37, 39, 40, 41, 42];

type PlayAll = (play: (plan: Omit<Plan, "id">) => Promise<Play>) => Promise<unknown>;

/** Calls `playAll` with a function that plays one plan. Returns the number of plays. */
export function playRound(playAll: PlayAll): Promise<number> {
  return withLimits(eagerCacheLimits, () => playOnNewNode(playAll));
}

async function playOnNewNode(playAll: PlayAll): Promise<number> {
  using _ = keepAlive();
  const clock = new VirtualClock();
  const random = new SeededRandom(2);
  const node = await openNode({ clock });
  const channel = new LocalChannel(node, clock, () => stopNode(node));
  await using db = new Truba(channel, { clock, random });
  const stage: Stage = { node, clock, channel, db, random, replayed: new Set() };
  for (const name of ["{near}near", "{far}far"]) await db.queue(name).create();
  for (const tasks of ["near", "far"].map((tag) => db.queue(taskQueueOf(tag)))) {
    await tasks.create();
    tasks.work({ concurrency: 100, onError() {} }, async ({ value: { path, ms, fails } }) => {
      await delay(clock, ms);
      if (fails === forGood) throw new FatalError(`${path} fails`);
      return path;
    });
  }

  const plays = new Map<Play, Plan>();
  await playAll(async (given) => {
    const plan = { ...given, id: `{near}${plays.size}` };
    const play = new Play(stage, plan);
    await described(play, plan, async () => {
      await play.play();
      plays.set(play, plan);
      await play.checkHistories();
    });
    return play;
  });

  // Workers that are still stalled send their writes after the receipts have expired.
  await clock.advance("2h");
  const processes = [...plays.keys()].flatMap((play) => play.processes);
  for (const process of processes) process.resume();
  await clock.advance("1s");
  for (const process of processes) process.kill();
  await clock.advance("2h");
  const pushed = await allTasks(db);
  const unasked = new Set(pushed);
  for (const [play, plan] of plays)
    await described(play, plan, async () => {
      for (const [task, wanted] of await checkRuns(play.runs)) {
        unasked.delete(task);
        const count = pushed.filter((each) => each === task).length;
        const [min, max] = [
          wanted.filter((each) => each === 1),
          wanted.filter((each) => each !== 0),
        ];
        assert.ok(
          count >= min.length && count <= max.length,
          `atomic ${task} pushed ${count} tasks`,
        );
      }
    });

  assert.deepEqual([...unasked], [], "no run has asked for these tasks");
  const events = [...plays.keys()].flatMap(({ runs }) =>
    [...runs.values()].flatMap(({ lives }) => lives.flatMap((life) => life.events)),
  );
  assert.equal(
    node.partitions.reduce((sum, { stack }) => sum + stack.work.tasks.added, -pushed.length),
    events.filter((event) => event.event === "begun" && event.type === "task").length,
    "each recorded push of ctx.task must make one task",
  );
  for (const { state } of node.partitions)
    for (const id of tableIds)
      assert.equal(state.table(id)?.count, 0, `rows are left in table ${id}`);
  return plays.size;
}

async function allTasks(db: Truba): Promise<string[]> {
  const tasks: string[] = [];
  for (const { queue } of await db.queues({ count: 1_000 }))
    for (let some; (some = await db.queue(queue).popMany(1_000)).length > 0;)
      tasks.push(...some.map((task) => String(task.json())));
  return tasks;
}

/** Adds the plan and the histories to the error of `check`. */
async function described({ runs }: Play, plan: Plan, check: () => unknown): Promise<void> {
  try {
    await check();
  } catch (cause) {
    const histories = [...runs.values()].flatMap(({ id, lives }) =>
      lives.flatMap(({ events, ends }) => [id, ...events, ...ends]),
    );
    const lines = [{ ...plan, atWrites: [...plan.atWrites] }, ...histories].map((line) =>
      JSON.stringify(line),
    );
    throw new Error([(cause as Error).message, ...lines].join("\n"), { cause });
  }
}
