/** A retry repeats what has failed, and nothing else. The bank's ledger is the judge. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { adviceIn } from "../../../../src/protocol/retry-preview.ts";
import { withLimits } from "../../../../simulator/cluster/small-limits.ts";
import {
  type DryRun,
  queue,
  type RetryOptions,
  workflow,
  type WorkflowContext,
  type Workflows,
} from "../../../../src/index.ts";
import { bankWorkshop, payrolls, people, withAlert } from "../bank.ts";
import { failing, hanging } from "../workshop.ts";

const lines = ({ calls }: DryRun) =>
  calls.map(({ name, effect, key, losesUndo }) =>
    [name, effect, key, losesUndo && "losesUndo"].filter(Boolean).join(" "),
  );
const sorted = (list: readonly unknown[]) => list.map(Number).sort((a, b) => a - b);

/** Retries the run "r", and does what the refusal says. */
async function followAdvice(runs: Workflows): Promise<unknown> {
  const refusal = await runs.retry("r").then(() => "accepted", String);
  const { run, isChoice, from } = adviceIn(refusal) ?? assert.fail(refusal);
  const { id } = run;
  assert.ok(isChoice, refusal);
  const options = from === undefined ? { only: (await runs.get(id)).failedCalls ?? [] } : { from };
  await runs.retry(id, options);
  return options;
}

