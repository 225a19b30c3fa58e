/** Releases with different definitions, as several clients of one node on a virtual clock. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { maxLevel, minLevel } from "../../src/base/feature-level.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import type { WithSchedules } from "../../src/client/named-settings.ts";
import { json } from "../../src/client/definitions.ts";
import { Truba } from "../../src/client/truba.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import type { RequestOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { pluck } from "../support/checks.ts";
import { type NodeSetup, openNode, stopNode } from "../support/node-builder.ts";

async function database(setup: NodeSetup = {}) {
  const clock = new VirtualClock(Date.parse("2027-01-10T12:00:00.500Z"));
  const node = await clock.until(openNode({ clock, ...setup }));
  const clients: Truba[] = [];
  const channelOf = () => new LocalChannel(node, clock, () => Promise.resolve());
  const operator = channelOf();
  return {
    clock,
    node,
    /** A new process. */
    start() {
      const db = new Truba(channelOf(), { clock, random: new SystemRandom() }, {});
      clients.push(db);
      return db;
    },
    call: <V extends Verb>(verb: V, request: RequestOf<V>) =>
      clock.until(operator.call(verb, request)),
    async [Symbol.asyncDispose]() {
      await clock.until(Promise.all(clients.map((db) => db.close())).then(() => stopNode(node)));
    },
  };
}

type Database = Awaited<ReturnType<typeof database>>;
type Release = keyof typeof releases;

const at3 = { cron: "0 3 * * *", placeholder: "$DUE", value: { due: "$DUE" } };
const schema = json<{ due: string }>();
const minutely = { ...at3, cron: "* * * * *" };
const releases = {
  old: { rate: 1_000, keep: "1d", repeats: 3, version: 1, schedules: { digest: minutely } },
  new: { rate: 2_000, keep: "30d", repeats: 5, version: 2, schedules: { daily: minutely } },
} as const;

/** Runs a release in a new process. `fired` gets the target and due time of each firing. */
async function run(here: Database, name: Release, fired: string[]) {
  const { rate, keep, repeats, version, schedules } = releases[name];
  const db = here.start();
  const mails = db.queue("mails", { schema, rate: { max: rate }, schedules });
  const carts = db.sessions("carts", { record: schema, repeats, schedules });
  await here.clock.until(Promise.all([mails.create(), carts.create()]));
  mails.work(({ value }) => void fired.push(`task ${value.due}`));
  carts.handle(({ records }) => (fired.push(`session ${records[0]?.due}`), { delete: true }));
  db.workflows("order", { input: schema, keep, version, schedules }).work((ctx, { due }) =>
    ctx.step("send", () => void fired.push(`run ${due}`)),
  );
  await here.clock.advance("7s");
  return { stop: () => here.clock.until(db.close()) };
}

async function assertHolds(here: Database, name: Release) {
  const { rate, keep, repeats, version, schedules } = releases[name];
  const [order] = (await here.call("workflow.definitions", {})).workflows;
  const listed = (await here.call("schedule.list", {})).schedules;
  assert.deepEqual(
    {
      rate: (await here.call("queue.stats", { queue: "mails" })).rate,
      keep: `${Number(order?.keepMs) / 86_400_000}d`,
      repeats: (await here.call("session.kinds", {})).kinds[0]?.maxRepeats,
      version: order?.version,
      schedules: pluck(listed, "schedule"),
    },
    { rate, keep, repeats, version, schedules: Array(3).fill(Object.keys(schedules)[0]) },
  );
}

for (const partitions of [1, 4])
  suite(`a deploy with ${partitions} partitions`, () => {
    // "+old" starts a process, and "-old" stops the oldest of that release.
    const deploys = {
      "an old process restarts in the middle": "+new -old -old +old +new -old",
      "an old process restarts after the last new one has started": "+new +new -old +old -old -old",
    };
    const rollbacks = {
      "all processes are replaced": "+old -new +old -new",
      "a new process restarts last": "+old +old -new +new -new -new",
    };
    for (const [during, deploy] of Object.entries(deploys))
      for (const [back, rollback] of Object.entries(rollbacks))
        test(`the remaining release holds if ${during}, and in a rollback ${back}`, async () => {
          await using here = await database({ partitions });
          const fired: string[] = [];
          const running: Record<Release, { stop(): Promise<void> }[]> = { old: [], new: [] };
          const play = async (steps: string, remaining: Release) => {
            for (const step of steps.split(" ")) {
              const name = step.slice(1) as Release;
              if (step[0] === "+") running[name].push(await run(here, name, fired));
              else await running[name].shift()?.stop();
              await here.clock.advance("40s");
            }
            await here.clock.advance("1m");
            await assertHolds(here, remaining);
          };
          await play("+old +old", "old");
          await play(deploy, "new");
          await play(rollback, "old");
          // A run that has started with the new version waits for a worker of that version.
          await run(here, "new", fired);
          const minutes = Math.floor(
            (here.clock.wallMs() - Date.parse("2027-01-10T12:00Z")) / 60_000,
          );
          assert.deepEqual([fired.length, new Set(fired).size], [3 * minutes, 3 * minutes]);
        });

    test("a canary holds while it runs, and the old release returns without a restart", async () => {
      await using here = await database({ partitions });
      await run(here, "old", []);
      const canary = await run(here, "new", []);
      for (let round = 0; round < 20; round++) {
        await here.clock.advance("15s");
        await assertHolds(here, "new");
      }
      await canary.stop();
      await here.clock.advance("1m");
      await assertHolds(here, "old");
    });
  });

