/** A retry repeats exactly the failed items of a map. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { WorkflowContext } from "../../../../src/index.ts";
import { bankWorkshop, people, withAlert } from "../bank.ts";
import { failing, undoable } from "../workshop.ts";
import { must } from "../../../../src/base/assert.ts";

type Item = (ctx: WorkflowContext, person: number) => Promise<unknown>;

/** `ran` gets each transfer that is tried. */
async function payroll(losing = [1, 4]) {
  const w = await bankWorkshop();
  w.bank.losing = new Set(losing);
  const load = { now: 0, most: 0 };
  const pay: Item = (ctx, person) => {
    const reference = `${ctx.uuid()} ${ctx.now()}`;
    const transfer = async ({ key }: { key: string }) => {
      w.ran.push(person);
      load.most = Math.max(load.most, ++load.now);
      await w.pause(100);
      load.now--;
      return w.bank.transfer(person, key + reference);
    };
    return ctx.step("transfer", transfer, {
      attempts: 1,
      undo: (paid) => w.bank.refunded.push(paid),
    });
  };
  const map = (ctx: WorkflowContext, item = pay, list = people) =>
    ctx.map("pay", list, { concurrency: 3, key: (person) => `p${person}` }, item);
  const fail = async (code: (ctx: WorkflowContext) => Promise<unknown>) => {
    await w.deploy(code);
    await w.start();
    const run = await w.after("1m");
    assert.equal(run.state, "failed");
    w.bank.losing.clear();
    w.ran.length = 0;
    return run;
  };
  const expectPaid = async (ran: unknown[]) => {
    const { result, error } = await w.after("1m");
    assert.deepEqual(
      [error, result, w.ran, w.bank.paid.toSorted((a, b) => Number(a) - Number(b))],
      [undefined, people, ran, people],
    );
  };
  return { ...w, load, pay, map, fail, expectPaid };
}

for (const options of [{}, { only: ["pay"] }]) {
  const retry = options.only ? "only with the map's name" : "a plain retry";

  test(`${retry} repeats the failed items with their keys, time and UUIDs, within the concurrency`, async () => {
    const failed = [0, 1, 2, 4, 6];
    await using w = await payroll(failed);
    assert.deepEqual((await w.fail((ctx) => w.map(ctx))).failedCalls, ["pay"]);
    const { calls } = await w.runs.retry("r", { ...options, dryRun: true });
    assert.deepEqual(
      calls.map(({ name, effect, key }) => `${name} ${effect} ${key}`),
      failed.map((n) => `pay/p${n}/transfer repeat same`),
    );
    await w.runs.retry("r", options);
    await w.expectPaid(failed);
    assert.equal(w.load.most, 3);
  });

  test(`${retry} leaves alone the loops, undos and handled failures of items`, async () => {
    await using w = await payroll();
    await w.fail((ctx) =>
      w.map(ctx, async (inner, person) => {
        for (let n = 0; n < 2; n++) await undoable(inner, w.ran, "hold");
        await inner.rollback();
        const optional = (name: string) =>
          inner
            .step(name, () => (w.ran.push(name), failing("no")()), { attempts: 1 })
            .catch(() => {});
        await optional("before");
        await w.pay(inner, person);
        if (person === 7) await optional("after");
        return person;
      }),
    );
    await w.runs.retry("r", options);
    await w.expectPaid([1, 4]);
  });

  test(`${retry} reaches the items of nested maps`, async () => {
    await using w = await payroll();
    await w.fail(async (ctx) =>
      (
        await w.map(ctx, (inner, n) => w.map(inner, w.pay, [2 * n, 2 * n + 1]), [0, 1, 2, 3])
      ).flat(),
    );
    await w.runs.retry("r", options);
    await w.expectPaid([1, 4]);
  });

  test(`${retry} repeats an item whose own code has thrown`, async () => {
    await using w = await payroll([]);
    await w.fail((ctx) =>
      w.map(ctx, (inner, person) => (person === 7 ? failing("a bug")() : w.pay(inner, person))),
    );
    await w.deploy((ctx) => w.map(ctx));
    await w.runs.retry("r", options);
    await w.expectPaid([7]);
  });

  test(`${retry} passes an item that has undone its work, and then advises going back in it`, async () => {
    await using w = await payroll();
    const saga: Item = (ctx, person) =>
      ctx.scope("saga", (inner) =>
        undoable(inner, [], "hold").then(() => w.bank.pay(inner, person)),
      );
    await w.fail((ctx) =>
      w.map(ctx, (inner, person) => (person === 1 ? saga : w.pay)(inner, person)),
    );
    await w.runs.retry("r", options);
    assert.match(must((await w.after("1m")).error).message, /1 of 8/);
    await assert.rejects(w.runs.retry("r", options), /pay\/p1\/hold/);
    await w.runs.retry("r", { from: "pay/p1/hold" });
    assert.deepEqual([(await w.after("1m")).result, w.ran], [people, [4]]);
  });
}