suite("a retry with only", () => {
  for (const [form, payroll] of Object.entries(payrolls)) {
    test(`the advice of a refusal pays everyone once: ${form}`, async () => {
      await using w = await bankWorkshop();
      w.bank.losing = new Set([1, 4]);
      await w.deploy(async (ctx) => {
        const paid = await withAlert(
          ctx,
          payroll((n) => w.bank.pay(ctx, n)),
        );
        await ctx.sleep("1s");
        return paid;
      });
      await w.start();
      assert.deepEqual((await w.after("1m")).failedCalls, ["pay 1", "pay 4"]);
      await followAdvice(w.runs);
      assert.equal((await w.after("1m")).state, "failed");
      w.bank.losing.clear();
      assert.deepEqual(await followAdvice(w.runs), { only: ["pay 1", "pay 4"] });
      const { result, steps, lostUndos } = await w.after("1m");
      assert.deepEqual([result, sorted(w.bank.paid), lostUndos], [people, people, undefined]);
      assert.equal(steps?.find(({ name }) => name === "alert")?.state, "setAside");
    });

    test(`a cancel refunds the kept calls that the code has not reached again: ${form}`, async () => {
      await using w = await bankWorkshop();
      w.bank.losing.add(1);
      await w.deploy((ctx) =>
        withAlert(
          ctx,
          payroll((n) => w.bank.pay(ctx, n)),
        ),
      );
      await w.start();
      await w.after("1m");
      await followAdvice(w.runs);
      await w.runs.cancel("r");
      const { state, lostUndos } = await w.after("1m");
      assert.deepEqual(
        [state, sorted(w.bank.refunded), lostUndos],
        ["cancelled", people.toSpliced(1, 1), undefined],
      );
    });
  }

  test("exactly the named call runs, even if another failure ends the code first", async () => {
    await using w = await bankWorkshop();
    await w.deploy((ctx) =>
      payrolls.all((n) =>
        ctx.step(`s${n}`, () => w.ran.push(n) > 8 || n > 2 || failing("no")(), { attempts: 1 }),
      ),
    );
    await w.start();
    await w.runs.retry("r", { only: ["s1"] });
    assert.deepEqual([(await w.after()).failedCalls, w.ran.slice(8)], [["s0", "s2"], [1]]);
    await w.runs.retry("r");
    assert.deepEqual([(await w.after()).state, w.ran.slice(8)], ["done", [1, 0, 2]]);
  });

  test("a named call in a scope runs although the code has failed before it", async () => {
    await using w = await bankWorkshop();
    await w.deploy((ctx) =>
      Promise.all([
        ctx.step("s", failing("no"), { attempts: 1 }),
        ctx.scope("inner", (inner) => w.bank.pay(inner, 1)),
      ]),
    );
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["failed", [1, 1]]);
  });

  test("naming a call that is set aside in a finished scope does not block the run", async () => {
    await using w = await bankWorkshop();
    w.bank.losing = new Set([1, 2]);
    await w.deploy(async (ctx) => {
      await ctx.scope("s", (inner) => withAlert(inner, w.bank.pay(inner, 1)));
      await ctx.step("between", () => {});
      await w.bank.pay(ctx, 2);
    });
    await w.start();
    for (const [at, only] of [["pay 1"], ["alert", "pay 2"]].entries()) {
      await w.after("1m");
      w.bank.losing.delete(at + 1);
      await w.runs.retry("r", { only });
    }
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["done", [1, 2]]);
  });

  test("a dry run lists a failed call that the last retry has not reached", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx) => {
      await ctx.step("load", () => w.ran.push(0));
      await ctx.sleep("1s");
      await w.bank.pay(ctx, 1);
    });
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { from: "load" });
    await w.after();
    assert.equal(
      lines(await w.runs.retry("r", { from: "sleep", dryRun: true })).at(-1),
      "pay 1 repeat newIfChanged",
    );
  });

  test("a dry run changes nothing, and get lists the undos that the retry has lost", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx) => {
      await w.bank.pay(ctx, 1).catch(() => w.bank.pay(ctx, 2, "voucher"));
      await w.bank.pay(ctx, 3, "total");
      await ctx.waitFor("go");
    });
    await w.start();
    const before = await w.after("1m");
    const only = ["pay 1", "total"];
    assert.deepEqual(lines(await w.runs.retry("r", { only, dryRun: true })), [
      "pay 1 repeat same",
      "total repeat new losesUndo",
      "voucher keepOrSetAside",
      "go keepOrSetAside",
    ]);
    assert.deepEqual(await w.after(), before);
    w.bank.losing.clear();
    await w.runs.retry("r", { only });
    await w.runs.signal("r", "go");
    assert.deepEqual(
      [(await w.after("1m")).lostUndos, w.bank.paid],
      [
        ["total", "voucher"],
        [1, 2, 3, 3],
      ],
    );
  });

  test("signals, timeouts and the winners of races are kept, but not another sleep", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx) => {
      const isPaid = await w.bank.pay(ctx, 1).catch(() => false);
      const signal = await ctx.waitFor("m");
      const late = await ctx
        .scope("late", { timeout: "1h" }, (inner) => inner.waitFor("never"))
        .catch((error: Error) => error.name);
      const winner = await Promise.race([
        ctx.step("slow", () => w.pause(500).then(() => "slow")),
        ctx.scope("race", { timeout: "1s" }, (inner) =>
          Promise.race([inner.waitFor("other"), w.bank.pay(inner, 2)]),
        ),
      ]);
      await ctx.sleep(isPaid ? "1m" : "1s");
      return isPaid ? [signal, late, winner] : failing("unpaid")();
    });
    await w.start();
    await w.runs.signal("r", "m", "first");
    await w.after("2h");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.equal((await w.after("59s")).state, "waiting");
    assert.deepEqual(
      [(await w.after("2s")).result, w.bank.paid],
      [
        ["first", "TimeoutError", 2],
        [1, 2],
      ],
    );
  });

  test("it is refused if later calls share a name, and so is bad input", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy((ctx) => payrolls.loop((n) => w.bank.pay(ctx, n, "pay")));
    await w.start();
    const before = await w.after("1m");
    for (const [options, code, message] of [
      [{}, "RUNSTATE", /several calls named "pay"/],
      [{ only: ["pay#2"] }, "RUNSTATE", /name such calls by their items/],
      [{ only: ["nobody"] }, "BADVALUE", /a name in only is "nobody", but/],
      [{ only: [] }, "BADVALUE", /the length of only is 0/],
      [{ only: "pay" }, "BADVALUE", /only is "pay"; it must be an array/],
      [{ only: [7] }, "BADVALUE", /a name in only is 7/],
      [{ only: ["pay"], from: "pay" }, "BADVALUE", /not both/],
      [{ from: "pay", dryRun: "yes" }, "BADVALUE", /dryRun is "yes"/],
    ] as const)
      for (const dryRun of [true, false])
        await assert.rejects(w.runs.retry("r", { dryRun, ...(options as RetryOptions) }), {
          code,
          message,
        });
    assert.deepEqual(await w.after(), before);
  });

  test("the run fails before a call of a shared name that has acted without a record", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(0);
    await w.deploy((ctx) =>
      payrolls.limiter((n) =>
        n < 3
          ? ctx.step("pay", ({ key }) => w.pause(100 * n).then(() => w.bank.transfer(n, key)), {
              attempts: 1,
            })
          : ctx.step("pay", ({ key }) => (w.bank.transfer(n, key), 1n)),
      ),
    );
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { only: ["pay"] });
    assert.match((await w.after("1m")).error?.message ?? "", /matched step "pay" by its name/);
    assert.deepEqual(sorted(w.bank.paid), [0, 1, 2, 3]);
  });

  test("the run fails before a second call of a name that was matched", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx) => {
      for (const n of [1, 2])
        await w.bank.pay(ctx, n).then(() => ctx.step("mail", () => w.ran.push(n)), String);
      await ctx.waitFor("never");
    });
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.match((await w.after("1m")).error?.message ?? "", /matched step "mail" by its name/);
    assert.deepEqual(w.ran, [2]);
  });

  for (const form of ["all", "limiter"] as const)
    test(`a kept call keeps its UUID, or the run fails before it: ${form}`, async () => {
      await using w = await bankWorkshop();
      w.bank.losing.add(1);
      await w.deploy((ctx) =>
        withAlert(
          ctx,
          payrolls[form](async (n) => {
            const first = ctx.uuid();
            await w.bank.pay(ctx, n);
            const both = first + ctx.uuid();
            return both === (await ctx.step(`mail ${n}`, () => both));
          }),
        ),
      );
      await w.start();
      await w.after("1m");
      w.bank.losing.clear();
      await followAdvice(w.runs);
      const { result, error } = await w.after("1m");
      if (form === "all")
        assert.deepEqual(
          result,
          people.map(() => true),
        );
      else
        assert.match(error?.message ?? "", /ctx.uuid\(\) before step "pay 4" gives another UUID/);
    });

  test("a finished call that is repeated does not get the UUID of another", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    const owners = new Map<string, number>();
    await w.deploy((ctx) =>
      payrolls.limiter((n) => {
        const id = ctx.uuid();
        const pay = async () => {
          if ((owners.get(id) ?? n) !== n) w.ran.push(`${n} has the UUID of ${owners.get(id)}`);
          owners.set(id, n);
          await w.pause(100 + n);
          return w.bank.transfer(n, id);
        };
        return ctx.step(`pay ${n}`, pay, { attempts: 1 });
      }),
    );
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { only: [1, 4, 5, 6, 7].map((n) => `pay ${n}`) });
    const { error } = await w.after("1m");
    assert.deepEqual(w.ran, []);
    assert.match(error?.message ?? "", /before step "pay 4" gives another UUID/);
  });

  test("a step that a timeout has dropped without a record does not pass its key to another item", async () => {
    await using w = await bankWorkshop();
    let person = "ann";
    const code = (run: WorkflowContext) =>
      run.scope("all", { timeout: "10s" }, async (ctx) => {
        const loaded = await ctx.step("load", () => person, { undo() {} });
        await ctx.step(
          "pay",
          (step) => w.bank.transfer(loaded, step.key) && loaded === "ann" && hanging(step),
        );
      });
    const worker = w.runs.work(code);
    await w.start();
    worker.close();
    await w.after("1m");
    await w.deploy(code);
    assert.equal((await w.after("1m")).state, "failed");
    person = "bob";
    await w.runs.retry("r", { from: "load" });
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["done", ["ann", "bob"]]);
  });

  test("after an undo, going back to the scope repeats no other payment", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy((run) =>
      payrolls.allSettled((n) =>
        run.scope(`item ${n}`, (ctx) => w.bank.pay(ctx, n + 10).then(() => w.bank.pay(ctx, n))),
      ),
    );
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await assert.rejects(w.runs.retry("r", { only: ["pay 1"] }), /has undone "pay 11"/);
    // Another result of "pay 11" would give a new key to "pay 1", whose answer was lost.
    await assert.rejects(w.runs.retry("r"), /has undone "[^"]+"; compare their dry runs/);
    await w.runs.retry("r", { from: "item 1" });
    assert.deepEqual(
      [(await w.after("1m")).result, w.bank.paid.slice(16), w.bank.refunded],
      [people, [11], [11]],
    );
  });
});

