/**
 * Applies random requests to a replica that never restarts, a replica that does, and the model. All
 * three must agree on outcomes, reads and the next deadline, and the replicas on the digest.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { without } from "../../../src/base/present.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { TaskState } from "../../../src/protocol/results/queue-results.ts";
import { isPending } from "../../../src/protocol/verbs/requests.ts";
import { pluck } from "../../support/checks.ts";
import { type Draws, forSeedsAsync } from "../../state/draws.ts";
import type { SortedFileRow } from "../../state/table-world.ts";
import { Callers, keys } from "./queue-callers.ts";
import { QueueModel } from "./queue-model.ts";
import { ownLimitOf } from "./queue-model-attempts.ts";
import { idempotencyKeyOf, short } from "./queue-model-content.ts";
import { dayMs, hookLease, mayStartHook } from "./queue-model-deaths.ts";
import { keepFieldsOf } from "./queue-model-keeping.ts";
import { WorkerCallers } from "./worker-callers.ts";
import { QueueReplica, type Step, pictureOf, start, textOf } from "./queue-world.ts";
import { byRound } from "../../support/round.ts";

const states: readonly TaskState[] = ["waiting", "delayed", "leased", "dead"];

function withoutErrorTexts(outcomes: readonly Outcome[]): string {
  return textOf(outcomes).replaceAll(/"text":"(?:[^"\\]|\\.)*"/g, '"text":""');
}

/** Compares every read of the replica with the model. */
function compareReads(replica: QueueReplica, model: QueueModel): void {
  const { queues } = replica;
  const { queues: listed } = queues.read("queue.list", { count: 1_000 });
  assert.deepEqual(pluck(listed, "queue"), model.content.queues.map(({ name }) => name).sort());
  const totals = { waiting: 0, delayed: 0, leased: 0, dead: 0, queues: listed.length };
  for (const stats of listed) {
    const { queue } = stats;
    const deathFields = (number: number) => {
      const death = model.deathsOf(queue).find(({ task }) => task === number);
      if (death === undefined) return {};
      if (death.isCopy) return { awaitsOnDead: true };
      return {
        endedAtMs: death.atMs,
        ...(stats.onDead && !death.isReported && { awaitsOnDead: true }),
      };
    };
    let bytes = 0;
    for (const state of states) {
      const expected = model.tasksOf(queue, state);
      const letters = state === "dead" ? model.lettersOf(queue) : [];
      // Like its failures, the losses of a dead letter are shown in both queues.
      const shown = [
        ...expected,
        ...letters.map(({ origin, losses }) => ({ ...must(origin), losses })),
      ];
      // The order in which groups will take turns is not listed.
      const hasGroups = expected.some(({ group }) => group !== undefined);
      if (state === "dead" || hasGroups) shown.sort((a, b) => a.number - b.number);
      const tasks = [...queues.read("queue.peek", { queue, state, count: 1_000 }).tasks];
      if (hasGroups) tasks.sort((a, b) => a.task - b.task);
      assert.equal(
        // The model has no reasons of failures.
        textOf(tasks.map((task) => without(task, "failures"))),
        textOf(
          shown.map((task) => ({
            task: task.number,
            state,
            priority: short(task.priority),
            deliveries: task.deliveries,
            pushedAtMs: task.pushedAtMs,
            dueAtMs: task.due,
            expiresAtMs: task.expiresAtMs,
            payload: Buffer.from(task.payload, "latin1"),
            group: task.group,
            key: task.key,
            name: task.name,
            metadata: task.metadata,
            maxDeliveries: ownLimitOf(task),
            ...keepFieldsOf(task),
            losses: task.losses || undefined,
            ...deathFields(task.number),
            waitsFor: task.waitsFor,
            idempotencyKey: idempotencyKeyOf(task, queue),
          })),
        ),
        `${state} in ${queue}`,
      );
      assert.equal(stats[state], expected.length, `count of ${state} in ${queue}`);
      bytes += expected.reduce((sum, task) => sum + task.payload.length, 0);
      totals[state] += expected.length;
    }
    for (const priority of [0n, 1n, 2n ** 53n])
      assert.equal(
        queues.read("queue.count", { queue, priority }).waiting,
        model.tasksOf(queue, "waiting").filter((task) => task.priority === priority).length,
      );
    assert.deepEqual(
      pluck(queues.read("queue.peek", { queue, state: "done", count: 1_000 }).tasks, "task"),
      pluck(model.doneOf(queue), "number").sort((a, b) => a - b),
    );
    assert.equal(stats.payloadBytes, bytes, `bytes in ${queue}`);
    assert.equal(stats.nextPushedAtMs, model.nextOf(queue)?.pushedAtMs ?? 0);
    const ready = queues.readyCount(queue);
    if (stats.groups === undefined) assert.equal(ready, stats.paused ? 0 : stats.waiting);
    else assert.equal(ready > 0, model.nextOf(queue) !== undefined, "a group can deliver");
  }
  assert.deepEqual(queues.totals, totals);
}

