/** Queue search, the console's lists and the recorded activity, in virtual time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { must } from "../../../src/base/assert.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { limits } from "../../../src/base/limits.ts";
import { detached } from "../../../src/machines/owner.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { Activity, QueueSearch } from "../../../src/protocol/overview.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { kindOfWorkflow } from "../../../src/protocol/workflow-names.ts";
import { ActivityRecorder } from "../../../src/server/status/activity-recorder.ts";
import { HttpPort } from "../../../src/server/http/http-port.ts";
import { metricsText } from "../../../src/server/metrics/metrics-text.ts";
import { searchQueues } from "../../../src/server/status/queue-search.ts";
import { activityOfQueue, workersOfQueue } from "../../../src/server/status/queue-status.ts";
import { TestedNode } from "../../support/tested-node.ts";
import { MemberWorld } from "../member-world.ts";
import { serverContext } from "../ports.ts";

const payload = Buffer.from("x");
const { activityIntervalMs: intervalMs, unattendedAfterMs } = limits;

async function openWorld() {
  const clock = new SimulatedClock();
  const tested = await clock.drive(TestedNode.open({ clock }));
  const { requests } = tested.node;
  const context = serverContext(tested.node, clock);
  const call = <V extends Verb>(verb: V, request: RequestOf<V>): Promise<ResponseOf<V>> =>
    clock.drive(requests.call(verb, request, { owner: detached }));
  const search = (asked: QueueSearch) => clock.drive(searchQueues(context, asked));
  return {
    clock,
    context,
    host: tested.host,
    call,
    search,
    pass: (ms: number) => clock.drive(delay(clock, ms)),
    names: async (asked: QueueSearch) => (await search(asked)).queues.map(({ queue }) => queue),
    async create(request: RequestOf<"queue.create">, tasksCount: number) {
      await call("queue.create", request);
      for (let i = 0; i < tasksCount; i++)
        await call("queue.push", { queue: request.queue, payload });
    },
    async pop(queue: string) {
      const { task, lease } = must((await call("queue.pop", { queue })).tasks[0]);
      return { queue, leases: [{ task, lease }] };
    },
    [Symbol.asyncDispose]: () => clock.drive(tested.stop()),
  };
}

suite("queue search", () => {
  test("queue search pages through all partitions in the requested order", async () => {
    await using world = await openWorld();
    const all = Array.from({ length: 40 }, (_, i) => ({ queue: `Q${10 + i}`, size: (i * 7) % 5 }));
    for (const { queue, size } of all) await world.create({ queue }, size);
    const byWaiting = all.toSorted((a, b) => b.size - a.size).map(({ queue }) => queue);
    for (const offset of [0, 1, 7, 39]) {
      const page = { sort: "waiting", offset, count: 2 } as const;
      assert.deepEqual(await world.names(page), byWaiting.slice(offset, offset + 2));
      const reversed = byWaiting.toReversed().slice(offset, offset + 2);
      assert.deepEqual(await world.names({ ...page, reverse: true }), reversed);
    }
    const { total, queues } = await world.search({ match: "q2", count: 2 });
    assert.deepEqual([total, ...queues.map(({ queue }) => queue)], [10, "Q20", "Q21"]);
  });

  test("queue search counts dead letters as dead tasks of their source queue", async () => {
    await using world = await openWorld();
    await world.create({ queue: "own", maxDeliveries: 1 }, 1);
    await world.create({ queue: "{a}sent", maxDeliveries: 1, deadLetter: "{a}letters" }, 2);
    for (const queue of ["own", "{a}sent", "{a}sent"])
      await world.call("queue.nack", await world.pop(queue));
    assert.deepEqual(await world.names({ only: "dead", sort: "dead" }), ["{a}sent", "own"]);
  });

  test("a queue is unattended only if a task has been available to workers for 30 s", async () => {
    await using world = await openWorld();
    const unattended = () => world.names({ only: "unattended" });
    await world.create({ queue: "{a}letters" }, 1);
    await world.create({ queue: "{a}late", deadLetter: "{a}letters" }, 0);
    await world.create({ queue: "forgotten" }, 1);
    await world.create({ queue: "paused" }, 1);
    await world.call("queue.pause", { queue: "paused" });
    await world.create({ queue: "slow", leaseMs: 600_000 }, 2);
    const held = await world.pop("slow");
    await world.create({ queue: "limited", rate: 1, ratePeriodMs: unattendedAfterMs + 5_000 }, 2);
    await world.call("queue.ack", await world.pop("limited"));
    assert.deepEqual(await unattended(), []);

    await world.pass(unattendedAfterMs);
    await world.call("queue.push", { queue: "forgotten", payload });
    assert.deepEqual(await unattended(), ["forgotten"]);
    assert.deepEqual(await world.names({ only: "paused" }), ["paused"]);

    await world.call("queue.push", { queue: "{a}late", payload });
    await world.call("queue.resume", { queue: "paused" });
    await world.call("queue.ack", held);
    await world.pass(10_000);
    assert.deepEqual(await unattended(), ["forgotten"]);
    await world.pass(unattendedAfterMs);
    const { queues } = await world.search({});
    const attended = queues.filter((stats) => !stats.unattended).map(({ queue }) => queue);
    assert.deepEqual(attended, ["{a}letters"]);
  });
});

suite("lists for the console", () => {
  test("runs are listed newest first across partitions, even from a removed run's cursor", async () => {
    await using world = await openWorld();
    const workflow = "order";
    await world.call("workflow.define", { workflow });
    for (let i = 0; i < 90; i++) {
      await world.call("workflow.start", { workflow, id: `run-${i}` });
      if (i % 6 === 0) await world.pass(5);
    }
    const list = async (page: { after?: string; count?: number; state?: "failed" }) =>
      (await world.call("workflow.list", { workflow, newest: true, ...page })).runs;
    const all = await list({});
    const times = all.map(({ createdAtMs }) => createdAtMs);
    assert.deepEqual([all.length, times], [90, times.toSorted((a, b) => b - a)]);
    for (let at = 0; at < all.length; at += 7) {
      const { id, cursor } = must(all[at]);
      if (at % 2 === 0) await world.call("workflow.remove", { workflow, id });
      assert.deepEqual(await list({ after: cursor, count: 7 }), all.slice(at + 1, at + 8));
    }
    assert.deepEqual(await list({ state: "failed" }), []);
    await assert.rejects(list({ after: "{a}0000000000000001" }), /list with the same sort order/);
  });

  test("the schedule list reflects created and deleted schedules", async () => {
    await using world = await openWorld();
    const names = async () =>
      (await world.call("schedule.list", {})).schedules.map(({ schedule }) => schedule);
    await world.create({ queue: "jobs" }, 0);
    assert.deepEqual(await names(), []);
    for (const schedule of ["b", "a"])
      await world.call("schedule.create", { schedule, queue: "jobs", cron: "@daily" });
    assert.deepEqual(await names(), ["a", "b"]);
    await world.call("schedule.delete", { schedule: "a", queue: "jobs" });
    assert.deepEqual(await names(), ["b"]);
  });
});

/** Returns the totals of added, done and failed over all intervals, and the last backlog. */
function sums({ added, done, failed, backlog }: Activity["tasks"]): unknown[] {
  const totals = [added, done, failed].map((series) => series.reduce((a, b) => a + b, 0));
  return [...totals, backlog.at(-1)];
}

