/** Schedules that do not fire while their last task or session is unfinished. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { type RequestsWorld, worldWithQueue } from "./requests/requests-world.ts";

const queue = "q";
const other = "{q}.other";
const named = { schedule: "s", queue };
const skipping = { everyMs: 1_000, overlap: "skip" } as const;
const coalescing = { ...named, everyMs: 1_000, overlap: "coalesce", immediately: true } as const;

suite("schedules that skip overlaps", () => {
  let world: RequestsWorld;
  beforeEach(async () => {
    world = await worldWithQueue();
  });
  afterEach(() => world.stop());

  /** The schedule after three more due times. */
  const later = async (name: { schedule: string } = named) => {
    await world.clock.advance(3_000);
    return world.call("schedule.get", name);
  };
  const pop = async () => {
    const { task, lease } = must((await world.call("queue.pop", { queue })).tasks[0]);
    return { queue, leases: [{ task, lease }] };
  };
  const kill = async () => world.call("queue.nack", { ...(await pop()), dead: true });

  test("a task prevents firings until it ends, and each skip is counted", async () => {
    await world.call("schedule.create", { ...named, ...skipping });
    const task = Number((await later()).unfinished);
    for (const act of [
      async () => world.call("queue.nack", { ...(await pop()), delayMs: 60_000 }),
      () => world.call("queue.move", { queue, task, delayMs: 0 }),
      () => kill().then(() => world.call("queue.revive", { queue })),
      () => world.die().then(() => world.start()),
      () => world.call("schedule.create", { ...named, ...skipping }),
      pop,
    ]) {
      await act();
      assert.equal((await later()).firings, 1, String(act));
    }
    const { skipped, lastSkippedAtMs } = await later();
    assert.deepEqual([skipped, lastSkippedAtMs], [23, world.clock.wallMs()]);
  });

  test("each way in which a task ends allows one more firing", async () => {
    await world.call("schedule.create", { ...named, ...skipping });
    for (const end of [
      async () => world.call("queue.ack", await pop()),
      kill,
      () => world.call("queue.alter", { queue, deadLetter: other }).then(kill),
      (task: number) => world.call("queue.cancel", { queue, task }),
      (task: number) => world.call("queue.move", { queue, task, to: other }),
      () => world.call("queue.purge", { queue }),
      () => world.call("queue.delete", { queue }).then(() => world.call("queue.create", { queue })),
    ]) {
      const { unfinished, firings } = await later();
      await end(Number(unfinished));
      assert.equal((await later()).firings, firings + 1, String(end));
    }
  });

  test("the option holds for the firing before it was added, and ends when it is left out", async () => {
    await world.call("schedule.create", { ...named, everyMs: 1_000 });
    assert.equal((await later()).firings, 3);
    await world.call("schedule.create", { ...named, cron: "* * * * * *", overlap: "skip" });
    assert.equal((await later()).firings, 3);
    await world.call("schedule.create", { ...named, everyMs: 1_000 });
    assert.equal((await later()).firings, 6);
  });

  test("a session prevents firings until it is deleted or dead", async () => {
    const name = { schedule: "s", kind: "job" };
    await world.call("schedule.create", { ...name, ...skipping });
    for (const next of ["delete", "dead"] as const) {
      const { unfinished, firings } = await later(name);
      const { sessions } = await world.call("session.take", { kinds: ["job"] });
      const { session, epoch } = must(sessions[0]);
      assert.deepEqual([session, (await later(name)).firings], [unfinished, firings]);
      await world.call("session.turn", { session, epoch, next });
      assert.equal((await later(name)).firings, firings + 1);
    }
  });

  const waitingNames = async () =>
    (await world.call("queue.peek", { queue })).tasks.map(({ name }) => name).join();

  test("coalesce skips only until the last task has begun", async () => {
    await world.call("queue.alter", { queue, maxLosses: 1 });
    await world.call("schedule.create", coalescing);
    await assert.rejects(world.call("schedule.run", named), /has not begun/);
    for (const [act, firings] of [
      [async () => world.call("queue.nack", { ...(await pop()), uncounted: true }), 1],
      [pop, 2],
      [async () => world.call("queue.nack", { ...(await pop()), delayMs: 60_000 }), 3],
      [async () => world.call("queue.nack", await pop()), 4],
      [() => world.call("queue.pop", { queue, count: 2, leaseMs: 100 }), 5],
    ] as const) {
      await act();
      assert.equal((await later()).firings, firings, String(act));
    }
  });

  const recreate = async (change: object) => {
    await world.call("schedule.create", { ...coalescing, name: "a", ...change });
    const { initialTask, firings } = await world.call("schedule.get", named);
    return [initialTask, firings, await waitingNames()];
  };

  test("with coalesce, a create keeps, replaces or cancels the task that has not begun", async () => {
    assert.deepEqual(await recreate({}), await recreate({}));
    assert.deepEqual((await recreate({ name: "b" })).slice(1), [1, "b"]);
    assert.deepEqual((await recreate({ everyMs: 2_000 })).slice(1), [1, "a"]);
    assert.deepEqual(await recreate({ immediately: false }), [undefined, 0, ""]);
  });

  test("immediately fires only when the timing starts, unless paused or overlapping", async () => {
    const create = (name: string, change?: object) =>
      world.call("schedule.create", { ...coalescing, overlap: "allow", name, ...change });
    await Promise.all([create("new"), create("again")]);
    await create("restarted", { restart: true });
    await create("changed", { everyMs: 2_000 });
    await create("overlapping", { overlap: "skip" });
    await world.call("schedule.pause", named);
    await create("paused", { restart: true });
    assert.equal(await waitingNames(), "new,restarted,changed");
  });

  test("Q50: a schedule's maxLosses overrides that of the queue", async () => {
    await world.call("queue.alter", { queue, maxLosses: 0 });
    await world.call("schedule.create", { ...coalescing, everyMs: 60_000, maxLosses: 2 });
    for (const dead of [0, 0, 1]) {
      await world.call("queue.pop", { queue, leaseMs: 100 });
      await later();
      assert.equal((await world.call("queue.count", { queue })).dead, dead);
    }
  });

  test("an immediate firing waits for capacity in a full queue", async () => {
    await world.call("queue.alter", { queue, maxSize: 1 });
    await world.call("queue.push", { queue, payload: Buffer.from("x") });
    await world.call("schedule.create", { ...coalescing, everyMs: 60_000 });
    assert.equal((await later()).error, "QUEUEFULL");
    await world.call("queue.ack", await pop());
    assert.equal((await later()).firings, 1);
  });

  test("contradictory options are refused by name, and nothing is stored", async () => {
    for (const [options, message] of [
      [{ ...skipping, catchUp: "all" }, /overlap "skip" .* catchUp "all"/],
      [{ atMs: Date.UTC(2999, 0), overlap: "skip" }, /only to cron and every/],
      [{ ...skipping, cron: "@daily" }, /one of cron, every and at/],
      [{ ...skipping, timeZone: "UTC" }, /timeZone applies only to cron/],
      [{ ...skipping, backoffMs: 2, backoffMaxMs: 1 }, /above its max/],
      [{ ...skipping, fixedTimes: true }, /fixedTimes applies only to cron/],
      [{ atMs: Date.UTC(2999, 0), immediately: true }, /immediately applies only/],
      [{ atMs: Date.UTC(2999, 0), restart: true }, /restart applies only/],
      [{ everyMs: 90 }, /every/],
    ] as const)
      await assert.rejects(world.call("schedule.create", { ...named, ...options }), { message });
    const ofKind = { schedule: "s", kind: "job", ...skipping, name: "n" };
    await assert.rejects(world.call("schedule.create", ofKind), /name applies only to/);
    await assert.rejects(
      world.call("schedule.create", { ...ofKind, overlap: "coalesce" }),
      /"coalesce" applies only to/,
    );
    assert.deepEqual(await world.call("schedule.list", {}), { schedules: [] });
  });
});