suite("a plain retry", () => {
  for (const type of ["child", "task"])
    test(`repeats each failed ${type} with its key, received or not`, async () => {
      await using w = await bankWorkshop();
      w.bank.losing = new Set(people);
      await w.db.queue(queue("q", { maxDeliveries: 1 })).create();
      w.db
        .queue("q")
        .work(
          { onError() {} },
          (task) => void w.bank.transfer(Number(task.text()), task.idempotencyKey),
        );
      await w.deploy((ctx, input) =>
        typeof input === "number"
          ? w.bank.pay(ctx, input)
          : payrolls.all((n) =>
              type === "child"
                ? ctx.child("c", "w", n)
                : ctx.task("c", "q", String(n)).then(String),
            ),
      );
      await w.start();
      await w.after("1m");
      await w.runs.retry("r");
      assert.equal((await w.after("1m")).state, "failed");
      w.bank.losing.clear();
      if (type === "child")
        assert.equal((await w.runs.retry("r", { dryRun: true })).calls.length, 16);
      await w.runs.retry("r");
      assert.deepEqual([(await w.after("1m")).state, sorted(w.bank.paid)], ["done", people]);
    });

  test("gets a child's result that did not fit, once the limit is raised", async () => {
    await using w = await bankWorkshop();
    w.db.workflows("c").work((ctx) => w.bank.pay(ctx, 1).then(() => "x".repeat(3_000)));
    await w.deploy((ctx) => ctx.child("c", "c"), { as: workflow("w", { maxBytes: 2_000 }) });
    await withLimits({ historyCapacityBytes: 2_000 }, () => w.start().then(() => w.after("1m")));
    assert.equal((await w.after("1m")).error?.code, "SESSIONTOOLONG");
    await w.deploy((ctx) => ctx.child("c", "c"));
    await w.runs.retry("r");
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["done", [1]]);
  });

  test("its dry run warns if the run is past its timeout", async () => {
    await using w = await bankWorkshop();
    await w.deploy((ctx) => ctx.step("s", failing("no"), { attempts: 1 }));
    await w.runs.start(0, { id: "r", timeout: "1m" });
    await w.after("59s");
    assert.equal((await w.runs.retry("r", { dryRun: true })).warning, undefined);
    await w.after("2s");
    assert.match((await w.runs.retry("r", { dryRun: true })).warning ?? "", /a retry cancels it/);
  });

  for (const alerts of [false, true])
    test(`leads to a child whose error the parent has ${alerts ? "reported" : "replaced"}`, async () => {
      await using w = await bankWorkshop();
      w.bank.losing.add(1);
      await w.deploy((ctx, input) => {
        if (typeof input === "number") return withAlert(ctx, w.bank.pay(ctx, input));
        const payroll = payrolls.allSettled((n) => ctx.child(`c${n}`, "w", n));
        return alerts ? withAlert(ctx, payroll) : payroll;
      });
      await w.start();
      await w.after("1m");
      w.bank.losing.clear();
      assert.deepEqual(await followAdvice(w.runs), { only: ["pay 1"] });
      await (alerts ? followAdvice(w.runs) : w.runs.retry("r"));
      assert.deepEqual([(await w.after("1m")).result, w.bank.paid], [people, people]);
    });

  test("names the child that needs only, and never replaces it", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx, input) => {
      if (input === "child")
        return withAlert(
          ctx,
          payrolls.all((n) => w.bank.pay(ctx, n)),
        );
      await ctx.waitFor("go");
      return ctx.child("c", "w", "child");
    });
    await w.start();
    await w.runs.retry("r", { from: "go" });
    await w.runs.signal("r", "go");
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { force: true });
    await w.after("1m");
    await followAdvice(w.runs);
    await w.runs.retry("r");
    assert.deepEqual([(await w.after("1m")).result, w.bank.paid], [people, people]);
  });
});