test("processes that agree write nothing more, and a start declares only once", async () => {
  await using here = await database({ partitions: 1 });
  const [first, second] = [here.start(), here.start()];
  const number = () => here.node.routes[0]?.number ?? 0;
  const sms = (db: Truba, max: number) =>
    here.clock.until(db.queue("sms", { rate: { max } }).create());
  await sms(first, 10);
  await sms(second, 20);
  await sms(first, 10);
  assert.equal((await here.call("queue.stats", { queue: "sms" })).rate, 20);
  await here.clock.until(first.close());
  await here.clock.advance("2m");
  const before = number();
  await here.clock.advance("1h");
  assert.equal(number(), before);
  const starts = Array.from({ length: 10 }, () => second.workflows("w", { keep: "9d" }).start());
  await here.clock.until(Promise.all(starts));
  assert.equal(number(), before + 11);
});

test("an operator's changes survive restarts, and are marked, until the code changes or resets them", async () => {
  await using here = await database();
  const target = { queue: "sms" };
  const deploy = async (max: number, cron: string, options?: { alter: true }) => {
    const db = here.start();
    const defined = {
      lease: "1m",
      rate: { max },
      schedules: { tidy: { cron }, paused: at3 },
    } as const;
    await here.clock.until(
      db
        .queue("sms", defined)
        .create(options)
        .then(() => db.close()),
    );
    const { rate, ratePeriodMs, maxSize } = await here.call("queue.stats", target);
    const { schedules } = await here.call("schedule.list", target);
    return [rate, ratePeriodMs, maxSize, schedules[0]?.state, schedules[1]?.cron];
  };
  const intervene = async () => {
    await here.call("queue.alter", { ...target, rate: 1, ratePeriodMs: 60_000, maxSize: 7 });
    await here.call("schedule.create", { ...target, schedule: "tidy", cron: "0 5 * * *" });
    await here.call("schedule.pause", { ...target, schedule: "paused" });
  };
  const differences = () => here.call("definition.differences", target);
  await deploy(10, "0 3 * * *");
  await here.clock.advance("2d");
  assert.deepEqual(await differences(), { settings: [], schedules: [] });
  await intervene();
  assert.deepEqual(await deploy(10, "0 3 * * *"), [1, 60_000, 7, "paused", "0 5 * * *"]);
  assert.deepEqual(await differences(), {
    settings: [
      { setting: "rate", declared: "10", actual: "1" },
      { setting: "ratePeriodMs", declared: "1000", actual: "60000" },
    ],
    schedules: ["tidy"],
  });
  assert.deepEqual(await deploy(20, "0 4 * * *"), [20, 1_000, 7, "paused", "0 4 * * *"]);
  await intervene();
  const reset = await deploy(20, "0 4 * * *", { alter: true });
  assert.deepEqual(reset, [20, 1_000, null, "paused", "0 4 * * *"]);
  assert.deepEqual(await differences(), { settings: [], schedules: [] });
});

test("a schedule that returns within a day continues, and after a day is new", async () => {
  await using here = await database();
  const schedules = {
    daily: at3,
    hourly: { every: "1h", immediately: true },
    once: { at: "2027-01-10T12:10:00Z" },
    missed: { at: "2027-01-10T20:00:00Z" },
  } as const;
  const declare = async (set: WithSchedules<object>["schedules"], wait: string) => {
    const db = here.start();
    await here.clock.until(
      db
        .queue("q", { schedules: set })
        .create()
        .then(() => db.close()),
    );
    await here.clock.advance(wait);
    const listed = (await here.call("schedule.list", {})).schedules;
    return Object.fromEntries(listed.map((each) => [each.schedule, each]));
  };
  const firings = (listed: typeof first) => pluck(Object.values(listed), "firings");
  const first = await declare(schedules, "90m");
  assert.deepEqual(firings(first), [0, 2, 0, 1]);
  await declare({}, "23h");
  const second = await declare(schedules, "1m");
  assert.deepEqual(firings(second), [0, 2, 1, 1]);
  assert.equal(
    Number(second["hourly"]?.nextAtMs) - Number(first["hourly"]?.nextAtMs),
    23 * 3_600_000,
  );
  assert.equal(second["daily"]?.nextAtMs, Date.parse("2027-01-12T03:00:00Z"));
  await declare({}, "25h");
  const rows = here.node.routes.map(({ local }) => Number(local?.stack.schedules.table.count));
  assert.equal(Math.max(...rows), 0);
  assert.deepEqual(firings(await declare({ hourly: schedules.hourly }, "1m")), [1]);
});

