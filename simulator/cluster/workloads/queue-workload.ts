/**
 * The load on queues. Clients push, pop and work; then they acknowledge, give back, extend or
 * forget, in time or late. Some settle in one group with a push, a record and a session. A client
 * keeps its tasks between requests.
 */
import { must } from "../../../src/base/assert.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { makeUuidV4 } from "../../../src/base/uuid.ts";
import { formatUuid } from "../../../src/base/uuid.ts";
import type { QueueSettings } from "../../../src/protocol/results/queue-results.ts";
import type { AnyRequest, Lease, SessionHandle } from "../../../src/protocol/verbs/requests.ts";
import { pick } from "../../draws.ts";
import { drawQueueShape, drawQueues } from "./queue-shape.ts";
import type { QueuePlan, QueueShape } from "./queue-shape.ts";
import type { StateBook } from "./state-book.ts";
import type { StateRequest } from "./state-request.ts";

/** A task that a client holds, or believes it holds. */
interface HeldTask extends Lease {
  readonly queue: QueuePlan;
}

export interface QueueWorkloadParts {
  readonly random: Random;
  readonly book: StateBook;
  /** A session of a partition that a client may write to, for its groups. */
  readonly sessionOf: (client: number, partition: number) => SessionHandle | undefined;
  /** Overrides the drawn values. */
  readonly shape?: Partial<QueueShape> | undefined;
}

export class QueueWorkload {
  readonly shape: QueueShape;
  readonly queues: ReadonlyMap<string, QueuePlan>;
  /** Keys of records that groups write, by partition. */
  readonly markers: readonly string[];
  readonly #parts: QueueWorkloadParts;
  readonly #plans: readonly QueuePlan[];
  readonly #made = new Set<string>();
  readonly #heldTasks = new Map<number, HeldTask[]>();

  constructor(parts: QueueWorkloadParts) {
    const { random, book } = parts;
    this.#parts = parts;
    this.shape = { ...drawQueueShape(random), ...parts.shape };
    this.#plans = drawQueues(random, this.shape, book.tags);
    this.queues = new Map(this.#plans.map((plan) => [plan.name, plan]));
    this.markers = book.tags.map((tag) => `{${tag}}${formatUuid(makeUuidV4(random))}`);
  }

  next(client: number, random: Random): readonly StateRequest[] | "leave" {
    const { shape } = this;
    if (chance(random, shape.leaves)) return "leave";
    const held = this.#heldBy(client);
    if (held.length > 0 && chance(random, 0.7)) return [this.#settle(client, random, held)];
    const pushes = chance(random, shape.pushes);
    const plan = this.#queue(random, pushes);
    if (!this.#made.has(plan.name) && !plan.byDeath) return [this.#create(client, plan)];
    if (chance(random, shape.pauses)) return [this.#pause(client, plan, random)];
    if (chance(random, shape.sweeps)) return [this.#sweep(client, plan, random)];
    if (!pushes) return [this.#pop(client, plan, random)];
    const count = 1 + randomBelow(random, shape.pushMaxAtOnce);
    return Array.from({ length: count }, () =>
      this.#request(client, plan, this.#push(plan, random), random),
    );
  }

  /** Called when a client disconnects. Some clients keep using the tasks they believe they hold. */
  left(client: number, random: Random): void {
    if (chance(random, 0.6)) this.#heldTasks.delete(client);
  }

  #heldBy(client: number): HeldTask[] {
    return this.#heldTasks.getOrInsert(client, []);
  }

  #queue(random: Random, home: boolean): QueuePlan {
    const plans = home
      ? this.#plans.filter(({ priorities }) => priorities.length > 0)
      : this.#plans;
    const place = (random.u32() / 0x1_0000_0000) ** this.shape.skew;
    return must(plans[Math.floor(plans.length * place)]);
  }

  #request(client: number, plan: QueuePlan, step: AnyRequest, random: Random): StateRequest {
    const { book } = this.#parts;
    const requestId = chance(random, this.shape.ids) ? book.requestId(random) : undefined;
    return book.request({ client, partition: plan.partition, requestId, steps: [step] });
  }

  #create(client: number, plan: QueuePlan): StateRequest {
    const { book } = this.#parts;
    const step: AnyRequest = {
      verb: "queue.create",
      request: { queue: plan.name, ifAbsent: true, ...settingsOf(plan) },
    };
    return book.request({ client, partition: plan.partition, steps: [step] }, ({ answers }) => {
      if (answers[0]?.outcome.kind === "queue") this.#made.add(plan.name);
    });
  }

  #pause(client: number, plan: QueuePlan, random: Random): StateRequest {
    const verb = chance(random, 0.4) ? "queue.pause" : "queue.resume";
    return this.#request(client, plan, { verb, request: { queue: plan.name } }, random);
  }

  #sweep(client: number, { name, partition, deadLetter }: QueuePlan, random: Random): StateRequest {
    const steps: readonly AnyRequest[] = [
      // These checks do not cover dead letters that return to their queue; task-workload.ts does.
      { verb: "queue.revive", request: { queue: deadLetter ?? name } },
      { verb: "queue.purge", request: { queue: name } },
      { verb: "queue.purge", request: { queue: name, state: "dead" } },
    ];
    // Without an id: a repeat would sweep newer tasks.
    return this.#parts.book.request({ client, partition, steps: [pick(random, steps)] });
  }