suite("the recorded activity", () => {
  test("activity counts tasks, sessions and runs separately, without earlier or aborted work", async () => {
    await using world = await openWorld();
    const { call, clock, context } = world;
    await world.create({ queue: "{a}jobs" }, 2);
    const recorder = new ActivityRecorder(context);
    await clock.drive(recorder.run());

    await world.create({ queue: "more" }, 3);
    await call("queue.ack", await world.pop("more"));
    for (let i = 0; i < 2; i++) await call("queue.nack", await world.pop("more"));
    const group = [
      { verb: "queue.push", request: { queue: "{a}jobs", payload } },
      { verb: "record.check", request: { key: "{a}key", ifVersion: 7 } },
    ] as const;
    const aborted = context.node.requests.atomic(group, { owner: detached });
    await assert.rejects(clock.drive(aborted), { code: "EXECABORT" });

    await call("session.createkind", { kind: "cart" });
    const open = () => call("session.new", { kind: "cart" });
    await call("session.delete", await open());
    await call("session.remove", { session: (await open()).session });
    await call("session.store", { ...(await open()), afterMs: 0, reason: "no stock" });
    await call("session.store", { ...(await open()), afterMs: 600_000 });

    await call("workflow.define", { workflow: "order" });
    for (const id of "abcde") await call("workflow.start", { workflow: "order", id });
    for (const next of ["done", "done", "failed"] as const) {
      const { sessions } = await call("session.take", { kinds: [kindOfWorkflow("order")] });
      const { session, epoch } = must(sessions[0]);
      const data = '{"name":"Error","message":"no"}';
      await call("workflow.turn", { session, epoch, seen: 0, next, data });
    }

    await world.pass(2 * intervalMs);
    const { tasks, sessions, runs, timesMs } = recorder.since(0);
    assert.deepEqual(sums(tasks), [3, 1, 2, 4]);
    assert.deepEqual(sums(sessions), [4, 1, 1, 1]);
    assert.deepEqual(sums(runs), [5, 2, 1, 2]);
    assert.deepEqual(recorder.since(must(timesMs[0])).timesMs, timesMs.slice(1));
    recorder.stop();
  });

  test("dead letters are not backlog, and have a metric", async () => {
    await using world = await openWorld();
    await world.create({ queue: "{a}letters" }, 1);
    await world.create({ queue: "{a}sent", maxDeliveries: 1, deadLetter: "{a}letters" }, 5);
    for (let i = 0; i < 2; i++) await world.call("queue.nack", await world.pop("{a}sent"));
    const recorder = new ActivityRecorder(world.context);
    await world.clock.drive(recorder.run());
    await world.pass(intervalMs);
    recorder.stop();
    assert.deepEqual(recorder.since(0).tasks.backlog, [4]);
    assert.match(await metricsText(world.host), /^truba_dead_letters 2$/m);
  });

  test("activity recording starts when the HTTP port opens and keeps one hour", async () => {
    await using world = await openWorld();
    const { context } = world;
    const http = new HttpPort({
      context,
      access: context.access,
      origins: [],
      processMetrics: false,
    });
    const { port } = await http.listen({ host: "127.0.0.1", port: 0 });
    await world.pass(1);
    world.clock.jumpWall(7_200_000);
    await world.pass(2 * intervalMs);
    const { timesMs } = await fetch(`http://127.0.0.1:${port}/v1/activity`)
      .then((answer) => answer.json() as Promise<Activity>)
      .finally(() => http.close());
    assert.equal(timesMs.length, 360);
    assert.equal(must(timesMs.at(-1)) - must(timesMs[0]), 359 * intervalMs);
  });

  test("activity shows no spike when the node with the data restarts and replays its log", async () => {
    await using world = new MemberWorld();
    const cluster = { rebalanceAfterMs: 3_600_000, deadAfterMs: 3_600_000 };
    const options = { placement: "spread", replicationFactor: 1, cluster } as const;
    await world.add("a", { ...options, founds: true });
    await world.add("b", options);
    await world.pass(1_000);
    const push = (count: number) =>
      world.command(
        "b",
        Array.from({ length: count }, () => ["QUEUE.PUSH", "default", "x"]),
      );
    await push(50);
    const recorder = new ActivityRecorder(world.context("b"));
    await world.time.drive(recorder.run());
    world.kill("a");
    await world.pass(intervalMs);
    const found = await world.time.drive(searchQueues(world.context("b"), {}));
    assert.deepEqual(found, { total: 0, queues: [], incomplete: true });
    await must(world.all[0]).startAgain();
    await world.pass(1_000);
    await push(20);
    await world.pass(intervalMs);
    await push(3);
    await world.pass(intervalMs);
    recorder.stop();
    const { added, backlog } = recorder.since(0).tasks;
    assert.deepEqual(
      [added, backlog],
      [
        [0, 0, 3],
        [50, 70, 73],
      ],
    );
  });
});

