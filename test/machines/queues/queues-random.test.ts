/**
 * Applies random requests to a replica that never restarts, a replica that does, and the model. All
 * three must agree on outcomes, reads and the next deadline, and the replicas on the digest.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import type { QueueSettings, TaskState } from "../../../src/protocol/results/queue-results.ts";
import type { Int64, Lease, QueuePolicies } from "../../../src/protocol/verbs/requests.ts";
import { pluck } from "../../support/checks.ts";
import { type Draws, forSeedsAsync } from "../../state/draws.ts";
import type { SortedFileRow } from "../../state/table-world.ts";
import { QueueModel } from "./queue-model.ts";
import { short } from "./queue-model-content.ts";
import {
  ask,
  type AnyQueueRequest,
  QueueReplica,
  type Step,
  pictureOf,
  start,
  textOf,
} from "./queue-world.ts";
import { byRound } from "../../support/round.ts";

const names = ["default", "jobs", "{jobs}.dead", "mail", "{mail}.dead"] as const;
/** Queue names, weighted so that a few queues get most of the traffic. */
const busyNames = ["default", "jobs", "jobs", "jobs", "mail", "mail", ...names] as const;
const edges: readonly Int64[] = [
  -(2n ** 63n),
  -(2n ** 63n) + 1n,
  -(2n ** 53n),
  -(2 ** 53 - 1),
  -1,
  0,
  0,
  0,
  1,
  5,
  2 ** 32,
  2 ** 53 - 1,
  2n ** 53n,
  2n ** 63n - 2n,
  2n ** 63n - 1n,
];
const keys = ["a", "b", "é"] as const;
const states: readonly TaskState[] = ["waiting", "delayed", "leased", "dead"];

/** Generates random requests from clients, leaders and operators. */
class Callers {
  readonly draws: Draws;
  /** All leases so far, including those that have ended. */
  readonly #leases: (Lease & { readonly queue: string })[] = [];
  readonly #usesKeys: boolean;
  #pushed = 0;

  constructor(draws: Draws, usesKeys: boolean) {
    this.#usesKeys = usesKeys;
    this.draws = draws;
  }

