/** A database on a virtual clock skips idle time, yet runs everything at its exact due time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Timer } from "../../src/base/time/clock.ts";
import { unitsMs } from "../../src/base/time/duration.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { queue, session } from "../../src/client/definitions.ts";
import type { EmbeddedTruba } from "../../src/embedded/embedded-truba.ts";
import { open } from "../../src/embedded/open.ts";
import { requestIdRetentionMs } from "../../src/partition/request-id-expiry.ts";

const { d: dayMs, h: hourMs } = unitsMs;
const trial = session("trial");
const kept = queue("kept", { keep: "1h" });

/** Counts the timers that run, and fails beyond `maxTimers` instead of running for minutes. */
class CountingClock extends VirtualClock {
  maxTimers = 2_000;
  #timers = 0;

  override after(delayMs: number, task: () => void): Timer {
    return super.after(delayMs, this.#counted(task));
  }

  override afterOrLater(delayMs: number, task: () => void, latestMs: number): Timer {
    return super.afterOrLater(delayMs, this.#counted(task), latestMs);
  }

  #counted(task: () => void): () => void {
    return () => {
      assert.ok(++this.#timers <= this.maxTimers, `more than ${this.maxTimers} timers ran`);
      task();
    };
  }
}

async function opened(): Promise<{ clock: CountingClock; db: EmbeddedTruba } & AsyncDisposable> {
  const clock = new CountingClock();
  const db = await open({ memory: true, clock, sessions: [trial] });
  return { clock, db, [Symbol.asyncDispose]: () => db.close() };
}

/** Starts a worker, and returns the monotonic times at which it gets tasks. */
function workedAt({ clock, db }: { clock: VirtualClock; db: EmbeddedTruba }): number[] {
  const times: number[] = [];
  db.queue("default").work(() => void times.push(clock.monotonicMs()));
  return times;
}

const idleUses: Readonly<Record<string, (db: EmbeddedTruba) => unknown>> = {
  "an empty database": () => {},
  "a worker": (db) => db.queue("default").work(() => {}),
  "a session handler": (db) => db.sessions(trial).handle(() => ({ delete: true })),
  "a pending result": async (db) => {
    await db.queue(kept).create();
    const { task } = await db.queue(kept).push("x");
    db.queue(kept)
      .result(task)
      .catch(() => {});
  },
  "a sleeping run, and its pending result": async (db) => {
    const runs = db.workflows("trial");
    runs.work((ctx) => ctx.sleep("31d"));
    runs.result((await runs.start()).id).catch(() => {});
  },
  "a stored session": async (db) => (await db.sessions(trial).new("x")).store("30d"),
  "a delayed task": (db) => db.queue("default").push("x", { delay: "29d" }),
  "an expiring record": (db) => db.records().set("key", "x", { expiry: "29d" }),
  "a document": (db) => db.document("default").put({ a: 1 }),
};

suite("idle time on a virtual clock", () => {
  for (const [name, use] of Object.entries(idleUses))
    test(`30 idle days with ${name} fire fewer than 50 timers`, async () => {
      await using world = await opened();
      await use(world.db);
      world.clock.maxTimers = 49;
      await world.clock.advance(30 * dayMs);
    });

  test("a daily schedule fires on time on each of 30 days", async () => {
    await using world = await opened();
    const times = workedAt(world);
    await world.db.queue("default").schedules.create("daily", "x", { cron: "0 9 * * *" });
    await world.clock.advance(30 * dayMs);
    const expected = Array.from({ length: 30 }, (_, day) => day * dayMs + 9 * hourMs);
    assert.deepEqual(times, expected);
  });

  test("delays, stored sessions, expiries and results take effect on time and in order", async () => {
    await using world = await opened();
    const { clock, db } = world;
    const seen: [string, number][] = [];
    const note = (what: string): void => void seen.push([what, clock.monotonicMs()]);
    await db.queue(kept).create();
    const { task } = await db.queue(kept).push("x", { delay: 20 * dayMs + 1 });
    void db
      .queue(kept)
      .result(task)
      .then(() => note("result"));
    db.queue(kept).work(() => note("task"));
    await (await db.sessions(trial).new("x")).store(20 * dayMs - 1_000);
    db.sessions(trial).handle(() => {
      note("session");
      return { delete: true };
    });
    await db.records().set("key", "x", { expiry: "25d" });
    const look = async (): Promise<void> => note((await db.records().get("key")) ? "kept" : "gone");
    for (const atMs of [25 * dayMs - 1, 25 * dayMs + 1]) clock.after(atMs, () => void look());
    await clock.advance(30 * dayMs);
    assert.deepEqual(seen, [
      ["session", 20 * dayMs - 1_000],
      ["task", 20 * dayMs + 1],
      ["result", 20 * dayMs + 1],
      ["kept", 25 * dayMs - 1],
      ["gone", 25 * dayMs + 1],
    ]);
  });

  test("a lease that begins after idle days expires on time", async () => {
    await using world = await opened();
    await world.db.queue("default").push("x");
    await world.clock.advance(3 * dayMs);
    await world.db.queue("default").pop({ lease: "20s" });
    const times = workedAt(world);
    await world.clock.advance(27 * dayMs);
    assert.deepEqual(times, [3 * dayMs + 20_000]);
  });

  test("a request id is remembered for its retention period, and then forgotten", async () => {
    await using world = await opened();
    const push = async (): Promise<number> =>
      (await world.db.queue("default").push("x", { requestId: "once" })).task;
    const first = await push();
    await world.clock.advance(requestIdRetentionMs());
    assert.equal(await push(), first);
    await world.clock.advance(10_000);
    assert.notEqual(await push(), first);
  });

  test("a wall clock jump after idle days is noticed within two seconds", async () => {
    await using world = await opened();
    const times = workedAt(world);
    await world.db.queue("default").push("x", { delay: "10d" });
    await world.db.queue("default").push("y", { at: world.clock.wallMs() + 10 * dayMs });
    await world.clock.advance(3 * dayMs);
    world.clock.shiftWall(7 * dayMs);
    await world.clock.advance(dayMs);
    assert.deepEqual(
      times.map((ms) => ms - 3 * dayMs <= 2_000),
      [true, true],
    );
  });

  test("a wall clock step below the jump threshold still moves a deadline", async () => {
    await using world = await opened();
    const times = workedAt(world);
    await world.db.queue("default").push("x", { delay: "10d" });
    world.clock.after(3 * dayMs, () => world.clock.shiftWall(400));
    await world.clock.advance(30 * dayMs);
    assert.deepEqual(times, [10 * dayMs - 400]);
  });

  test("a schedule follows a wall clock that was set back", async () => {
    await using world = await opened();
    const times = workedAt(world);
    await world.db.queue("default").schedules.create("daily", "x", { cron: "0 9 * * *" });
    world.clock.shiftWall(-hourMs);
    await world.clock.advance(2 * dayMs);
    assert.deepEqual(times, [10 * hourMs, 34 * hourMs]);
  });
});
