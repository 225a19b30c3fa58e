/** Workers of the released library and of today's take turns on one run, in every order. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import * as today from "../../../src/index.ts";
import { pluck, eventually } from "../../support/checks.ts";

const stagesCount = 3;

const refuse = () => Promise.reject(Object.assign(new Error("no"), { code: 404 }));

/** Each stage uses the rules that have changed: an error's code, and a rollback beside a step. */
function codeOf(ran: string[]): today.WorkflowFunction {
  return async (ctx) => {
    for (let stage = 0; stage < stagesCount; stage++) {
      await ctx.waitFor("go");
      // In the first stage, the rollback has nothing to undo, so both versions can replay it.
      const options = stage === 0 ? {} : { undo: () => ran.push(`undo ${stage}`) };
      const hotel = ctx.step(
        "hotel",
        () => sleep(100).then(() => ran.push(`hotel ${stage}`)),
        options,
      );
      await ctx.step("flight", refuse, { attempts: 1 }).catch(() => ctx.rollback());
      await hotel.catch(() => {});
      await ctx.step("mail", () => ran.push(`mail ${stage}`));
    }
    await ctx.rollback();
  };
}

/** An old worker may block a run, but today's must then finish it, and nothing may run twice. */
export async function playMixedWorkers(
  released: typeof today,
  address: string,
  name: string,
): Promise<string> {
  await using old = await released.connect(address);
  await using current = await today.connect(address);
  const runs = old.workflows(name);
  let blockedCount = 0;
  for (let order = 0; order < 2 ** stagesCount; order++) {
    const ran: string[] = [];
    const { id } = await runs.start();
    const playStage = async (db: today.Truba, stage: number): Promise<boolean> => {
      await using _ = db
        .workflows(name)
        .work({ onError() {}, backoff: { first: 50, max: 50 } }, codeOf(ran));
      await eventually(async () => {
        const { state } = await runs.get(id);
        return state === "blocked"
          ? db === old
          : state !== "running" && ran.includes(`mail ${stage}`);
      });
      return ran.includes(`mail ${stage}`);
    };
    for (let stage = 0; stage < stagesCount; stage++) {
      await runs.signal(id, "go");
      if (await playStage((order >> stage) % 2 === 0 ? old : current, stage)) continue;
      assert.equal(stage, 2, "an old worker cannot replay a history that has only notes added");
      blockedCount++;
      await playStage(current, stage);
    }
    assert.equal((await runs.get(id)).state, "done");
    assert.equal(ran.sort().join(), "hotel 0,hotel 1,hotel 2,mail 0,mail 1,mail 2,undo 1,undo 2");
  }
  return `workers of both versions finished ${2 ** stagesCount} runs; an old one left ${blockedCount} to a new one`;
}

/** An old worker replays a run that has emitted. Going back to a new record leaves it to new ones. */
export async function playMixedRewind(released: typeof today, address: string): Promise<void> {
  await using old = await released.connect(address);
  await using current = await today.connect(address);
  const runs = current.workflows(today.workflow("rewound"));
  let quotes = 0;
  const workUntil = async (db: today.Truba, state: string): Promise<void> => {
    await using _ = db
      .workflows("rewound")
      .work({ onError() {}, backoff: { first: 50, max: 50 } }, async (ctx) => {
        const quote = await ctx.step("quote", ({ emit }) => emit("a").then(() => ++quotes));
        await ctx.waitFor("go");
        assert.equal(quote, 2);
      });
    await eventually(async () => {
      const run = await runs.get("r");
      return (run.warning === undefined ? run.state : "overdue") === state;
    });
  };
  await runs.start(null, { id: "r" });
  await workUntil(current, "waiting");
  await runs.signal("r", "go");
  await workUntil(old, "failed");
  await runs.retry("r", { from: "quote" });
  await workUntil(old, "overdue");
  await workUntil(current, "done");
}

/** An old worker fails runs whose answers were lost. A new one pays with the same key, or refunds. */
export async function playOldFailures(released: typeof today, address: string): Promise<void> {
  await using old = await released.connect(address);
  await using current = await today.connect(address);
  const name = "lost-answers";
  const runs = current.workflows(name);
  const tasks = current.queue(today.queue(name, { maxDeliveries: 1 }));
  const keys: unknown[] = [];
  let refundsCount = 0;
  const options = { attempts: 1, undoUnfinished: true, undo: () => refundsCount++ };
  const workUntil = async (db: today.Truba, states: string): Promise<void> => {
    await using _ = db.workflows(name).work({ onError() {} }, async (ctx) => {
      await (ctx.id === "task" ? ctx.task("pay", name, "") : ctx.step("pay", refuse, options));
    });
    await eventually(
      async () =>
        pluck(await runs.list(), "state")
          .sort()
          .join() === states,
    );
  };
  await tasks.create();
  tasks.work({ onError() {} }, async ({ idempotencyKey }) => {
    if (keys.push(idempotencyKey) === 1) await refuse();
  });
  for (const id of ["task", "step"]) await runs.start(null, { id });
  await workUntil(old, "failed,failed");
  await runs.retry("task");
  await runs.cancel("step");
  await workUntil(current, "cancelled,done");
  assert.deepEqual([keys, refundsCount], [[String(keys[0]), keys[0]], 1]);
}
