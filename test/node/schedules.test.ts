/** Schedules on a virtual clock: firing times across sleeps, crashes and rejected pushes. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { operationCodes } from "../../src/machines/operation.ts";
import { detached } from "../../src/machines/owner.ts";
import { nextStep } from "../../src/machines/schedules/due-times.ts";
import { scheduleSlot, stepOperation } from "../../src/machines/schedules/schedule-operation.ts";
import { encodeSchedule, keyOf } from "../../src/machines/schedules/schedule-row.ts";
import { partitionOfSlot } from "../../src/slots/slots.ts";
import type { RequestOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { localBacklog } from "../../src/server/status/backlog.ts";
import { textOf } from "../support/checks.ts";
import { type RequestsWorld, worldWithQueue } from "./requests/requests-world.ts";

const minute = 60_000;
const hour = 60 * minute;
const named = { schedule: "s", queue: "q" };
const stamped = { payload: Buffer.from("DUE"), placeholder: "DUE" };

suite("schedules", () => {
  let world: RequestsWorld;
  beforeEach(async () => {
    world = await worldWithQueue();
  });
  afterEach(() => world.stop());

  const call = <V extends Verb>(verb: V, request: RequestOf<V>) =>
    world.call(verb, request, detached);
  const create = (settings: object) =>
    call("schedule.create", { ...named, ...stamped, ...settings });
  /** Lists the due times in the queue as HH:MM. With `from` = 5, they include their dates. */
  const fired = async (from = 11): Promise<string> => {
    const { tasks } = await call("queue.peek", { queue: "q", count: 1_000 });
    return tasks.map(({ payload }) => textOf(must(payload)).slice(from, 16)).join(" ");
  };
  const sleep = async (ms: number): Promise<void> => {
    await world.clock.advance(0);
    world.clock.shiftWall(ms - 2_000);
    await world.clock.advance(2_000);
  };

  test("an aligned interval fires at its multiples, also if it is deleted and created", async () => {
    const timing = { everyMs: 45 * minute, aligned: true };
    await create({ everyMs: timing.everyMs });
    for (let deploy = 0; deploy < 5; deploy++) {
      await sleep(20 * minute);
      if (deploy > 0) await call("schedule.delete", named);
      await create(timing);
    }
    assert.equal(await fired(), "00:45 01:30");
    assert.equal((await call("schedule.get", named)).aligned, true);
    for (const wrong of [{ cron: "@daily" }, { ...timing, immediately: true }])
      await assert.rejects(create({ ...wrong, aligned: true }), /aligned applies only to every/);
  });

  test("aligning an interval changes its timing", async () => {
    await sleep(10 * minute);
    for (const aligned of [false, true]) await create({ everyMs: hour, aligned });
    await sleep(hour);
    assert.equal(await fired(), "01:00");
  });

  test("a schedule fires at the exact millisecond of each due time, not before", async () => {
    await create({ cron: "* * * * *" });
    assert.equal((await call("schedule.get", named)).nextAtMs, world.clock.wallMs() + minute);
    await world.clock.advance(minute - 1);
    assert.equal(await fired(), "");
    await world.clock.advance(1);
    assert.equal(await fired(), "00:01");
    await world.clock.advance(minute);
    assert.equal(await fired(), "00:01 00:02");
  });

  for (const [catchUp, missed] of [
    ["none", ""],
    ["one", "03:00 "],
    ["all", "01:00 02:00 03:00 "],
  ])
    for (const outage of ["sleep", "crash"])
      for (const timing of [{ cron: "@hourly" }, { everyMs: hour }])
        test(`catch-up "${catchUp}" fires the right missed times of ${Object.keys(timing).join()} after a ${outage}`, async () => {
          await create({ ...timing, catchUp });
          if (outage === "sleep") await sleep(3.5 * hour);
          else {
            await world.die();
            world.clock.shiftWall(3.5 * hour);
            await world.start();
            assert.deepEqual(await create({ ...timing, catchUp }), { created: false });
          }
          await sleep(0.5 * hour + 5_000);
          assert.equal(await fired(), `${missed}04:00`);
        });

  test("an interval counts from its creation, a change or a resume, but not from a repeated create", async () => {
    await sleep(7 * minute);
    for (let start = 0; start < 5; start++) {
      await create({ everyMs: hour });
      await sleep(0.5 * hour);
    }
    await create({ everyMs: 2 * hour });
    await sleep(3 * hour);
    await call("schedule.pause", named);
    await call("schedule.resume", named);
    await sleep(2 * hour);
    await create({ cron: "@hourly" });
    await sleep(hour);
    assert.equal(await fired(), "01:07 02:07 04:37 07:37 08:00");
  });

  test("catch-up fires the latest missed due time even if it is the current millisecond", async () => {
    await create({ cron: "@hourly" });
    await world.stop();
    world.clock.shiftWall(3 * hour);
    await world.start();
    await world.clock.advance(0);
    assert.equal(await fired(), "03:00");
  });

  for (const [change, day, times] of [
    ["skips", "2026-03-28", "03-28T01:30 03-29T01:00 03-30T00:30"],
    ["repeats", "2026-10-24", "10-24T00:30 10-25T00:30 10-26T01:30"],
  ] as const)
    for (const catchUp of ["one", "all"])
      test(`a local time that daylight saving ${change} fires once (catch-up "${catchUp}")`, async () => {
        await sleep(Date.parse(day) - world.clock.wallMs());
        await create({ cron: "30 2 * * *", timeZone: "Europe/Berlin", catchUp });
        for (const hours of [12, 13.25, 0.5, 36]) await sleep(hours * hour);
        assert.equal(await fired(5), times);
      });

  for (const [day, cron, times] of [
    ["2030-03-31", "0 */2 * * *", "01:00 02:00"],
    ["2030-03-31", "30 1-3 * * *", "00:30 01:30"],
    ["2030-10-27", "30 2,3 * * *", "00:30 02:30"],
    ["2030-10-27", "30 0-23 * * *", "00:30 01:30 02:30"],
  ] as const)
    test(`with fixedTimes, "${cron}" in Berlin fires at ${times} UTC on ${day}`, async () => {
      await sleep(Date.parse(day) - world.clock.wallMs());
      await create({ cron, timeZone: "Europe/Berlin", fixedTimes: true, catchUp: "all" });
      await sleep(3 * hour);
      assert.equal(await fired(), times);
    });

  for (const [day, cron, times] of [
    ["2030-03-31", "30 2,14 * * *", "01:30"],
    ["2030-10-27", "30 2,14 * * *", "00:30"],
    ["2030-10-27", "0,30 * * * *", "00:30 01:00 01:30 02:00 02:30 03:00"],
    ["2030-10-27", "*/30 2 * * *", "00:30 01:00 01:30"],
  ] as const)
    test(`by default, "${cron}" in Berlin fires at ${times} UTC on ${day}`, async () => {
      await sleep(Date.parse(day) - world.clock.wallMs());
      await create({ cron, timeZone: "Europe/Berlin", catchUp: "all" });
      await sleep(3 * hour);
      assert.equal(await fired(), times);
    });

  for (const hasFired of [true, false])
    test(`the log names a schedule that ${hasFired ? "fired" : "was created"} while the clock was ahead`, async (t) => {
      await sleep(100 * hour);
      await create({ cron: "@hourly" });
      await sleep(hasFired ? hour : minute);
      const { mock } = t.mock.method(silentLogger, "warn");
      await sleep(-100 * hour);
      await sleep(minute);
      assert.equal(mock.callCount(), 1);
      assert.match(
        String(mock.calls[0]?.arguments[1]),
        /schedule "s".* delete it, and create it again/,
      );
      await call("schedule.delete", named);
      await create({ cron: "@hourly" });
      await sleep(hour);
      assert.equal((await call("schedule.get", named)).firings, 1);
    });

  test("an immediate firing does not postpone the next while log time is a day ahead", async () => {
    await sleep(24 * hour);
    await sleep(-24 * hour);
    await create({ cron: "@hourly", immediately: true });
    await sleep(1.5 * hour);
    assert.equal((await call("schedule.get", named)).firings, 2);
  });

  test("setting the clock back repeats no due time, even after pause and resume", async () => {
    await create({ cron: "@hourly" });
    await sleep(1.5 * hour);
    await sleep(-hour);
    await call("schedule.pause", named);
    await call("schedule.resume", named);
    await sleep(hour);
    assert.equal(await fired(), "01:00");
    await sleep(hour);
    assert.equal(await fired(), "01:00 02:00");
  });

  test("a schedule follows the wall clock while log time is a day ahead", async () => {
    await sleep(24 * hour);
    await sleep(-24 * hour);
    await create({ cron: "@hourly" });
    await sleep(0.5 * hour);
    assert.equal(await fired(), "");
    await sleep(hour);
    assert.equal(await fired(5), "01-01T01:00");
  });

  test("a one-time schedule fires once, however often it is created or resumed", async () => {
    const atMs = world.clock.wallMs() + hour;
    for (let round = 0; round < 2; round++) {
      await create({ atMs });
      await call("schedule.pause", named);
      await call("schedule.resume", named);
      await sleep(2 * hour);
    }
    assert.equal(await fired(), "01:00");
    assert.equal((await call("schedule.get", named)).state, "done");
  });

  test("a paused schedule skips due times even with a new pattern, and a deleted one never fires", async () => {
    await create({ cron: "@daily" });
    await call("schedule.pause", named);
    await create({ cron: "@hourly", catchUp: "all" });
    await sleep(2.5 * hour);
    await call("schedule.run", named);
    await call("schedule.resume", named);
    await sleep(hour);
    await call("schedule.delete", named);
    await sleep(hour);
    assert.equal(await fired(), "02:30 03:00");
  });

  test("a schedule whose push is rejected reports the error and retries", async () => {
    await call("queue.alter", { queue: "q", maxSize: 0 });
    await create({ cron: "@hourly", catchUp: "all" });
    await sleep(2.5 * hour);
    assert.equal((await call("schedule.get", named)).error, "QUEUEFULL");
    const failing = [{ ...named, kind: null, error: "QUEUEFULL" }];
    assert.deepEqual(localBacklog(world.node).failingSchedules, failing);
    await world.stop();
    await world.start();
    assert.deepEqual(localBacklog(world.node).failingSchedules, failing);
    await call("queue.alter", { queue: "q", maxSize: null });
    await world.clock.advance(minute);
    assert.equal(await fired(), "01:00 02:00");
    assert.equal((await call("schedule.get", named)).error, null);
    assert.deepEqual(localBacklog(world.node).failingSchedules, []);
  });

  test("P10: a stored schedule keeps firing although validation would reject its timing", async () => {
    const timing = { cron: "0 12 * * ? *", timeZone: "BST" };
    await assert.rejects(create(timing), { code: "BADVALUE" });
    const name = { ...named, kind: null };
    const rest = { atMs: null, catchUp: "all", priority: "0" } as const;
    const body = encodeSchedule({ ...name, ...timing, ...rest, ...stamped });
    const slot = scheduleSlot(name);
    const code = operationCodes.scheduleCreate;
    world.node
      .routeOf(slot)
      .submit({ code, slot, encode: (writer) => writer.bytesOf(body) }, { settle: () => {} }, 0);
    await sleep(2 * hour);
    assert.equal(await fired(), "00:12 01:12");
  });

  test("tasks get the schedule's group until the schedule is replaced by one without a group", async () => {
    await create({ cron: "@hourly", catchUp: "all", group: "g" });
    assert.equal((await call("schedule.get", named)).group, "g");
    await sleep(2.5 * hour);
    await create({ cron: "@hourly" });
    assert.equal((await call("schedule.get", named)).group, undefined);
    await sleep(hour);
    const { tasks } = await call("queue.pop", { queue: "q", count: 10 });
    assert.deepEqual(
      tasks.map(({ group, payload }) => [group, textOf(payload).slice(11, 16)]),
      [
        ["g", "01:00"],
        [undefined, "03:00"],
      ],
    );
    for (const wrong of [
      { group: "" },
      { group: "g".repeat(256) },
      { group: "g", queue: undefined, kind: "job" },
    ])
      await assert.rejects(create({ cron: "@hourly", ...wrong }), {
        code: "BADVALUE",
        message: /^group /,
      });
  });

  test("a leader that does not know the time zone defers the due time", async () => {
    await create({ cron: "@hourly" });
    await world.clock.advance(0);
    for (const partition of world.node.partitions) {
      const row = partition.stack.schedules.table.get(keyOf({ ...named, kind: null }));
      if (row === undefined) continue;
      const step = nextStep({ ...row, timeZone: "Mars/Olympus" }, row.nextAtMs);
      partition.submit({ ...stepOperation(row, step), slot: 0 }, { settle: () => {} }, 0);
    }
    await world.clock.advance(0);
    assert.equal((await call("schedule.get", named)).error, "BADVALUE");
    await sleep(1.5 * hour);
    assert.equal(await fired(), "01:00");
  });

  /** Computes the step for the next due time, and returns a function that submits it. */
  const preparedStep = (): (() => void) => {
    const partition = world.node.routeOf(scheduleSlot({ ...named, kind: null })).mustBeLocal();
    const row = must(partition.stack.schedules.table.get(keyOf({ ...named, kind: null })));
    const operation = { ...stepOperation(row, nextStep(row, row.nextAtMs)), slot: 0 };
    return () => partition.submit(operation, { settle: () => {} }, 0);
  };

  for (const [since, change, times] of [
    ["has fired", async () => {}, "01:00"],
    ["was paused", () => call("schedule.pause", named), ""],
    ["got another pattern", () => create({ cron: "@daily" }), ""],
    ["was deleted", () => call("schedule.delete", named), ""],
  ] as const)
    test(`another leader's late step does nothing if the schedule ${since} in the meantime`, async () => {
      await create({ cron: "@hourly" });
      await world.clock.advance(0);
      const submit = preparedStep();
      await change();
      await sleep(1.5 * hour);
      submit();
      await world.clock.advance(0);
      assert.equal(await fired(), times);
    });

  test("a schedule step does nothing before log time reaches its due time", async () => {
    await create({ cron: "@hourly" });
    await world.clock.advance(0);
    preparedStep()();
    await world.clock.advance(0);
    assert.equal(await fired(), "");
  });

  for (const part of ["time zone", "pattern", "moment"] as const)
    test(`recreating a schedule with a different ${part} recomputes its next due time`, async () => {
      const nowMs = world.clock.wallMs();
      const [before, after] = {
        "time zone": [{ cron: "0 12 * * *" }, { cron: "0 12 * * *", timeZone: "Asia/Tokyo" }],
        pattern: [{ cron: "0 12 * * *" }, { cron: "0 3 * * *" }],
        moment: [{ atMs: nowMs + 12 * hour }, { atMs: nowMs + 3 * hour }],
      }[part];
      for (const [settings, hours] of [
        [before, 12],
        [after, 3],
      ] as const) {
        await create({ ...settings });
        await world.clock.advance(0);
        assert.equal((await call("schedule.get", named)).nextAtMs, nowMs + hours * hour);
      }
    });

  test("P3: a repeated schedule.run with the same request id fires once", async () => {
    await create({ cron: "@daily" });
    const { requests } = world.node;
    const run = () => requests.call("schedule.run", named, { owner: detached, requestId: "r" });
    assert.deepEqual(await run(), await run());
    assert.equal(await fired(), "00:00");
  });

  test("each due time starts one workflow run, even after a crash", async () => {
    const target = { schedule: "s", workflow: "w" };
    const timing = { cron: "@hourly", catchUp: "all", placeholder: "DUE" } as const;
    await call("workflow.define", { workflow: "w" });
    await call("schedule.create", { ...target, ...timing, payload: Buffer.from('"DUE"') });
    await sleep(1.5 * hour);
    await world.die();
    world.clock.shiftWall(hour);
    await world.start();
    await sleep(hour);
    const started: string[] = [];
    for (const { id } of (await call("workflow.list", { workflow: "w" })).runs)
      started.push(must((await call("workflow.get", { workflow: "w", id })).input).slice(12, 17));
    assert.deepEqual(started, ["01:00", "02:00", "03:00"]);
  });

  test("rejects a scheduled workflow input that is not JSON, before or after the time is inserted", async () => {
    const request = { schedule: "s", workflow: "w", cron: "@daily" };
    const refused = (text: string, message: RegExp) =>
      assert.rejects(
        call("schedule.create", {
          ...request,
          payload: Buffer.from(text, "latin1"),
          placeholder: "1",
        }),
        { code: "BADJSON", message },
      );
    await refused("day 1", /^payload \(the workflow's input\) is not JSON/);
    await refused('"1\xff"', /^payload is not UTF-8/);
    await refused("[1]", /^payload with its placeholder replaced by a time is not JSON/);
  });

  test("a stored input that is not JSON makes its schedule fail with BADJSON", async () => {
    await call("workflow.define", { workflow: "w" });
    await call("schedule.create", { schedule: "s", workflow: "w", cron: "@hourly" });
    const name = { schedule: "s", queue: null, kind: null, workflow: "w" };
    const { table } = must(
      world.node.partitions[partitionOfSlot(scheduleSlot(name), world.node.partitions.length)],
    ).stack.schedules;
    table.put({ ...must(table.get(keyOf(name))), payload: Buffer.from("{") });
    await sleep(hour);
    assert.deepEqual(localBacklog(world.node).failingSchedules, [{ ...name, error: "BADJSON" }]);
  });

  test("300 schedules with the same due time all fire, and pagination lists each once", async () => {
    const names = Array.from({ length: 150 }, (_, i) => `s${i}`).sort();
    for (const target of [{ queue: "q" }, { kind: "job" }])
      await Promise.all(
        names.map((schedule) => call("schedule.create", { schedule, ...target, cron: "@hourly" })),
      );
    await sleep(hour);
    assert.equal((await call("queue.count", { queue: "q" })).waiting, 150);
    assert.equal((await call("session.list", { count: 1_000 })).sessions.length, 150);
    const listed: string[] = [];
    for (let page = 0; page < 10; page++) {
      const { schedules } = await call("schedule.list", { after: listed.at(-1) ?? "", count: 41 });
      listed.push(...schedules.map(({ schedule }) => schedule));
    }
    assert.deepEqual(
      listed,
      names.flatMap((name) => [name, name]),
    );
  });
});
