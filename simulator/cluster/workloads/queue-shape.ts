/** The shape of a run's load on queues: the queues, their policies, and the rates of actions. */
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import type {
  QueueImplementation,
  QueueOrder,
  QueueSettings,
} from "../../../src/protocol/results/queue-results.ts";
import type { Int64 } from "../../../src/protocol/verbs/requests.ts";
import { share, pick } from "../../draws.ts";

/** A queue of the run and its settings, which never change. */
export interface QueuePlan extends QueueSettings {
  readonly name: string;
  readonly partition: number;
  readonly implementation: QueueImplementation;
  readonly order: QueueOrder;
  readonly leaseMs: number;
  readonly maxDeliveries: number;
  /** Whether the first dead letter creates the queue, instead of a client. */
  readonly byDeath: boolean;
  /** The priorities that clients push. Empty for a queue that receives only dead letters. */
  readonly priorities: readonly Int64[];
}

/** Shares are from 0 to 1. */
export interface QueueShape {
  readonly queuesPerPartition: number;
  /** 1 chooses queues uniformly; higher values favour the first ones. */
  readonly skew: number;
  /** The share of pushes among the actions of an idle client; the rest are pops. */
  readonly pushes: number;
  readonly pushMaxAtOnce: number;
  readonly popMaxCount: number;
  /** The share of pops that wait, and how long. */
  readonly waits: number;
  readonly waitMaxMs: number;
  /** The chances for a held task, each time its client acts. */
  readonly acks: number;
  readonly nacks: number;
  readonly extends: number;
  readonly forgets: number;
  readonly groups: number;
  /** The share of pushes that are delayed. */
  readonly delays: number;
  readonly delayMaxMs: number;
  readonly expiries: number;
  readonly dedups: number;
  readonly payloadMaxBytes: number;
  /** The share of writes that have a request id. */
  readonly ids: number;
  /** The share of pops whose tasks are not tied to a connection. */
  readonly detached: number;
  /** The share of actions that end the client's connections. */
  readonly leaves: number;
  readonly pauses: number;
  /** The share of actions that purge a queue or revive its dead. */
  readonly sweeps: number;
}

export function drawQueueShape(random: Random): QueueShape {
  return {
    queuesPerPartition: pick(random, [1, 1, 2, 3]),
    skew: pick(random, [1, 2]),
    pushes: pick(random, [0.35, 0.5, 0.5, 0.65]),
    pushMaxAtOnce: pick(random, [1, 1, 3, 10]),
    popMaxCount: pick(random, [1, 1, 3, 10]),
    waits: chance(random, 0.5) ? 0 : 0.5,
    waitMaxMs: pick(random, [100, 1_000]),
    acks: pick(random, [0.3, 0.6, 0.8]),
    nacks: share(random, 0.3),
    extends: share(random, 0.15),
    forgets: share(random, 0.15),
    groups: share(random, 0.3),
    delays: share(random, 0.3),
    delayMaxMs: pick(random, [300, 2_000]),
    expiries: share(random, 0.15),
    dedups: share(random, 0.3),
    payloadMaxBytes: pick(random, [6, 40, 200]),
    ids: pick(random, [0, 0.5, 0.9, 1]),
    detached: share(random, 0.5),
    leaves: share(random, 0.04),
    pauses: chance(random, 0.2) ? 0.02 : 0,
    sweeps: chance(random, 0.2) ? 0.02 : 0,
  };
}

/** The queues of a run. `tags`: one for each partition. */
export function drawQueues(
  random: Random,
  shape: QueueShape,
  tags: readonly string[],
): QueuePlan[] {
  const plans: QueuePlan[] = [];
  for (const [partition, tag] of tags.entries()) {
    for (let i = 0; i < shape.queuesPerPartition; i++) {
      const name = `{${tag}}q${i}`;
      const mortal = chance(random, 0.5);
      const deadLetter = mortal && chance(random, 0.6) ? `${name}.dead` : null;
      const plan = drawQueue(random, { name, partition, mortal, deadLetter });
      plans.push(plan);
      if (deadLetter !== null) plans.push(drawDeadLetter(random, deadLetter, plan));
    }
  }
  return plans;
}

function drawQueue(
  random: Random,
  parts: { name: string; partition: number; mortal: boolean; deadLetter: string | null },
): QueuePlan {
  const { name, partition, mortal, deadLetter } = parts;
  const implementation = must((["fifo", "priority", "range"] as const)[randomBelow(random, 3)]);
  const edges = chance(random, 0.2);
  const low = edges ? [-(2n ** 63n), -9, 0, 2n ** 63n - 1n] : [-2, 0, 1, 5];
  const priorities = { fifo: [0], priority: low, range: [-1, 0, 1, 2] }[implementation];
  return {
    name,
    partition,
    implementation,
    order: chance(random, 0.5) ? "lowest" : "highest",
    ...(implementation === "range" ? { priorityMin: -1, priorityMax: 3 } : {}),
    maxSize: chance(random, 0.25) ? pick(random, [1, 5, 20]) : null,
    leaseMs: pick(random, [200, 500, 1_500, 3_000]),
    maxDeliveries: mortal ? pick(random, [1, 2, 3]) : 0,
    deadLetter,
    dedupMs: pick(random, [200, 1_000, 60_000]),
    byDeath: false,
    priorities,
  };
}

/** A dead-letter queue, created by its first dead letter or earlier by a client. */
function drawDeadLetter(random: Random, name: string, home: QueuePlan): QueuePlan {
  return {
    name,
    partition: home.partition,
    implementation: "priority",
    order: "lowest",
    leaseMs: 500,
    maxDeliveries: limits.deliveriesDefaultCount,
    deadLetter: null,
    byDeath: chance(random, 0.5),
    priorities: [],
  };
}