/** The earliest time at which each task can have become ready, going by the ends of batches. */
function readyTimesOf({ content, timestamp }: QueueModel, before: ReadonlyMap<string, number>) {
  const times = new Map<string, number>();
  for (const { queue, number, state, due } of content.tasks) {
    const key = `${queue} ${number}`;
    if (state === "waiting") times.set(key, Math.min(before.get(key) ?? Infinity, timestamp));
    else if (state === "delayed") times.set(key, due || timestamp);
  }
  return times;
}

function compareHealth({ queues }: QueueReplica, model: QueueModel, times: Map<string, number>) {
  const nowMs = model.timestamp + 1;
  for (const { name, settings } of model.content.queues) {
    const { oldestWaitMs, retrying } = must(queues.describe([name], nowMs)[0]?.health);
    const readyAtMs = model
      .tasksOf(name, "waiting")
      .map(({ queue, number }) => must(times.get(`${queue} ${number}`)));
    assert.ok(oldestWaitMs <= nowMs - Math.min(nowMs, ...readyAtMs), `the wait in ${name}`);
    // In a serial group, a task behind a planned one is not ready.
    const mayBeBlocked =
      typeof settings.groupConcurrency !== "number" &&
      model.nextOf(name) === undefined &&
      model.tasksOf(name, "delayed").some((it) => it.group !== undefined && it.deliveries === 0);
    if (!mayBeBlocked) assert.equal(oldestWaitMs > 0, readyAtMs.length > 0);
    assert.equal(retrying, model.tasksOf(name, "delayed").filter((it) => it.deliveries > 0).length);
  }
}

/** The same hooks can start. */
function compareHooks({ queues }: QueueReplica, model: QueueModel): void {
  for (const { name: queue } of model.content.queues) {
    const { tasks } = queues.read("queue.deaths", { queue, count: 1_000 });
    const deaths = model.deathsOf(queue).filter(mayStartHook);
    assert.deepEqual(
      tasks
        .map(({ task, payload, deliveries, lease }) =>
          [task, String(payload), deliveries, lease].join(),
        )
        .sort(),
      deaths
        .map((death) =>
          [death.task, death.payload, death.deliveries, hookLease(death, death.starts + 1)].join(),
        )
        .sort(),
      `hooks of ${queue}`,
    );
  }
}

/** Each key has at most one waiting and one leased task, and names the model's task. */
function checkKeys({ queues }: QueueReplica, model: QueueModel): void {
  for (const { name: queue } of model.content.queues.filter(
    ({ name }) => !name.endsWith(".dead"),
  )) {
    const { tasks } = queues.read("queue.peek", { queue, state: "any", count: 1_000 });
    for (const key of keys) {
      const pending = tasks.filter((task) => task.key === key && isPending(task.state));
      const [running, ...alsoRunning] = pending.filter(({ state }) => state === "leased");
      const [queued, ...alsoQueued] = pending.filter(({ state }) => state !== "leased");
      assert.deepEqual([alsoRunning, alsoQueued], [[], []]);
      if (queued !== undefined) assert.equal(queued.waitsFor, running?.task);
      const named = model.find({ queue, key });
      const read = () => queues.read("queue.task", { queue, key });
      if (named === undefined) assert.throws(read, { code: "NOTASK" });
      else assert.equal(read().task, named.number);
    }
  }
}