suite("the activity and workers of one queue", () => {
  test("the chart has the wait and run time of each interval that had deliveries", async () => {
    await using world = await openWorld();
    await world.create({ queue: "jobs" }, 1);
    await world.pass(2 * intervalMs);
    const held = await world.pop("jobs");
    await world.pass(2 * intervalMs);
    await world.call("queue.ack", held);
    await world.pass(intervalMs);
    const { wait, run } = await world.clock.drive(
      activityOfQueue(world.context, { queue: "jobs" }),
    );
    const rounded = (times = [0] as readonly (number | null)[]) =>
      times.map((ms) => ms && Math.round(ms / intervalMs));
    assert.deepEqual(rounded(wait?.p50Ms), [null, null, 2, null, null]);
    assert.deepEqual(rounded(run?.p95Ms), [null, null, null, null, 2]);
  });

  test("a queue's activity omits other queues, aborted groups and a deleted namesake", async () => {
    await using world = await openWorld();
    const { call, clock, context } = world;
    const queue = "{a}jobs";
    const read = async () => (await clock.drive(activityOfQueue(context, { queue }))).tasks;
    await world.pass(intervalMs - (context.node.requests.logTimeMs % intervalMs));
    await world.create({ queue }, 4);
    await world.create({ queue: "{a}other" }, 9);
    await world.pass(2 * intervalMs);
    await call("queue.ack", await world.pop(queue));
    for (let i = 0; i < 2; i++) await call("queue.nack", await world.pop(queue));
    const push = { verb: "queue.push", request: { queue, payload } } as const;
    const ack = { verb: "queue.ack", request: await world.pop(queue) } as const;
    const check = { verb: "record.check", request: { key: "{a}key", ifVersion: 7 } } as const;
    const { requests } = context.node;
    await clock.drive(requests.atomic([push], { owner: detached }));
    await assert.rejects(clock.drive(requests.atomic([push, ack, check], { owner: detached })), {
      code: "EXECABORT",
    });
    await world.pass(intervalMs);
    await call("queue.purge", { queue });
    assert.deepEqual(await read(), {
      added: [4, 0, 1],
      done: [0, 0, 1],
      failed: [0, 0, 2],
      backlog: [4, 4, 3],
    });

    await call("queue.delete", { queue });
    await assert.rejects(read(), { code: "NOQUEUE" });
    await world.create({ queue }, 1);
    await world.pass(intervalMs);
    assert.deepEqual(await read(), { added: [1], done: [0], failed: [0], backlog: [1] });
  });

  test("a node without a replica shows both, and reports end when nobody asks", async () => {
    await using world = new MemberWorld();
    const cluster = { rebalanceAfterMs: 3_600_000, deadAfterMs: 3_600_000 };
    for (const host of "abc")
      await world.add(host, {
        placement: "spread",
        replicationFactor: 1,
        cluster,
        founds: host === "a",
      });
    await world.pass(1_000);
    const queue = "default";
    const [b, c] = [world.context("b"), world.context("c")];
    const subscribe = (name: string, credit: number) =>
      new LocalChannel(c.node, c.clock, () => Promise.resolve()).tasks(
        { queue, name, credit },
        { items() {}, ended() {} },
      );
    subscribe("busy", 1);
    for (let i = 0; i < limits.workersShownMaxCount + 1; i++) subscribe("idle", 0);
    await world.command("b", [
      ["QUEUE.PUSH", queue, "x"],
      ["QUEUE.PUSH", queue, "y"],
    ]);
    await world.pass(intervalMs);
    const activity = () => world.time.drive(activityOfQueue(b, { queue }));
    assert.deepEqual(sums((await activity()).tasks), [2, 0, 0, 1]);

    const list = () => world.time.drive(workersOfQueue(b, { queue }));
    const { workers, ...rest } = await list();
    assert.deepEqual(
      workers.slice(0, 2).map(({ node, name, held }) => [node, name, held]),
      [
        ["c", "busy", 1],
        ["c", "idle", 0],
      ],
    );
    assert.deepEqual(rest, { unlistedCount: 2, otherHeld: 0, unreportedNodes: [] });
    await world.pass(limits.workerReportsKeptMs + 2_000);
    assert.deepEqual(
      world
        .context("a")
        .node.cluster.nodes()
        .flatMap((it) => it.workers ?? []),
      [],
    );

    world.kill("a");
    const partial = await list();
    assert.deepEqual([partial.unreportedNodes, partial.otherHeld], [["a"], undefined]);
    assert.equal((await activity()).incomplete, true);
  });
});