suite("keys and results after going back", () => {
  test("calls that were made before the outcome keep their results", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy((ctx) =>
      withAlert(
        ctx,
        payrolls.all((n) => w.bank.pay(ctx, n, "pay")),
      ),
    );
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    assert.deepEqual(lines(await w.runs.retry("r", { from: "pay#2", dryRun: true })), [
      "pay#2 repeat same",
      "alert repeat new",
    ]);
    await w.runs.retry("r", { from: "pay#2" });
    assert.deepEqual([(await w.after("1m")).result, w.bank.paid], [people, people]);
  });

  for (const isRecorded of [true, false])
    test(`a call ${isRecorded ? "that has failed" : "without a record"} gets a new key only after another result`, async () => {
      await using w = await bankWorkshop();
      let due = "ann";
      w.bank.losing = new Set(isRecorded ? ["ann", "bob"] : []);
      await w.deploy(async (ctx) => {
        const person = await ctx.step("load", () => due);
        await ctx.step("charge", ({ key }) => (w.bank.transfer(person, key), 1n), { attempts: 1 });
      });
      await w.start();
      for (due of ["ann", "bob", "bob", "eve"]) {
        await w.runs.retry("r", { from: "load" });
        assert.equal((await w.after()).state, "failed");
      }
      assert.deepEqual(w.bank.paid, ["ann", "bob", "eve"]);
      // No dry run can list a step without a record.
      const reports = w.errors.filter((text) => /"charge" may have acted .* key \S+/.test(text));
      assert.equal(reports.length, isRecorded ? 0 : 2);
    });

  test("a branch that now reaches a name first does not get another branch's key", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add("ann");
    await w.deploy((ctx) =>
      Promise.all(
        ["ann", "bob"].map(async (person, at) => {
          await ctx.step(`quote ${person}`, () => w.pause(1_000 * (at + 1)));
          return w.bank.pay(ctx, person, "charge");
        }),
      ),
    );
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { from: "quote ann" });
    assert.deepEqual((await w.after("1m")).result, ["ann", "bob"]);
  });

  test("an open child is not replaced until it has undone its steps", async () => {
    await using w = await bankWorkshop();
    let undo: () => unknown = failing("no refund");
    await w.deploy(async (ctx, input) => {
      if (input === undefined) return ctx.child("c", "w", await ctx.step("load", () => 1));
      await ctx.step("pay", () => w.ran.push("paid"), { attempts: 1, undo });
      return ctx.waitFor("never");
    });
    await w.start();
    await w.runs.retry("r", { from: "load" });
    assert.match((await w.after("1m")).error?.message ?? "", /no refund/);
    undo = () => w.ran.push("refunded");
    await w.runs.retry("r");
    assert.deepEqual(
      [(await w.after("1m")).state, w.ran],
      ["waiting", ["paid", "refunded", "paid"]],
    );
  });

  test("a failed child beside the named call is not replaced", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy((ctx, input) =>
      input
        ? withAlert(ctx, w.bank.pay(ctx, 1))
        : Promise.all([ctx.child("c", "w", 1), ctx.step("s", () => {})]),
    );
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { from: "s" });
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["failed", [1]]);
  });

  test("another result of a later call renews no key", async () => {
    await using w = await bankWorkshop();
    w.bank.losing = new Set(people);
    await w.deploy(async (ctx) => {
      await ctx.step("load", () => {});
      await payrolls
        .loop((n) => w.bank.pay(ctx, n))
        .finally(() => ctx.step("log", () => w.ran.push(0)));
    });
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { from: "load" });
    await w.after("1m");
    w.bank.losing.clear();
    await followAdvice(w.runs);
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["done", people]);
  });

  test("a kept failure gets a new key if a result has changed before it is repeated", async () => {
    await using w = await bankWorkshop();
    const due = ["ann", "bob"];
    w.bank.losing.add("ann");
    await w.deploy(async (ctx) =>
      w.bank.pay(ctx, await ctx.step("load", () => due.shift() ?? ""), "charge"),
    );
    await w.start();
    for (const options of [{ only: ["load"] }, {}]) {
      await w.after("1m");
      const { calls } = await w.runs.retry("r", { ...options, dryRun: true });
      assert.equal(calls.at(-1)?.key, "newIfChanged");
      await w.runs.retry("r", options);
    }
    assert.equal((await w.after("1m")).result, "bob");
  });

  test("a failed child undoes its steps before a new run replaces it", async () => {
    await using w = await bankWorkshop();
    let due = "ann";
    await w.deploy(async (ctx, input) => {
      if (typeof input !== "string") return ctx.child("c", "w", await ctx.step("load", () => due));
      w.ran.push(...w.bank.refunded);
      await w.bank.pay(ctx, input, "pay");
      return ctx.step("mail", () => (input === "ann" ? failing("no")() : input), { attempts: 1 });
    });
    await w.start();
    await w.after("1m");
    due = "bob";
    await assert.rejects(w.runs.retry("r", { only: ["load", "c"] }), /resume with its old input/);
    assert.deepEqual(lines(await w.runs.retry("r", { from: "load", dryRun: true })), [
      "load repeat new",
      "c resume newIfChanged",
      "pay repeatIfChanged newIfChanged",
      "mail repeat newIfChanged",
    ]);
    await w.runs.retry("r", { from: "load" });
    assert.deepEqual(
      [(await w.after("1m")).result, w.bank.paid, w.ran],
      ["bob", ["ann", "bob"], ["ann"]],
    );
  });
});