  #push(plan: QueuePlan, random: Random): AnyRequest {
    const { delays, delayMaxMs, expiries, dedups, payloadMaxBytes } = this.shape;
    const priority = pick(random, plan.priorities);
    const payload = this.#parts.book.stamped(random, payloadMaxBytes);
    const delayMs = chance(random, delays) ? 1 + randomBelow(random, delayMaxMs) : 0;
    return {
      verb: "queue.push",
      request: {
        queue: plan.name,
        payload,
        ...(priority === 0 ? {} : { priority }),
        ...(delayMs === 0 ? {} : { delayMs }),
        ...(chance(random, expiries)
          ? { expiryMs: Math.max(delayMs + 1, 200 + randomBelow(random, 3_000)) }
          : {}),
        ...(chance(random, dedups) ? { dedup: `d${randomBelow(random, 4)}` } : {}),
      },
    };
  }

  #pop(client: number, plan: QueuePlan, random: Random): StateRequest {
    const { popMaxCount, waits, waitMaxMs, detached } = this.shape;
    const count = 1 + randomBelow(random, popMaxCount);
    // A queue created by a dead letter has no planned lease.
    const ownLease = plan.priorities.length === 0 || chance(random, 0.5);
    const step: AnyRequest = {
      verb: "queue.pop",
      request: {
        queue: plan.name,
        ...(count === 1 ? {} : { count }),
        ...(ownLease ? { leaseMs: pick(random, [100, 400, 1_000, 3_000]) } : {}),
        ...(chance(random, waits) ? { waitMs: 1 + randomBelow(random, waitMaxMs) } : {}),
      },
    };
    const own = { client, partition: plan.partition, steps: [step] };
    return this.#parts.book.request(
      { ...own, detached: chance(random, detached) },
      ({ answers }) => {
        const outcome = answers[0]?.outcome;
        if (outcome?.kind === "error") this.#made.delete(plan.name);
        if (outcome?.kind !== "tasks") return;
        for (const { task, lease } of outcome.tasks)
          this.#heldBy(client).push({ task, lease, queue: plan });
      },
    );
  }

  /** Acts on the client's held tasks. */
  #settle(client: number, random: Random, held: HeldTask[]): StateRequest {
    const heldTask = must(held.splice(randomBelow(random, held.length), 1)[0]);
    const { acks, nacks, extends: extensions, forgets, groups } = this.shape;
    const dice = (random.u32() / 0x1_0000_0000) * (acks + nacks + extensions + forgets + groups);
    // Occasionally a client keeps a task that it has already settled.
    const keeps = chance(random, 0.05);
    if (keeps || dice < extensions) held.push(heldTask);
    if (dice < extensions)
      return this.#request(client, heldTask.queue, this.#extend(heldTask, random), random);
    if (dice < extensions + forgets) return this.#pop(client, heldTask.queue, random);
    if (dice < extensions + forgets + groups) return this.#group(client, heldTask, random);
    const all = [heldTask, ...takeOut(held, heldTask, chance(random, 0.3) ? 4 : 0)];
    const step = dice < extensions + forgets + groups + nacks ? this.#nack(all, random) : ack(all);
    return this.#request(client, heldTask.queue, step, random);
  }

  #extend({ queue, task, lease }: HeldTask, random: Random): AnyRequest {
    const leaseMs = chance(random, 0.5) ? { leaseMs: pick(random, [100, 1_000, 3_000]) } : {};
    const request = { queue: queue.name, leases: [{ task, lease }], ...leaseMs };
    return { verb: "queue.extend", request };
  }

  #nack(held: readonly HeldTask[], random: Random): AnyRequest {
    const { delayMaxMs } = this.shape;
    const delayMs = chance(random, 0.4) ? 1 + randomBelow(random, delayMaxMs) : 0;
    const uncounted = chance(random, 0.15) ? { uncounted: true } : {};
    return { verb: "queue.nack", request: { ...leasesOf(held), delayMs, ...uncounted } };
  }

  /**
   * Builds an atomic group that settles a task, pushes another, and writes a record and a session.
   */
  #group(client: number, heldTask: HeldTask, random: Random): StateRequest {
    const { book, sessionOf } = this.#parts;
    const { partition } = heldTask.queue;
    const steps: AnyRequest[] = [
      chance(random, 0.8) ? ack([heldTask]) : this.#nack([heldTask], random),
    ];
    const homes = this.#plans.filter(
      (plan) =>
        plan.partition === partition && this.#made.has(plan.name) && plan.priorities.length > 0,
    );
    if (homes.length > 0) steps.push(this.#push(pick(random, homes), random));
    const session = chance(random, 0.6) ? sessionOf(client, partition) : undefined;
    const data = book.stamped(random, 20);
    if (session !== undefined) steps.push(sessionStep(session, data, random));
    const key = must(this.markers[partition]);
    steps.push({ verb: "record.set", request: { key, value: book.stamped(random, 20) } });
    // A refusal of the last step must undo the first.
    if (chance(random, 0.5)) steps.reverse();
    const requestId = chance(random, this.shape.ids) ? book.requestId(random) : undefined;
    return book.request({ client, partition, requestId, steps, group: true });
  }
}

