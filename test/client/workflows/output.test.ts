/** `emit` and `events`. Lost and stalled workers are in `random.test.ts`. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as z from "zod";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { type StepContext, workflow } from "../../../src/index.ts";
import { PartitionRoute } from "../../../src/node/routing/route.ts";
import { sampleWorld } from "./stored-workflow.ts";
import { failing, hanging, workshop } from "./workshop.ts";

suite("the output of steps", () => {
  test("an attempt that throws or times out is discarded, and its late values are dropped", async () => {
    await using w = await workshop();
    const answer = async ({ emit, attempt }: StepContext) => {
      await emit("a");
      if (attempt === 1) throw new Error("no");
      await w.pause(attempt === 2 ? 150 : 90);
      await emit("b");
    };
    await w.deploy(async (ctx) => {
      await ctx.step("silent", () => {});
      await ctx.step("s", answer, { timeout: 100, backoff: { first: 0 } });
    });
    await w.start();
    const lines = w.follow();
    assert.equal((await w.after("1s")).lastEvent, 7);
    assert.deepEqual(lines, [
      "1 s/1/1 a",
      "2 s/1/1 discard",
      "3 s/2/3 a",
      "4 s/2/3 discard",
      "5 s/3/5 a",
      "6 s/3/5 b",
      "7 s/3/5 commit",
      "end",
    ]);
    const resumed = w.follow(5);
    await w.after();
    assert.deepEqual(resumed, lines.slice(5));
  });

  test("a cancel discards the running attempt, and undos have output of their own", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await ctx.step("s", () => {}, { undo: (_, { emit }) => emit("undone") });
      await ctx.step("s", (step) => (void step.emit("half"), hanging(step)));
    });
    await w.start();
    const lines = w.follow();
    await w.runs.cancel("r");
    await w.after();
    assert.deepEqual(lines, [
      "1 s#2/1/1 half",
      "2 s#2/1/1 discard",
      "3 s (undo)/1/3 undone",
      "4 s (undo)/1/3 commit",
      "end",
    ]);
  });

  test("a result that cannot be recorded discards its output", async () => {
    for (const result of [new Map(), "x".repeat(1_000_000)]) {
      await using w = await workshop();
      await w.deploy((ctx) => ctx.step("s", ({ emit }) => emit("a").then(() => result)));
      assert.equal((await w.start()).state, "failed");
      const lines = w.follow();
      await w.after();
      assert.deepEqual(lines, ["1 s/1/1 a", "2 s/1/1 discard", "end"]);
    }
  });

  test("numbers go on over a retry, a restart and a signal that starts the id again", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx, input) => {
      await ctx.step("s", ({ emit }) => emit(input));
      if (input === "again") return ctx.waitFor("go");
      if (input === "restarted") return undefined;
      await ctx.step("t", () => w.ran.push(0) > 1 || failing("no")(), { attempts: 1 });
      return ctx.restart("restarted");
    });
    await w.start("first");
    await w.runs.retry("r");
    assert.equal((await w.after()).state, "done");
    for (const _ of [1, 2])
      assert.deepEqual(await w.runs.signal("r", "go", 1, { start: "again", requestId: "once" }), {
        id: "r",
        created: true,
        lastEvent: 4,
      });
    const lines = w.follow();
    await w.after();
    assert.deepEqual(
      lines.filter((line) => !line.endsWith("commit")),
      ["1 s/1/1 first", "3 s/1/3 restarted", "5 s/1/5 again", "end"],
    );
  });

  test("a value after a pause is written at once, and the next ones 25 ms later", async () => {
    await using w = await workshop();
    await w.deploy((ctx) =>
      ctx.step("s", async (step) => {
        for (const value of [1, 2, 3]) await step.emit(value).then(() => w.pause(5));
        await hanging(step);
      }),
    );
    assert.equal((await w.start()).lastEvent, 1);
    assert.equal((await w.after(24)).lastEvent, 1);
    assert.equal((await w.after(1)).lastEvent, 3);
    await w.runs.cancel("r");
  });

  test("emit waits while 64 KiB are unwritten, and an idle reader misses what is past the limit", async () => {
    await using w = await workshop(workflow("w", { eventsBytes: 120_000, maxBytes: 2_000 }));
    await w.deploy(async (ctx) => {
      await ctx.step("first", ({ emit }) => emit(""));
      await ctx.waitFor("go");
      await ctx.step("s", async ({ emit }) => {
        for (let count = 1; count <= 100; count++) {
          await emit("x".repeat(50_000));
          w.ran.push(2 + count - Number((await w.runs.get("r")).lastEvent));
        }
      });
    });
    await w.start();
    const events = w.runs.events("r");
    await events.next();
    await w.runs.signal("r", "go");
    assert.equal((await w.after()).state, "done");
    assert.equal(Math.max(...(w.ran as number[])), 1);
    const rest = [];
    for await (const { number, type, missed } of events) rest.push([number, missed ?? type]);
    assert.deepEqual(rest, [
      [2, "commit"],
      [100, 98],
      [101, "value"],
      [102, "value"],
      [103, "commit"],
    ]);
  });

  test("values that are not awaited keep their order, beyond one write and with a slow schema", async () => {
    const slow = z.string().refine(async (text) => (await w.pause(100 - Number(text)), true));
    await using w = await workshop(workflow("w", { eventsBytes: 2 ** 24 }));
    const values = Array.from({ length: 60 }, (_, at) => String(at).padEnd(50_000));
    for (const events of [undefined, slow]) {
      const as = workflow("w", { events, eventsBytes: 2 ** 24 });
      await w.deploy(
        (ctx) => ctx.step("s", ({ emit }) => values.forEach((value) => void emit(value))),
        { as },
      );
      await w.start();
      const lines = w.follow();
      await w.after("1s");
      assert.deepEqual(
        lines.map((line) => line.split(" ")[2]),
        [...values.map((value) => value.trim()), "commit", undefined],
      );
      await w.runs.remove("r");
    }
  });

  test("values that share rows are read from any number, in pages of any size, up to the limit", async () => {
    await using opened = await sampleWorld();
    const { clock, node } = opened.world;
    const runs = opened.db.workflows(workflow("w", { eventsBytes: 2_000 }));
    const sent = Array.from({ length: 300 }, (_, at) => ({
      number: at + 1,
      step: at % 50 < 47 ? "a" : "b",
      data: JSON.stringify(at % 90 === 0 ? "я".repeat(150) : at),
    }));
    const emits: Record<string, StepContext["emit"]> = {};
    runs.work((ctx) =>
      Promise.all(
        ["a", "b"].map((name) =>
          ctx.step(name, (step) => {
            emits[name] = step.emit;
            return hanging(step);
          }),
        ),
      ),
    );
    await runs.start(null, { id: "r" });
    await clock.advance(0);
    for (const { step, data } of sent) await emits[step]?.(JSON.parse(data));
    await clock.advance(100);
    const read = (after: number, count: number) =>
      node.requests.watches.output({ workflow: "w", id: "r", after, count });
    const { missed } = await read(0, 1);
    assert.ok(missed > 100 && missed < 190, `${missed} were dropped`);
    for (let after = 0; after <= sent.length; after++) {
      const count = 1 + (after % 41);
      const { events } = await read(after, count);
      assert.deepEqual(
        events.map(({ number, step, data }) => ({ number, step, data })),
        sent.slice(Math.max(after, missed)).slice(0, count),
      );
    }
    await runs.cancel("r");
  });

  test("many events start one round of checkpoints, although the log is short", async () => {
    await using opened = await sampleWorld();
    const { world, db } = opened;
    await withLimits({ checkpointEventBytes: world.node.wal.segmentBytes / 100 }, async () => {
      db.workflows("w").work((ctx) =>
        ctx.step("s", async ({ emit }) => {
          for (let at = 0; at < 60; at++) await emit(at);
        }),
      );
      const rounds = [];
      for (let run = 0; run < 3; run++) {
        await db.workflows("w").start();
        await world.clock.advance("5s");
        rounds.push(world.node.checkpoints.completed);
      }
      assert.deepEqual(rounds, [0, 1, 1]);
    });
  });

  test("an invalid value is rejected and reported, and the run goes on", async () => {
    await using w = await workshop(workflow("w", { events: z.string().or(z.array(z.any())) }));
    const deep: unknown = JSON.parse("[".repeat(257) + "]".repeat(257));
    await w.deploy((ctx) =>
      ctx.step("s", async ({ emit }) => {
        for (const value of [7, undefined, "x".repeat(1e6), deep]) void emit(value);
        await assert.rejects(emit(7), { code: "BADVALUE" });
      }),
    );
    const { state, lastEvent } = await w.start();
    assert.deepEqual([state, lastEvent], ["done", undefined]);
    assert.match(
      w.errors.join("|"),
      /schema of an event.*step "s" emits is undefined.*is 1000002 bytes.*nests deeper/,
    );
  });

  test("events count towards keepBytes, and a number beyond the end gives missed", async () => {
    await using w = await workshop(workflow("w", { keepBytes: 15_000 }));
    await w.deploy((ctx) => ctx.step("s", ({ emit }) => emit(" ".repeat(10_000))));
    await w.start();
    const beyond = w.follow(3);
    await w.after();
    await w.runs.start(0, { id: "{r}2" });
    await w.after("6s");
    const dropped = w.follow();
    await w.after();
    assert.deepEqual(
      beyond.map((line) => line.trim()),
      ["0 missed 1", "1 s/1/1", "2 s/1/1 commit", "end"],
    );
    assert.deepEqual(dropped, ["2 missed 2", "end"]);
  });

  test("a run's end keeps its own events, however small keepBytes is", async () => {
    await using w = await workshop(workflow("w", { keepBytes: 0 }));
    await w.deploy((ctx) =>
      ctx.step("s", async ({ emit }) => {
        for (const value of ["a", "b"]) await w.pause(100).then(() => emit(value));
      }),
    );
    await w.start();
    const lines = w.follow();
    await w.after(200);
    assert.deepEqual(lines, ["1 s/1/1 a", "2 s/1/1 b", "3 s/1/1 commit", "end"]);
    assert.equal((await w.after("1h")).steps, undefined);
    const reload = w.follow();
    await w.after();
    assert.deepEqual(reload, lines);
  });

  test("readers that connect together pass their read barriers at different times", async (t) => {
    await using opened = await sampleWorld();
    const { clock } = opened.world;
    const runs = opened.db.workflows("w");
    for (const id of ["a", "b", "c"]) await runs.start(null, { id });
    for (const id of ["a", "b", "c"]) void runs.events(id).next();
    await clock.advance(0);
    // In a cluster, each query passes a barrier.
    const { mock } = t.mock.method(PartitionRoute.prototype, "query");
    const counts = new Set<number>();
    for (let ms = 0; ms < 10_000; ms += 100) {
      await clock.advance(100);
      counts.add(mock.callCount());
    }
    assert.deepEqual([...counts], [0, 1, 2, 3]);
  });

  test("reading ends quietly by its signal or a close, and with NORUN after a removal", async () => {
    await using w = await workshop();
    await w.start();
    await w.runs.start(0, { id: "other" });
    const stop = new AbortController();
    const [stopped, closed] = [{ signal: stop.signal }, {}].map((options) =>
      w.runs.events("other", options).next(),
    );
    const lines = w.follow();
    await w.after("1d");
    await w.runs.remove("r");
    stop.abort();
    assert.equal((await stopped)?.done, true);
    await assert.rejects(w.runs.events("other", { after: -1 }).next(), /after is -1/);
    await w.db.close();
    assert.equal((await closed)?.done, true);
    assert.match(lines.join(), /there is no run "r"/);
  });
});