for (const where of ["the run", "each item"])
  test(`after an alert of ${where}, the refusal offers only, and names the map`, async () => {
    await using w = await payroll();
    await w.fail((ctx) =>
      where === "the run"
        ? withAlert(ctx, w.map(ctx))
        : w.map(ctx, (inner, n) => withAlert(inner, w.pay(inner, n))),
    );
    await assert.rejects(w.runs.retry("r"), /the failure of "pay", with .*a retry with only/);
    await w.runs.retry("r", { only: ["pay"] });
    await w.expectPaid([1, 4]);
  });

test("only with an item's name keeps the failures of the others", async () => {
  await using w = await payroll();
  await w.fail((ctx) => w.map(ctx));
  await w.runs.retry("r", { only: ["pay/p4"] });
  assert.match(must((await w.after("1m")).error).message, /1 of 8 items: no answer for 1/);
  await w.runs.retry("r");
  await w.expectPaid([4, 1]);
});

test("going back in one item repeats nothing of the later items", async () => {
  await using w = await payroll([]);
  await w.fail((ctx) => w.map(ctx).then(failing("the total is wrong")));
  await w.runs.retry("r", { from: "pay/p1/transfer" });
  await w.after("1m");
  assert.deepEqual(w.bank.paid, [...people, 1]);
});

test("a retry also repeats the failed items of a map that another failure has interrupted", async () => {
  await using w = await payroll([1, 4]);
  const other = () => w.pause(150).then(() => assert.equal(w.bank.losing.size, 0));
  await w.fail(
    async (ctx) => (await Promise.all([w.map(ctx), ctx.step("other", other, { attempts: 1 })]))[0],
  );
  await w.runs.retry("r");
  await w.expectPaid([1, 4, 6, 7]);
});

test("after a corrected list, only keeps the items by their keys, and refuses indexes", async () => {
  for (const hasKeys of [true, false]) {
    await using w = await payroll([]);
    let list = [0, 2, 3];
    await w.fail(async (ctx) => {
      const loaded = await ctx.step("load", () => list);
      const paid = await (hasKeys ? w.map(ctx, w.pay, loaded) : ctx.map("pay", loaded, w.pay));
      return paid.length === 4 ? paid : failing("somebody is missing")();
    });
    list = [3, 1, 0, 2];
    const retried = w.runs.retry("r", { only: ["load"] });
    if (!hasKeys) return assert.rejects(retried, /give such a map the option key/);
    await retried;
    assert.deepEqual([(await w.after("1m")).result, w.ran], [list, [1]]);
  }
});

test("a cancel of a run whose map has failed undoes the other items", async () => {
  await using w = await payroll([0, 1, 2, 3, 5]);
  await w.fail((ctx) => w.map(ctx));
  await w.runs.cancel("r");
  assert.deepEqual(
    [(await w.after("1m")).state, w.ran, w.bank.refunded],
    ["cancelled", [], [7, 6, 4]],
  );
});

test("items that have made a UUID after their failure get it again, without a replay for each", async () => {
  await using w = await payroll(people);
  let replaysCount = 0;
  const audited: Item = (ctx, person) =>
    w.pay(ctx, person).finally(() => ctx.step(ctx.uuid(), () => w.ran.push("audit")));
  await w.fail((ctx) => (replaysCount++, w.map(ctx, audited)));
  replaysCount = 0;
  await w.runs.retry("r", { only: ["pay"] });
  await w.expectPaid(people);
  assert.ok(replaysCount < people.length, `${replaysCount} replays`);
});

test("an item gets its UUID again although it has gone on since another item's trial replay", async () => {
  await using w = await payroll([]);
  let isDown = true;
  const audited: Item = async (ctx, person) => {
    const send = (name: string, ms: number) =>
      ctx.step(name, () => w.pause(100 * person + ms).then(() => isDown && failing("down")()), {
        attempts: 1,
      });
    const [first] = await Promise.allSettled([send("first", 10), send("second", 20)]);
    await ctx.step(ctx.uuid(), () => void w.ran.push("audit"));
    if (first.status === "rejected") throw first.reason;
  };
  await w.deploy((ctx) => ctx.map("pay", [0, 1], { key: String }, audited));
  await w.start();
  assert.equal((await w.after("1s")).state, "failed");
  isDown = false;
  await w.runs.retry("r", { only: [0, 1].flatMap((n) => [`pay/${n}/first`, `pay/${n}/second`]) });
  assert.deepEqual([(await w.after("1s")).state, w.ran], ["done", ["audit", "audit"]]);
});

for (const from of ["pay/p1", "pay/p1/transfer"])
  test(`going back to ${from} leaves another failed item failed`, async () => {
    await using w = await payroll();
    await w.fail((ctx) => w.map(ctx));
    const { calls } = await w.runs.retry("r", { from, dryRun: true });
    assert.deepEqual(
      calls.map(({ name }) => name),
      ["pay/p1/transfer"],
    );
    await w.runs.retry("r", { from });
    assert.deepEqual([(await w.after("1m")).state, w.ran], ["failed", [1]]);
    await w.runs.retry("r");
    await w.expectPaid([1, 4]);
  });