/** Usually appends to the session, but may delete or store it. */
function sessionStep(session: SessionHandle, data: Buffer, random: Random): AnyRequest {
  if (chance(random, 0.15)) return { verb: "session.delete", request: session };
  if (chance(random, 0.15)) return { verb: "session.store", request: session };
  return { verb: "session.append", request: { ...session, data } };
}

function settingsOf(plan: QueuePlan): QueueSettings {
  const { name: _, partition: _1, byDeath: _2, priorities: _3, ...settings } = plan;
  return settings;
}

function leasesOf(held: readonly HeldTask[]): { queue: string; leases: Lease[] } {
  const leases = held.map(({ task, lease }) => ({ task, lease }));
  return { queue: must(held[0]).queue.name, leases };
}

function ack(held: readonly HeldTask[]): AnyRequest {
  return { verb: "queue.ack", request: leasesOf(held) };
}

/** Removes up to `maxCount` other held tasks of the same queue, each task at most once. */
function takeOut(held: HeldTask[], { queue, task }: HeldTask, maxCount: number): HeldTask[] {
  const taken: HeldTask[] = [];
  for (let at = held.length - 1; at >= 0 && taken.length < maxCount; at--) {
    const heldTask = must(held[at]);
    if (
      heldTask.queue !== queue ||
      heldTask.task === task ||
      taken.some((one) => one.task === heldTask.task)
    )
      continue;
    taken.push(heldTask);
    held.splice(at, 1);
  }
  return taken;
}
