/** Load on queues whose tasks have keys. Few keys are used, so most pushes meet an earlier task. */
import { limits } from "../../../src/base/limits.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { PushFields } from "../../../src/protocol/push-rules.ts";
import type { AnyRequest, Lease } from "../../../src/protocol/verbs/requests.ts";
import { pick } from "../../draws.ts";
import { checkKeys } from "../checkers/key-checks.ts";
import type { CheckReport, EndState, MachineWorkload } from "./machine-workload.ts";
import type { Request } from "./request.ts";
import type { StateBook } from "./state-book.ts";
import { StateLook } from "./state-look.ts";
import type { StatePlan } from "./state-request.ts";

interface KeyedQueue {
  readonly queue: string;
  readonly partition: number;
  /** Deliveries that no client has settled yet; any client may. */
  readonly held: Lease[];
  isCreated: boolean;
}

const leaseMs = 1_000;
/** Longer than any delay, so a queue without leases that stays silent for this long is drained. */
const drainedMs = 3_000;
/** Shorter than a client's timeout. */
const drainWaitMs = 100;

export class KeyWorkload implements MachineWorkload {
  readonly #book: StateBook;
  readonly #random: Random;
  readonly #queues: readonly KeyedQueue[];
  readonly #hasUpgrade: boolean;

  constructor(random: Random, book: StateBook, hasUpgrade: boolean) {
    this.#hasUpgrade = hasUpgrade;
    this.#book = book;
    this.#random = random;
    this.#queues = book.tags.map((tag, partition) => ({
      queue: `{${tag}}keyed`,
      partition,
      held: [],
      isCreated: false,
    }));
  }

  next(client: number, random: Random): readonly Request[] {
    const played = pick(random, this.#queues);
    const step = stepOf(played, random);
    // No such lease exists, so the group undoes its first step.
    const check = {
      verb: "queue.check",
      request: { queue: played.queue, leases: [{ task: 1, lease: 1 }] },
    } as const;
    const group = played.isCreated && step.verb !== "queue.pop" && chance(random, 0.1);
    const steps = group ? [step, check] : [step];
    const detached = chance(random, 0.5);
    const requestId = step.verb === "queue.pop" ? undefined : this.#book.requestId(this.#random);
    return [this.#request(played, { client, steps, group, detached, requestId })];
  }

  last(): readonly Request[] {
    return [];
  }

  drain(perform: (request: Request, done: () => void) => void, done: () => void): void {
    const left = this.#queues.filter(({ isCreated }) => isCreated);
    let silentMs = 0;
    const work = (): void => {
      const played = left.at(-1);
      if (played === undefined) return done();
      const { queue, held } = played;
      const step: AnyRequest =
        held.length > 0
          ? { verb: "queue.ack", request: { queue, leases: held.splice(0, limits.takeMaxCount) } }
          : {
              verb: "queue.pop",
              request: { queue, count: 4, waitMs: drainWaitMs, leaseMs: 60_000 },
            };
      // It has no request id, because the book makes some that a node must refuse.
      const request = this.#request(played, { client: 0, steps: [step], detached: true });
      perform(request, () => {
        silentMs = step.verb === "queue.pop" && held.length === 0 ? silentMs + drainWaitMs : 0;
        if (silentMs < drainedMs) return work();
        silentMs = 0;
        // A pop without an answer may hold a lease that several expiries have doubled.
        const look = new StateLook(played.partition, (partition) => openCount(partition, queue));
        perform(look, () => {
          if (look.found === 0) left.pop();
          work();
        });
      });
    };
    work();
  }

  check(end: EndState): CheckReport {
    for (const { queue, partition } of this.#queues.filter(({ isCreated }) => isCreated)) {
      const own = this.#book.calls.filter((call) => call.partition === partition);
      for (const { stack } of end.replicas(partition))
        checkKeys(queue, own, stack.queues, this.#hasUpgrade);
    }
    return this.#book.report();
  }

  #request(played: KeyedQueue, plan: Omit<StatePlan, "partition">): Request {
    return this.#book.request({ ...plan, partition: played.partition }, ({ answers }) => {
      const outcome = answers[0]?.outcome;
      if (outcome?.kind === "queue") played.isCreated = true;
      if (outcome?.kind === "tasks")
        for (const { task, lease } of outcome.tasks) played.held.push({ task, lease });
    });
  }
}

/** The leased tasks, and those that a pop would get, since a lease may just have ended. */
function openCount({ stack: { queues } }: Partition, queue: string): number {
  return queues.leasedCount(queue) + queues.readyCount(queue);
}

function stepOf({ queue, held, isCreated }: KeyedQueue, random: Random): AnyRequest {
  if (!isCreated) {
    const kept = { keepMs: limits.keepMaxMs, keepValues: true };
    return {
      verb: "queue.create",
      request: { queue, leaseMs, maxDeliveries: 0, ifAbsent: true, ...kept },
    };
  }
  const delayMs = pick(random, [0, 0, 200]);
  if (held.length > 0 && chance(random, 0.3)) {
    const leases = held.splice(randomBelow(random, held.length), 1);
    if (chance(random, 0.5)) return { verb: "queue.ack", request: { queue, leases } };
    const failure = { reason: "failed", stack: "Error: failed\n    at work" };
    return {
      verb: "queue.nack",
      request: { queue, leases, delayMs, dead: chance(random, 0.2), ...failure },
    };
  }
  if (chance(random, 0.4)) return { verb: "queue.pop", request: { queue, count: 4 } };
  const key = pick(random, ["a", "a", "b", "c"]);
  const ifExists = chance(random, 0.7) ? "replace" : "keep";
  const group = chance(random, 0.2) ? { group: pick(random, ["g", "h"]) } : {};
  const rules = key !== "a" ? rulesOf(key, ifExists) : {};
  return {
    verb: "queue.push",
    request: { queue, payload: Buffer.of(1), key, ifExists, delayMs, ...group, ...rules },
  };
}

/** The dedup id equals the key, and a replacement has none, so that the checks of keys still hold. */
function rulesOf(key: string, ifExists: PushFields["ifExists"]): PushFields {
  const kept =
    key === "b" ? { keepDoneCount: 2, keepDead: false } : { keepDone: false, keepDeadCount: 1 };
  const dedup = key === "b" ? { dedupUntilEnd: true } : { dedupForMs: leaseMs, dedupExtend: true };
  return { metadata: key, ...kept, ...(ifExists === "keep" && { dedup: key, ...dedup }) };
}