  next(): Step {
    const { draws } = this;
    if (draws.oneIn(9)) return { verb: "due" };
    if (draws.oneIn(40)) return { verb: "disconnected", owner: must(this.#owner()) };
    if (draws.oneIn(80)) return { verb: "restarted", node: 1, run: 1 + draws.below(2) };
    if (draws.oneIn(6)) {
      const requests = Array.from({ length: 1 + draws.below(5) }, () => this.#request(true));
      return { verb: "group", requests };
    }
    return this.#request(draws.oneIn(2));
  }

  /** Records the leases that a pop returned. */
  learn(step: Step, outcome: Outcome): void {
    if (step.verb === "group" && outcome.kind === "group")
      step.requests.forEach((request, at) => this.learn(request, must(outcome.outcomes[at])));
    if (step.verb !== "queue.pop" || outcome.kind !== "tasks") return;
    const { queue } = step.request;
    for (const { task, lease } of outcome.tasks) this.#leases.push({ queue, task, lease });
  }

  #request(plain: boolean): AnyQueueRequest {
    const { draws } = this;
    if (!plain && draws.oneIn(5)) return this.#admin();
    const queue = draws.pick(busyNames);
    if (this.#usesKeys && draws.oneIn(6)) return this.#change(queue);
    if (draws.oneIn(3)) return this.#settle();
    if (draws.oneIn(2)) {
      const request = {
        queue,
        count: 1 + draws.below(4),
        ...(draws.oneIn(3) ? { leaseMs: draws.pick([100, 1_000, 60_000]) } : {}),
      };
      return { verb: "queue.pop", request, ...this.#ownerOption() };
    }
    return ask("queue.push", {
      queue,
      payload: Buffer.from(`${++this.#pushed}${"x".repeat(draws.oneIn(8) ? draws.below(60) : 0)}`),
      ...(draws.oneIn(3) ? { priority: this.#priority() } : {}),
      ...(draws.oneIn(5) ? { delayMs: draws.pick([0, 1, 500, 20_000]) } : {}),
      ...(draws.oneIn(6) ? { expiryMs: draws.pick([1, 400, 30_000]) } : {}),
      ...(draws.oneIn(5) ? { dedup: draws.pick(["a", "b", "é"]) } : {}),
      ...(this.#usesKeys && !draws.oneIn(5)
        ? { key: draws.pick(keys), ifExists: draws.oneIn(3) ? "keep" : "replace" }
        : {}),
    });
  }

  /** Cancels, revives or moves one task. */
  #change(queue: string): AnyQueueRequest {
    const { draws } = this;
    const recent = this.#leases.at(-1 - draws.below(8));
    const named =
      recent !== undefined && draws.oneIn(2)
        ? { queue: recent.queue, task: recent.task }
        : { queue, key: draws.pick(keys) };
    if (draws.oneIn(2)) return ask(draws.pick(["queue.cancel", "queue.revive"] as const), named);
    const to = named.queue === "jobs" && draws.oneIn(2) ? "{jobs}.dead" : named.queue;
    return ask("queue.move", { ...named, to, priority: 0, delayMs: draws.pick([0, 500]) });
  }

  #settle(): AnyQueueRequest {
    const { draws } = this;
    const from = Math.max(0, this.#leases.length - 12);
    const leases: Lease[] = [];
    let queue: string = draws.pick(names);
    for (let i = 1 + draws.below(3); i > 0; i--) {
      const known = this.#leases[from + draws.below(this.#leases.length - from + 1)];
      const { task, lease } = known ?? { task: 1 + draws.below(40), lease: 1 + draws.below(40) };
      if (known !== undefined) queue = known.queue;
      leases.push({ task, lease });
    }
    if (draws.oneIn(20)) queue = draws.pick(names);
    const delay = draws.oneIn(3) ? { delayMs: draws.pick([0, 10, 5_000]) } : {};
    switch (draws.below(5)) {
      case 0:
      case 1:
        return ask("queue.ack", { queue, leases });
      case 2:
        return ask("queue.nack", { queue, leases, uncounted: draws.oneIn(3), ...delay });
      case 3:
        return ask("queue.extend", {
          queue,
          leases,
          ...(draws.oneIn(2) ? { leaseMs: 45_000 } : {}),
        });
      default:
        return draws.oneIn(3)
          ? { verb: "queue.check", request: { queue, leases } }
          : { verb: "queue.nack", request: { queue, leases } };
    }
  }

  #admin(): AnyQueueRequest {
    const { draws } = this;
    const queue = draws.pick(names);
    switch (draws.below(8)) {
      case 0:
      case 1:
        return this.create(queue);
      case 2:
        return ask("queue.alter", { queue, ...this.#policies(queue) });
      case 3:
        return draws.oneIn(4)
          ? { verb: "queue.delete", request: { queue } }
          : ask("queue.purge", { queue, state: draws.pick(["waiting", "dead"] as const) });
      case 4:
        return ask("queue.pause", { queue });
      case 5:
      case 6:
        return ask("queue.resume", { queue });
      default:
        return ask("queue.revive", {
          queue,
          ...(draws.oneIn(2) ? { task: 1 + draws.below(60) } : {}),
        });
    }
  }

  create(queue: string): AnyQueueRequest {
    const request = { queue, ifAbsent: this.draws.oneIn(2), ...this.#settings(queue) };
    return { verb: "queue.create", request };
  }

  #settings(queue: string): QueueSettings {
    const { draws } = this;
    const implementation = draws.pick(["fifo", "priority", "range"] as const);
    const min = draws.pick(edges);
    const most = 2n ** 63n - 1n;
    const max = BigInt(min) + BigInt(draws.pick([0, 3, 400]));
    const range = { priorityMin: min, priorityMax: short(max > most ? most : max) };
    return {
      implementation,
      order: draws.pick(["lowest", "highest"]),
      ...(implementation === "range" || (implementation === "priority" && draws.oneIn(4))
        ? range
        : {}),
      ...this.#policies(queue),
    };
  }

  #policies(queue: string): QueuePolicies {
    const { draws } = this;
    return {
      ...(draws.oneIn(4) ? { maxSize: draws.oneIn(4) ? null : draws.pick([0, 3, 10]) } : {}),
      ...(draws.oneIn(5) ? { maxPayloadBytes: draws.oneIn(3) ? null : draws.pick([2, 30]) } : {}),
      ...(draws.oneIn(3) ? { leaseMs: draws.pick([100, 5_000]) } : {}),
      ...(draws.oneIn(2) ? { maxDeliveries: draws.pick([0, 1, 2]) } : {}),
      ...(draws.oneIn(2) && (queue === "jobs" || queue === "mail")
        ? { deadLetter: draws.oneIn(4) ? null : `{${queue}}.dead` }
        : {}),
      ...(draws.oneIn(4) ? { dedupMs: draws.pick([0, 800, 60_000]) } : {}),
    };
  }

  #priority(): Int64 {
    return this.draws.oneIn(4) ? this.draws.pick(edges) : this.draws.below(2);
  }

  #ownerOption(): { readonly owner?: Owner } {
    const owner = this.draws.oneIn(2) ? this.#owner() : undefined;
    return owner === undefined ? {} : { owner };
  }

  #owner(): Owner {
    const { draws } = this;
    return {
      node: 1 + draws.below(2),
      incarnation: 1 + draws.below(2),
      connection: 1 + draws.below(2),
    };
  }
}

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
    let bytes = 0;
    for (const state of states) {
      const expected = model.tasksOf(queue, state);
      const letters = state === "dead" ? model.lettersOf(queue) : [];
      const shown = [...expected, ...letters.flatMap(({ origin }) => origin ?? [])];
      if (state === "dead") shown.sort((a, b) => a.number - b.number);
      const { tasks } = queues.read("queue.peek", { queue, state, count: 1_000 });
      assert.equal(
        textOf(tasks),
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
            key: task.key,
            waitsFor: task.waitsFor,
          })),
        ),
        `${state} in ${queue}`,
      );
      assert.equal(stats[state], expected.length, `count of ${state} in ${queue}`);
      bytes += expected.reduce((sum, task) => sum + task.payload.length, 0);
      totals[state] += expected.length;
    }
    assert.equal(stats.payloadBytes, bytes, `bytes in ${queue}`);
    assert.equal(stats.nextPushedAtMs, model.tasksOf(queue, "waiting")[0]?.pushedAtMs ?? 0);
    assert.equal(queues.readyCount(queue), stats.paused ? 0 : stats.waiting);
  }
  assert.deepEqual(queues.totals, totals);
}

