/** A 30-day workflow, tested as a user would test it: with the public API only. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { json, open, VirtualClock, workflow } from "../../../src/index.ts";

const dayMs = 86_400_000;
const trial = workflow("trial", { signals: { paid: json<{ plan: string }>() }, keep: "60d" });

/** Starts a trial that sends reminders on days 7, 23 and 29, and closes the account on day 30. */
async function startTrial(send: (mail: string) => void = () => {}) {
  const clock = new VirtualClock();
  const db = await open({ memory: true, clock });
  const trials = db.workflows(trial);
  const mails: string[] = [];
  const mail = (text: string): void => {
    send(text);
    mails.push(`${text} on day ${Math.floor(clock.monotonicMs() / dayMs)}`);
  };
  const worker = trials.work({ onError() {} }, async (ctx) => {
    for (const [timeout, text] of [
      ["7d", "tips"],
      ["16d", "a week left"],
      ["6d", "a day left"],
      ["1d", "closed"],
    ] as const) {
      const paid = await ctx.waitFor("paid", { timeout });
      if (paid !== undefined) return paid.plan;
      await ctx.step("mail", () => mail(text));
    }
    return "expired";
  });
  await trials.start(undefined, { id: "ann" });
  return { clock, trials, worker, mails, [Symbol.asyncDispose]: () => db.close() };
}

const allMails = [
  "tips on day 7",
  "a week left on day 23",
  "a day left on day 29",
  "closed on day 30",
];

suite("a 30-day trial workflow on a virtual clock", () => {
  test("the trial sends each reminder on its day, and occupies no worker in between", async () => {
    await using world = await startTrial();
    await world.clock.advance(30 * dayMs - 1);
    assert.deepEqual([(await world.trials.get("ann")).state, world.worker.inHand], ["waiting", 0]);
    await world.clock.advance(1);
    assert.deepEqual(world.mails, allMails);
    assert.equal(await world.trials.result("ann"), "expired");
  });

  test("the trial's result reaches a caller that has waited all 30 days", async () => {
    await using world = await startTrial();
    const result = world.trials.result("ann");
    await world.clock.advance("30d");
    assert.equal(await result, "expired");
  });

  test("the trial sends no reminder after a payment", async () => {
    await using world = await startTrial();
    await world.clock.advance("10d");
    await world.trials.signal("ann", "paid", { plan: "yearly" });
    await world.clock.advance("20d");
    assert.deepEqual(world.mails, ["tips on day 7"]);
    assert.equal(await world.trials.result("ann"), "yearly");
  });

  test("the trial retries a failed mail after a back-off", async () => {
    let failures = 3;
    await using world = await startTrial(() => {
      if (failures-- > 0) throw new Error("the mail server is down");
    });
    await world.clock.advance("31d");
    assert.deepEqual(world.mails, allMails);
    const { steps } = await world.trials.get("ann");
    assert.equal(steps?.find(({ name }) => name === "mail")?.attempts, 4);
  });
});
