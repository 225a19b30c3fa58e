/**
 * Load on queues with serial or fair groups, concurrency limits or rate limits. The queues keep
 * their events for the checks.
 */
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import type { AnyRequest, Lease } from "../../../src/protocol/verbs/requests.ts";
import { pick } from "../../draws.ts";
import type { CheckReport, EndState, MachineWorkload } from "./machine-workload.ts";
import type { Request } from "./request.ts";
import type { StateBook } from "./state-book.ts";
import { type TaskPlan, checkTasks } from "../checkers/task-checks.ts";

interface QueueUnderTest {
  readonly plan: TaskPlan;
  /** Deliveries that no client has settled yet; any client may. */
  readonly held: Lease[];
  /** Requests that come before any drawn one. */
  readonly planned: AnyRequest[];
  lastPushed: number;
  isCreated: boolean;
}

export class TaskWorkload implements MachineWorkload {
  readonly #book: StateBook;
  /** One for each partition. */
  readonly #queues: readonly QueueUnderTest[];

  constructor(random: Random, book: StateBook) {
    this.#book = book;
    this.#queues = book.tags.map((tag) => {
      const settings = {
        queue: `{${tag}}tasks`,
        leaseMs: pick(random, [300, 2_000]),
        maxDeliveries: 3,
        deadLetter: chance(random, 0.5) ? `{${tag}}tasks.dead` : null,
        concurrency: chance(random, 0.5) ? pick(random, [1, 3]) : null,
        rate: chance(random, 0.5) ? pick(random, [2, 6]) : null,
        ratePeriodMs: pick(random, [300, 5_000]),
        keepMs: limits.keepMaxMs,
        ...(chance(random, 0.3) && { groupConcurrency: pick(random, [1, 2]) }),
      };
      // A queue with a dead-letter queue keeps no dead task to revive.
      const revives = settings.deadLetter === null && chance(random, 0.7);
      const plan = { settings, waits: chance(random, 0.4), revives };
      return { plan, held: [], planned: [], lastPushed: 1, isCreated: false };
    });
  }

  next(client: number, random: Random): readonly Request[] {
    const partition = randomBelow(random, this.#queues.length);
    const played = must(this.#queues[partition]);
    const step = stepOf(played, random);
    const requestId = step.verb === "queue.pop" ? undefined : this.#book.requestId(random);
    // The second acknowledgement fails, so the first is undone with its event and its turn.
    const group = step.verb === "queue.ack" && chance(random, 0.1);
    const steps = group ? [step, step] : [step];
    const plan = { client, partition, requestId, steps, group, detached: chance(random, 0.5) };
    const request = this.#book.request(plan, ({ answers }) => {
      const outcome = answers[0]?.outcome;
      if (outcome?.kind === "queue") played.isCreated = true;
      if (outcome?.kind === "pushed") played.lastPushed = outcome.task;
      if (outcome?.kind === "tasks")
        for (const { task, lease } of outcome.tasks) played.held.push({ task, lease });
    });
    return [request];
  }

  last(): readonly Request[] {
    return [];
  }

  check(end: EndState): CheckReport {
    const { calls } = this.#book;
    for (const [partition, { plan, isCreated }] of this.#queues.entries()) {
      if (!isCreated) continue;
      const own = calls.filter((call) => call.partition === partition);
      for (const { stack } of end.replicas(partition))
        checkTasks(plan, own, stack.queues, (call) => end.ownerStopped(call));
    }
    return this.#book.report();
  }
}

function stepOf(
  { plan, held, planned, lastPushed, isCreated }: QueueUnderTest,
  random: Random,
): AnyRequest {
  const { queue } = plan.settings;
  if (!isCreated) return { verb: "queue.create", request: { ...plan.settings, ifAbsent: true } };
  const next = planned.shift();
  if (next !== undefined) return next;
  if (held.length > 0 && chance(random, 0.1))
    return {
      verb: "queue.update",
      request: { queue, ...pick(random, held), payload: Buffer.of(2) },
    };
  if (held.length > 0 && chance(random, 0.6)) {
    const leases = held.splice(randomBelow(random, held.length), 1);
    const result = Buffer.from(String(leases[0]?.lease));
    if (chance(random, plan.revives ? 0.4 : 0.8))
      return { verb: "queue.ack", request: { queue, leases, result } };
    const how = { delayMs: pick(random, [0, 200]), dead: chance(random, 0.5), reason: "failed" };
    // The dead task returns while its successor in the group is leased.
    const pop = { verb: "queue.pop", request: { queue, count: 4 } } as const;
    if (how.dead && plan.revives)
      planned.push(pop, { verb: "queue.revive", request: { queue } }, pop);
    if (!how.dead && how.delayMs > 0 && chance(random, 0.3))
      planned.push({ verb: "queue.retry", request: { queue } }, pop);
    return { verb: "queue.nack", request: { queue, leases, ...how } };
  }
  if (chance(random, 0.05)) return { verb: "queue.cancel", request: { queue, task: lastPushed } };
  if (plan.revives && chance(random, held.length > 0 ? 0.4 : 0.03))
    return { verb: "queue.revive", request: { queue } };
  if (chance(random, 0.6)) {
    const waitMs = plan.waits ? randomBelow(random, 250) : 0;
    return { verb: "queue.pop", request: { queue, count: pick(random, [1, 1, 4]), waitMs } };
  }
  const payloads = Array.from({ length: pick(random, [1, 3]) }, () => Buffer.of(1));
  const group = chance(random, 0.7) ? { group: pick(random, ["a", "a", "b", "c"]) } : {};
  return { verb: "queue.pushmany", request: { queue, payloads, ...group } };
}