/** Each key has at most one waiting and one leased task, and names the model's task. */
function checkKeys({ queues }: QueueReplica, model: QueueModel): void {
  for (const { name: queue } of model.content.queues.filter(
    ({ name }) => !name.endsWith(".dead"),
  )) {
    const { tasks } = queues.read("queue.peek", { queue, state: "any", count: 1_000 });
    for (const key of keys) {
      const pending = tasks.filter((task) => task.key === key && task.state !== "dead");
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

async function checkRandomHistory(draws: Draws, usesKeys = false): Promise<void> {
  const callers = new Callers(draws, usesKeys);
  const steady = new QueueReplica(draws.seed);
  let other = new QueueReplica(draws.seed + 1);
  const model = new QueueModel();
  const runs: SortedFileRow[][] = [];
  let restarts = 0;
  let behind: {
    readonly timestamp: number;
    readonly steps: readonly Step[];
    readonly text: string;
  }[] = [];
  let atCheckpoint = { ...steady.moment };
  let timestamp = start;

  const first: readonly Step[] = [callers.create("jobs"), callers.create("mail")];
  const step = (): void => {
    timestamp += draws.pick([0, 0, 1, 100, 400, 1_000, 31_000]);
    const steps =
      steady.moment.position === 0
        ? first
        : Array.from({ length: 1 + draws.below(4) }, () => callers.next());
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
    if (usesKeys) checkKeys(other, model);
  };

  const restart = (): void => {
    other = new QueueReplica(draws.seed + 1_000 * ++restarts);
    other.load(runs);
    Object.assign(other.moment, atCheckpoint);
    for (const { timestamp: at, steps, text } of behind)
      assert.equal(textOf(other.apply(at, steps)), text, "outcomes applied again");
  };

  for (let i = 0; i < 120; i++) {
    if (draws.oneIn(15)) {
      const moment = { ...other.moment };
      const { length } = behind;
      runs.push(await other.checkpoint(() => void (draws.oneIn(2) && step())));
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
      checkRandomHistory(draws, true),
    );
  });
});