test("a workflow keeps what its starter has declared, and its worker obeys that", async () => {
  await using here = await database();
  let charges = 0;
  const work = () =>
    here
      .start()
      .workflows("order")
      .work((ctx) =>
        ctx.step("charge", async () => {
          charges++;
          await new Promise<void>((resolve) => here.clock.after(20_000, resolve));
        }),
      );
  work();
  await here.clock.advance("1s");
  const orders = here.start().workflows("order", { keep: "30d", silence: "2s" });
  for (let time = 0; time < 2; time++) {
    await here.clock.until(orders.start(120, { id: "order-7" }));
    await here.clock.advance("1m");
    work();
    await here.clock.advance("25h");
  }
  assert.equal(charges, 1);
});

test("keepFailed: null removes the limits, and a worker obeys a declared maxBytes", async (t) => {
  await using here = await database();
  t.mock.method(console, "warn", () => {});
  const db = here.start();
  db.workflows("w").work({ onError() {} }, async (ctx) => {
    await ctx.step("large", () => "x".repeat(5_000));
    await ctx.step("next", () => {});
  });
  const limited = db.workflows("w", { maxBytes: 2_000, keepFailed: { count: 3, for: "1d" } });
  const { id } = await here.clock.until(limited.start());
  await assert.rejects(here.clock.until(limited.result(id)), /2000/);
  await here.clock.until(db.workflows("w", { keepFailed: null }).start());
  const [stored] = (await here.call("workflow.definitions", {})).workflows;
  assert.deepEqual([stored?.keepFailedMs, stored?.keepFailedCount], [undefined, undefined]);
});

test("with several partitions, a declared deadLetter or group of runs needs its tag", async () => {
  await using here = await database({ partitions: 4 });
  const db = here.start();
  await here.call("queue.create", { queue: "sms" });
  const calls = [
    db
      .queue("sms", { deadLetter: "lost" })
      .work({ onError() {} }, () => {})
      .finished(),
    db.workflows("w", { schedules: { nightly: { ...at3, group: "reports" } } }).start(),
  ];
  const refused = calls.map((call) => assert.rejects(call, /several partitions/));
  await here.clock.until(Promise.all(refused));
});

async function upgraded() {
  const files = new MemoryFileSystem();
  {
    await using old = await database({ files, maxLevel: minLevel });
    await old.call("queue.create", { queue: "sms" });
  }
  return database({ files });
}

suite("during an upgrade", () => {
  test("settings wait for the feature level, and do not raise it", async () => {
    await using here = await upgraded();
    const db = here.start();
    await here.clock.until(db.queue("sms", { maxSize: 5 }).create());
    const orders = db.workflows("order", { version: 3 });
    orders.work(async () => "done");
    await here.clock.advance("1h");
    const version = (await here.call("workflow.definitions", {})).workflows[0]?.version;
    const maxSize = async () => (await here.call("queue.stats", { queue: "sms" })).maxSize;
    assert.deepEqual([here.node.requests.level, version, await maxSize()], [minLevel, 3, null]);
    await here.clock.until(here.node.upgrade.finish());
    await here.clock.advance("20s");
    assert.equal(await maxSize(), 5);
  });

  test("settings that are refused afterwards are reported once, and not sent again", async (t) => {
    const { mock } = t.mock.method(console, "warn", () => {});
    await using here = await upgraded();
    await here.clock.until(here.start().queue("sms", { maxSize: 5 }).create());
    await here.call("queue.delete", { queue: "sms" });
    await here.clock.until(here.node.upgrade.finish());
    const numbers = new Set<number>();
    for (let check = 0; check < 5; check++) {
      await here.clock.advance("20s");
      numbers.add(here.node.routes.reduce((sum, { number }) => sum + number, 0));
    }
    assert.deepEqual([numbers.size, mock.callCount()], [1, 1]);
    assert.match(String(mock.calls[0]?.arguments[0]), /queue "sms" does not apply: .*no queue/);
  });

  test("schedules raise the feature level", async () => {
    await using here = await upgraded();
    const sms = here.start().queue("sms", { schedules: { tidy: at3 } });
    await here.clock.until(sms.create());
    assert.equal(here.node.requests.level, maxLevel);
    assert.equal((await here.clock.until(sms.schedules.list())).length, 1);
  });
});
