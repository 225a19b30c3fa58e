/** Runs that version 0.8.0 has retried. test/long/upgrade/ plays random ones with the real release. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { WorkflowContext } from "../../../src/index.ts";
import { sampleWorld } from "./stored-workflow.ts";

const error = { name: "FatalError", message: "declined" };
const event = (type: string, name: string, fields: object) => ({
  type,
  name,
  occurrence: 1,
  atMs: 1,
  rules: 3,
  ...fields,
});
const only = (fields: object) => ({
  event: "rewind",
  atMs: 1,
  rules: 3,
  renews: [],
  lostUndos: [],
  named: ["step 1 charge"],
  isOnly: true,
  ...fields,
});

/** Stores the run "r" with these events, and lets a worker go on with it. */
async function upgraded(events: object[], code: (ctx: WorkflowContext) => Promise<unknown>) {
  const opened = await sampleWorld();
  const { world, db } = opened;
  const runs = db.workflows("old");
  await world.call("workflow.define", { workflow: "old" });
  await runs.start(null, { id: "r" });
  const { session, epoch } = must(
    (await world.call("session.take", { kinds: ["workflow old"] })).sessions[0],
  );
  const records = events.map((each) => Buffer.from(JSON.stringify(each)));
  await world.call("workflow.turn", {
    session,
    epoch,
    seen: 0,
    records,
    rules: 3,
    next: "release",
  });
  runs.work({ onError() {} }, code);
  return Object.assign(opened, { runs });
}

const alerted = [
  event("step", "charge", { event: "error", error, cause: -1 }),
  event("step", "ticket", { event: "done", cause: 0, hasUndo: true, value: 7 }),
  event("step", "audit", { event: "done", cause: 1 }),
  only({ place: 0, skips: [0, 1, 2], keeps: [1, 2] }),
];

function alertingCode(done: string[]) {
  return async (ctx: WorkflowContext) => {
    const [charge] = await Promise.allSettled([ctx.step("charge", () => done.push("charge"))]);
    if (charge.status === "rejected")
      await ctx.step("ticket", () => done.push("ticket"), {
        undo: (ticket) => done.push(`close ${ticket}`),
      });
    await ctx.step("audit", () => done.push("audit"));
    await ctx.waitFor("shipped");
  };
}

test("a kept step does not run again, and a cancel undoes one that is set aside", async () => {
  const done: string[] = [];
  await using opened = await upgraded(alerted, alertingCode(done));
  const { runs, world } = opened;
  await world.clock.advance("1m");
  const { steps = [] } = await runs.get("r");
  assert.equal(steps.find(({ name }) => name === "ticket")?.state, "skipped");
  await assert.rejects(runs.retry("r", { from: "audit", dryRun: true }), /has kept calls/);
  await runs.cancel("r");
  await world.clock.advance("1m");
  assert.deepEqual([(await runs.get("r")).state, ...done], ["cancelled", "charge", "close 7"]);
});

test("a task is pushed again if only has kept a push whose reply an earlier retry had dropped", async () => {
  const events = [
    event("task", "mail", { event: "begun", cause: -1, task: { queue: "mails", call: "key" } }),
    event("step", "charge", { event: "error", error, cause: -1 }),
    { event: "failed", atMs: 1, rules: 3, skips: [0] },
    only({ place: 0, skips: [0, 1], keeps: [0] }),
  ];
  await using opened = await upgraded(events, (ctx) =>
    Promise.all([ctx.task("mail", "mails", "ann"), ctx.step("charge", () => {})]),
  );
  const { runs, world, db } = opened;
  const keys: string[] = [];
  await db.queue("mails").create();
  db.queue("mails").work(({ idempotencyKey }) => void keys.push(idempotencyKey));
  await world.clock.advance("10m");
  assert.deepEqual([(await runs.get("r")).state, ...keys], ["done", "key"]);
});

for (const request of [{}, { from: "charge" }])
  test(`the dry run ${JSON.stringify(request)} does not promise its key to a failed step that only has kept`, async () => {
    const events = [
      event("step", "quote", { event: "done", cause: -1, value: 10 }),
      event("step", "charge", { event: "error", error, cause: 0 }),
      only({ place: 0, skips: [0, 1], keeps: [1], named: ["step 1 quote"] }),
    ];
    const keys: string[] = [];
    await using opened = await upgraded(events, async (ctx) => {
      await ctx.step("quote", () => 11);
      await ctx.step("charge", ({ key }) => void keys.push(key));
    });
    const { runs, world } = opened;
    await world.clock.advance("1m");
    const { calls, warning } = await runs.retry("r", { ...request, dryRun: true });
    await runs.retry("r", request);
    await world.clock.advance("1m");
    assert.match(keys.join(), /^[^,]*\.charge\.1-\d$/, "the key is new");
    assert.deepEqual(
      calls.map(({ name, key }) => [name, key]),
      [["charge", undefined]],
    );
    assert.match(String(warning), /"charge" may get a new key/);
  });

for (const [price, suffix] of [
  [10, ""],
  [11, "-1"],
] as const)
  test(`a failed step after from gets ${suffix ? "a new" : "its former"} key if the price of 10 becomes ${price}`, async () => {
    const events = [
      event("step", "quote", { event: "done", cause: -1, value: 10 }),
      event("step", "charge", { event: "error", error, cause: 0 }),
      { event: "rewind", atMs: 1, rules: 3, place: 0, skips: [0, 1], renews: ["step 1 quote"] },
    ];
    await using opened = await upgraded(events, async (ctx) => {
      await ctx.step("quote", () => price);
      return ctx.step("charge", ({ key }) => key);
    });
    await opened.world.clock.advance("1m");
    assert.equal(String(await opened.runs.result("r")).split(".step.")[1], `charge.1${suffix}`);
  });

test("a run fails before a second call of a kept name could get the outcome of the first", async () => {
  const done: string[] = [];
  await using opened = await upgraded(alerted, async (ctx) => {
    await ctx.step("charge", () => {}).catch(() => ctx.step("ticket", () => {}));
    for (const name of ["ann", "bob"]) await ctx.step("audit", () => done.push(name));
  });
  await opened.world.clock.advance("1m");
  const { state, error: failure } = await opened.runs.get("r");
  assert.deepEqual([state, ...done], ["failed"]);
  assert.match(String(failure?.message), /has matched step "audit" by its name/);
});
