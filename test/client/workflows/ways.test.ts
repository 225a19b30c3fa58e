/** The main code paths of a workflow, on every transport. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as z from "zod";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { Cancelled, FatalError, json, queue, workflow } from "../../../src/index.ts";
import { Gate, pluck, refusal, until } from "../../support/checks.ts";
import { byRound } from "../../support/round.ts";
import { suiteWorld, ways } from "../ways.ts";

const quiet = { onError() {} };

for (const way of ways)
  describe(`a workflow ${way}`, () => {
    const here = suiteWorld(way);

    test("starting signals, scopes, delays, timeouts and delete work", async () => {
      const chats = here.db.workflows(workflow("chat", { version: 2 }));
      await using _worker = chats.work(async (run, input) => [
        input,
        await run.waitFor("message"),
        await run
          .scope("s", { timeout: 10 }, (ctx) => ctx.waitFor("never"))
          .catch((error: Error) => error.name),
      ]);
      assert.equal((await chats.signal("7", "message", "é", { start: null })).created, true);
      assert.deepEqual(await chats.result("7"), [null, "é", "TimeoutError"]);
      await here.db.atomic((group) => {
        group.workflows("chat").signal("7", "message", 2, { start: { user: 7 } });
        group.workflows("chat").start(0, { id: "{7}late", delay: 10, timeout: 10 });
      });
      assert.deepEqual(await chats.result("7"), [{ user: 7 }, 2, "TimeoutError"]);
      assert.match((await refusal(chats.result("{7}late"))).message, /longer than its timeout/);
      assert.ok(await chats.delete());
    });

    test("output, tasks, groups and going back work", async () => {
      const words = queue("words", { schema: z.string(), result: z.string() });
      await here.db.queue(words).create();
      await using _model = here.db.queue(words).work(({ value }) => value.repeat(25_000));
      const agent = workflow("agent", { events: z.string(), eventsBytes: 4_000_000 });
      const read = new Gate();
      await using _worker = here.db.workflows(agent).work(async (ctx) => {
        const text = await ctx.task("ask", words, "é");
        await ctx.step("answer", async ({ emit }) => {
          for (let count = 0; count < 20; count++) await emit(text);
          await read.opened;
        });
        await ctx.waitFor("approved");
      });
      const runs = (await here.other()).workflows(agent);
      const { id } = await runs.start(null, { group: "tenant" });
      const types: string[] = [];
      for await (const { number, type, value } of runs.events(id)) {
        assert.equal(number, types.push(type));
        assert.equal(value, type === "value" ? "é".repeat(25_000) : undefined);
        if (number === 20) read.open();
        if (number === 21) {
          await until(async () => (await runs.get(id)).state === "waiting");
          const { plan } = await runs.retry(id, { from: "ask", dryRun: true });
          await runs.retry(id, { plan: must(plan) });
        }
        if (number === 43) await runs.signal(id, "approved");
      }
      const attempt = [...Array.from({ length: 20 }, () => "value"), "commit"];
      assert.deepEqual(types, [...attempt, "discard", ...attempt]);
      await assert.rejects(runs.events("none").next(), { code: "NORUN" });
    });

    test("a run executes its steps, sleep, signal wait, child and atomic group once each", async () => {
      const order = workflow("order", {
        input: z.object({ sku: z.string() }),
        signals: { approved: z.object({ by: z.string() }) },
        result: z.string(),
      });
      const shipping = workflow("shipping", { input: z.string(), result: z.string() });
      const mails = queue("mails", { schema: json<string>() });
      await here.db.queue(mails).create();
      const ran: string[] = [];
      await using _shipper = here.db
        .workflows(shipping)
        .work((ctx, sku) => ctx.step("pack", () => (ran.push("pack"), `parcel of ${sku}`)));
      await using _worker = here.db.workflows(order).work(async (ctx, { sku }) => {
        const paid = await ctx.step("charge", () => (ran.push("charge"), new Date(0)));
        await ctx.sleep(20);
        const { by } = await ctx.waitFor("approved");
        const parcel = await ctx.child("ship", shipping, sku);
        await ctx.atomic("mail", (group) => group.queue(mails).push(parcel));
        return `${parcel}, ${paid.slice(0, 4)}, ${by}`;
      });
      const orders = (await here.other()).workflows(order);
      const started = await orders.start({ sku: "pear" }, { id: "order-7" });
      assert.deepEqual(started, { id: "order-7", created: true });
      const result = orders.result("order-7");
      await until(async () => (await orders.get("order-7")).steps?.length === 3);
      await orders.signal("order-7", "approved", { by: "ann" });
      assert.equal(await result, "parcel of pear, 1970, ann");
      assert.deepEqual(ran, ["charge", "pack"]);
      assert.deepEqual(pluck(await here.db.queue(mails).peek(), "value"), ["parcel of pear"]);
      const { state, input, steps = [] } = await orders.get("order-7");
      assert.deepEqual([state, input], ["done", { sku: "pear" }]);
      assert.deepEqual(pluck(steps, "name"), ["charge", "sleep", "approved", "ship", "mail"]);
    });

    test("start is idempotent for a run id, and rejects a different input", async () => {
      const runs = here.db.workflows("ids");
      await runs.start({ a: 1, b: 2 }, { id: "x" });
      assert.deepEqual(await runs.start({ b: 2, a: 1 }, { id: "x" }), { id: "x", created: false });
      assert.equal((await refusal(runs.start({ a: 2 }, { id: "x" }))).code, "EXISTS");
      assert.deepEqual(pluck(await runs.list(), "id"), ["x"]);
      const waiting = refusal(runs.result("x"));
      assert.deepEqual([await runs.remove("x"), await runs.remove("x")], [true, false]);
      assert.equal((await waiting).code, "NORUN");
    });

    test("cancel aborts the running step and undoes finished steps in reverse order", async () => {
      const seen: string[] = [];
      const running = new Gate();
      const runs = here.db.workflows("cancelled");
      await using _worker = runs.work(quiet, async (ctx) => {
        for (const name of ["a", "b"])
          await ctx.step(name, () => name, { undo: (value) => seen.push(`undo ${value}`) });
        await ctx
          .step("slow", ({ signal }) => {
            running.open();
            return new Promise((_, reject) => signal.addEventListener("abort", reject));
          })
          .catch((error: unknown) => assert.ok(error instanceof Cancelled));
      });
      const { id } = await runs.start();
      await running.opened;
      assert.deepEqual([await runs.cancel(id), await runs.cancel(id)], [true, false]);
      assert.deepEqual((await refusal(runs.result(id))).cause, { state: "cancelled" });
      assert.deepEqual(seen, ["undo b", "undo a"]);
    });

    test("the holders of a run's tasks learn of its cancel, and their results are undone", async () => {
      const shipping = queue("parcels", { schema: z.string(), result: z.string() });
      const tasks = (await here.other()).queue(shipping);
      await tasks.create();
      const ran = new Set<unknown>();
      const runs = here.db.workflows("stopped");
      await using _orders = runs.work(quiet, async (ctx) => {
        await ctx
          .task("ask", shipping, "?")
          .catch((error: { status: number }) =>
            ran.add(error instanceof FatalError && error.status),
          );
        await Promise.all(
          ["a", "b"].map((item) => ctx.task(item, shipping, item, { undo: (key) => ran.add(key) })),
        );
      });
      const { id } = await runs.start();
      const pop = async () => must(await tasks.pop({ wait: "1m", lease: "1h" }));
      await (
        await pop()
      ).nack({ dead: true, reason: Object.assign(new FatalError("no"), { status: 402 }) });
      const popped = await pop();
      const started = new Gate();
      await using _worker = tasks.work({ lease: "1h" }, async (task) => {
        started.open();
        await until(() => task.signal.aborted);
        return task.idempotencyKey;
      });
      await started.opened;
      await runs.cancel(id);
      await until(async () => (await popped.extend(), popped.signal.aborted));
      await popped.ack({ result: popped.idempotencyKey });
      assert.deepEqual((await refusal(runs.result(id))).cause, { state: "cancelled" });
      assert.match([...ran].join(" "), /^402( \S+\.task\.[ab]\.1){2}$/);
    });

    test("a run fails on an uncaught error, and retry resumes at the failed step", async () => {
      const ran: string[] = [];
      const runs = here.db.workflows("retried");
      await using _worker = runs.work(quiet, async (ctx) => {
        await ctx.step("first", () => ran.push("first"));
        return ctx.step("second", () => {
          if (ran.push("second") === 2) throw new FatalError("declined");
          return "paid";
        });
      });
      const { id } = await runs.start();
      assert.match((await refusal(runs.result(id))).message, /failed: declined$/);
      await runs.retry(id);
      assert.equal(await runs.result(id), "paid");
      assert.deepEqual(ran, ["first", "second", "second"]);
    });

    test("values of the maximum size pass through inputs, steps, children, signals and results", async () => {
      const large = '"'.repeat(limits.runValueMaxBytes / 2 - 1);
      const runs = here.db.workflows(workflow("large", { maxBytes: limits.historyMaxBytes }));
      await using _echo = here.db.workflows("echo").work(async (_, input) => input);
      await using _worker = runs.work(async (ctx, input) => {
        const copies = await Promise.all([1, 2, 3, 4, 5].map(() => ctx.step("copy", () => input)));
        copies.push(await ctx.child("echo", "echo", input), await ctx.waitFor("go"));
        return copies.every((copy) => copy === input) && input;
      });
      const { id } = await runs.start(large);
      await runs.signal(id, "go", large);
      assert.ok((await runs.result(id)) === large);
    });

    test("a restart carries an input as large as maxBytes", async () => {
      const maxBytes = byRound({ short: 1_200_000, long: limits.historyMaxBytes });
      // The parts end within characters.
      const large = "€".repeat((maxBytes - 30) / 3);
      const runs = here.db.workflows(workflow("carrying", { maxBytes }));
      await using _worker = runs.work((ctx, input) =>
        input === null ? ctx.restart(large) : ctx.step("compare", () => input === large),
      );
      assert.equal(await runs.result((await runs.start(null)).id), true);
    });

    test("an atomic group can start and signal runs", async () => {
      const runs = here.db.workflows("grouped");
      await using _worker = runs.work((ctx) => ctx.waitFor("go"));
      const started = await here.db.atomic((group) => {
        group.records().set("{k}a", "1");
        group.workflows("grouped").start(undefined, { id: "{k}named" });
        group.workflows("grouped").signal("{k}named", "go");
        return group.workflows("grouped").start();
      });
      assert.equal(await runs.result("{k}named"), true);
      assert.match(started.value.id, /^\{k\}/);
      await runs.signal(started.value.id, "go", "x".repeat(50_000));
      assert.equal(await runs.result(started.value.id), "x".repeat(50_000));
    });
  });