test("a repeated item waits for the place that a later item's task still has", async () => {
  await using w = await payroll([0]);
  await w.db.queue("q").create();
  await w.fail((ctx) =>
    Promise.all([
      ctx.map("pay", [0, 1], { concurrency: 1 }, (item, person) =>
        person === 0 ? w.pay(item, person) : item.task("ship", "q", "").then(() => person),
      ),
      ctx.sleep("1s").then(() => w.pay(ctx, 0)),
    ]),
  );
  await w.runs.retry("r");
  assert.deepEqual([(await w.after("1m")).state, w.ran], ["waiting", [0]]);
  w.db.queue("q").work(() => void w.ran.push("ship"));
  const { state, error } = await w.after("1m");
  assert.deepEqual([state, error, w.ran], ["done", undefined, [0, "ship", 0]]);
});

test("a reopened item waits for the task of a later one, also if it had a task beside it", async () => {
  await using w = await bankWorkshop();
  const queue = w.db.queue("q");
  await queue.create();
  queue.work({ concurrency: 9 }, async (task) => {
    const [name, ms] = task.text().split(" ");
    w.ran.push(name);
    await w.pause(Number(ms));
    w.ran.push(`${name} ends`);
  });
  const items = [["card 10", "mail 20"], ["ship 60000"]];
  await w.deploy((ctx) =>
    ctx.map("pay", items, { concurrency: 1 }, async (item, tasks) => {
      await Promise.all(tasks.map((task) => item.task(task.slice(0, 4), "q", task)));
    }),
  );
  await w.start();
  await w.after("1s");
  assert.equal(w.ran.splice(0).at(-1), "ship");
  await w.runs.retry("r", { from: "pay/0/mail" });
  assert.equal((await w.after("2m")).state, "done");
  assert.deepEqual(w.ran, ["ship ends", "mail", "mail ends"]);
});

test("going back in one item leaves a call of another alone that failed after the map", async () => {
  await using w = await bankWorkshop();
  const late = (person: number) => async () => {
    w.ran.push(person);
    await w.pause(1_000);
    throw new Error("down");
  };
  await w.deploy((run) =>
    run.map("pay", [0, 1], { concurrency: 2 }, (ctx, person) =>
      Promise.all([
        ctx.step("late", late(person), { attempts: 1 }),
        ctx.step("early", failing("declined"), { attempts: 1 }),
      ]),
    ),
  );
  await w.start();
  assert.equal((await w.after("1m")).state, "failed");
  await w.runs.retry("r", { from: "pay/0" });
  await w.after("1m");
  assert.deepEqual(w.ran, [0, 1, 0]);
});

test("a retry is refused, and not advised, if answers rest on all the failures of a map", async () => {
  await using w = await payroll([0, 1]);
  const item: Item = (ctx, person) =>
    Promise.all([
      ctx.sleep("5s").then(() => w.pay(ctx, person)),
      person === 0 && ctx.answer("status", () => ctx.sleep("10s")),
      person === 2 && ctx.sleep("20s"),
    ]);
  await w.deploy((ctx) => withAlert(ctx, w.map(ctx, item, [0, 1, 2])));
  await w.start();
  const asked = w.runs.ask("r", "status");
  assert.equal((await w.after("1m")).state, "failed");
  await asked;
  w.bank.losing.clear();
  w.ran.length = 0;
  await w.runs.retry("r", { only: ["pay"] });
  assert.deepEqual([(await w.after("1m")).state, w.ran], ["failed", [1]]);
  for (const options of [{}, { only: ["pay"] }, { only: ["pay/p0"] }])
    await assert.rejects(w.runs.retry("r", options), /past the question "pay\/p0\/status"/);
});

test("going back to an item that has stopped a loser keeps the parallel calls", async () => {
  await using w = await payroll([1]);
  const slow = (ctx: WorkflowContext, name: string) =>
    ctx.step(name, () => w.pause(5_000).then(() => void w.ran.push(name)));
  const item: Item = (ctx, person) =>
    Promise.race([
      w.pay(ctx, person),
      person === 1 ? slow(ctx, "bonus") : ctx.child("loser", "other"),
    ]);
  await w.fail((ctx) => Promise.all([w.map(ctx, item, [0, 1]), slow(ctx, "tax")]));
  await w.runs.retry("r", { from: "pay/p0" });
  await w.after("1m");
  assert.deepEqual(w.ran, [0]);
});

test("going back to an item keeps a call that another item has made after the map", async () => {
  await using w = await payroll([0, 1]);
  const item: Item = (ctx, person) =>
    Promise.all([
      w.pay(ctx, person),
      ctx.sleep("5s").then(() => ctx.step("bonus", () => void w.ran.push(`bonus ${person}`))),
    ]);
  await w.fail(async (ctx) => {
    await w.map(ctx, item, [0, 1]).catch(() => ctx.sleep("10s"));
    await ctx.step("report", failing("no printer"), { attempts: 1 });
  });
  await w.runs.retry("r", { from: "pay/p0" });
  await w.after("1m");
  assert.deepEqual(w.ran, [0, "bonus 0"]);
});