/** `upgradeAfter` is a number of batches. */
async function checkRandomHistory(
  draws: Draws,
  { usesKeys = false, isFair = false, upgradeAfter = Infinity, roundsCount = 120 } = {},
): Promise<void> {
  const callers = new Callers(draws, usesKeys);
  const steady = new QueueReplica(draws.seed);
  let other = new QueueReplica(draws.seed + 1);
  const model = new QueueModel();
  const { notices } = steady.stack;
  notices.isWanted = true;
  let workers: WorkerCallers | undefined;
  const runs: SortedFileRow[][] = [];
  let restarts = 0;
  let behind: {
    readonly timestamp: number;
    readonly steps: readonly Step[];
    readonly text: string;
  }[] = [];
  let atCheckpoint = { ...steady.moment };
  let timestamp = start;
  let readyTimes = new Map<string, number>();

  const first: readonly Step[] = [callers.create("jobs"), callers.create("mail")];
  const nextSteps = (): readonly Step[] => {
    if (steady.moment.position === 0) return first;
    if (steady.moment.position !== upgradeAfter)
      return Array.from({ length: 1 + draws.below(4) }, () => (workers ?? callers).next());
    workers = new WorkerCallers(callers, model, isFair);
    return [{ verb: "upgrade" }, ...workers.settings()];
  };
  const step = (): void => {
    timestamp += draws.pick([0, 0, 1, 100, 400, 1_000, 31_000]);
    if (model.isUpgraded && draws.oneIn(40)) timestamp += dayMs / 2;
    const steps = nextSteps();
    const outcomes = steady.apply(timestamp, steps);
    const text = textOf(outcomes);
    assert.equal(
      withoutErrorTexts(outcomes),
      withoutErrorTexts(model.apply(timestamp, steps)),
      textOf(steps),
    );
    assert.equal(textOf(other.apply(timestamp, steps)), text, "outcomes of the other replica");
    behind.push({ timestamp, steps, text });
    steps.forEach((each, at) => callers.learn(each, must(outcomes[at])));
    assert.equal(steady.stack.nextDue(), model.nextDue, "first deadline");
    const recalls = notices.pending.splice(0).filter(({ notice }) => notice.type === "recalled");
    assert.deepEqual(recalls, model.content.recalls, "recalls");
    if (model.isUpgraded) compareHooks(other, model);
    if (usesKeys) checkKeys(other, model);
    readyTimes = readyTimesOf(model, readyTimes);
    for (const replica of [steady, other]) compareHealth(replica, model, readyTimes);
  };

  const restart = (): void => {
    other = new QueueReplica(draws.seed + 1_000 * ++restarts);
    Object.assign(other.moment, atCheckpoint);
    other.load(runs);
    for (const { timestamp: at, steps, text } of behind)
      assert.equal(textOf(other.apply(at, steps)), text, "outcomes applied again");
  };

  for (let i = 0; i < roundsCount; i++) {
    if (draws.oneIn(15)) {
      const moment = { ...other.moment };
      const { length } = behind;
      runs.push(
        await other.checkpoint(() => {
          if (draws.oneIn(2)) step();
        }),
      );
      atCheckpoint = moment;
      behind = behind.slice(length);
    } else if (draws.oneIn(12)) restart();
    else step();
    assert.equal(other.state.digest, steady.state.digest, "digest");
    if (!draws.oneIn(8)) continue;
    compareReads(steady, model);
    assert.equal(textOf(pictureOf(other)), textOf(pictureOf(steady)), "the readable state");
  }
  restart();
  compareReads(other, model);
  // Indexes rebuilt from the rows equal the live ones, also after aborted groups.
  assert.equal(textOf(pictureOf(other)), textOf(pictureOf(steady)), "the readable state");
}

suite("random queue operations (P3, P4, P5)", () => {
  test("Q7: a randomly restarting replica, a steady replica and the queue model always agree", async () => {
    await forSeedsAsync(1, byRound({ short: 5, long: 80 }), checkRandomHistory);
  });

  test("Q32: they also agree on tasks with keys, of which at most one waits and one is leased", async () => {
    await forSeedsAsync(1, byRound({ short: 10, long: 400 }), (draws) =>
      checkRandomHistory(draws, { usesKeys: true }),
    );
  });

  test("Q64, Q65, Q50 to Q53: after an upgrade, they agree on recalls, losses, late results, keepDead and onDead", async () => {
    await forSeedsAsync(1, byRound({ short: 4, long: 200 }), (draws) =>
      checkRandomHistory(draws, {
        usesKeys: draws.oneIn(2),
        upgradeAfter: draws.pick([1, 1, 100]),
        roundsCount: 300,
      }),
    );
  });

  test("Q99 to Q101: they agree on the turns and the limits of groups, as groupConcurrency comes and goes", async () => {
    await forSeedsAsync(1, byRound({ short: 4, long: 200 }), (draws) =>
      checkRandomHistory(draws, { isFair: true, upgradeAfter: 1, roundsCount: 300 }),
    );
  });
});
