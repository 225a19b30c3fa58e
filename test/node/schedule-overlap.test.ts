/** Schedules that do not fire while their last task or session is unfinished. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { type RequestsWorld, worldWithQueue } from "./requests/requests-world.ts";

const queue = "q";
const other = "{q}.other";
const named = { schedule: "s", queue };
const skipping = { everyMs: 1_000, overlap: "skip" } as const;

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

  test("contradictory options are refused by name, and nothing is stored", async () => {
    for (const [options, message] of [
      [{ ...skipping, catchUp: "all" }, /overlap "skip" .* catchUp "all"/],
      [{ atMs: Date.UTC(2999, 0), overlap: "skip" }, /only to cron and every/],
      [{ ...skipping, cron: "@daily" }, /one of cron, every and at/],
      [{ ...skipping, timeZone: "UTC" }, /timeZone applies only to cron/],
      [{ ...skipping, backoffMs: 2, backoffMaxMs: 1 }, /above its max/],
      [{ everyMs: 90 }, /every/],
    ] as const)
      await assert.rejects(world.call("schedule.create", { ...named, ...options }), { message });
    const ofKind = { schedule: "s", kind: "job", ...skipping, name: "n" };
    await assert.rejects(world.call("schedule.create", ofKind), /name applies only to/);
    assert.deepEqual(await world.call("schedule.list", {}), { schedules: [] });
  });
});
