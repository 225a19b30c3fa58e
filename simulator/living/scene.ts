/** A scene: a few jobs, their workers, and one kind of trouble for those workers. */
import { type Random, chance } from "../../src/base/random.ts";
import { pick } from "../draws.ts";

export interface Scene {
  /** Of its queue, session kind or workflow. */
  readonly name: string;
  readonly kind: "tasks" | "batches" | "sessions" | "steps";
  /** An `instance` embeds one of the nodes that share a database. */
  readonly place: "network" | "directory" | "embedded" | "instance";
  /**
   * - `cuts`: connections break, for less than the grace and the lease.
   * - `block`: the handlers of some jobs block their process for longer than the lease, each time.
   * - `timeout`: one does so only the first time, and for longer than its timeout.
   * - `sleep`: the first worker's machine is suspended, and may lose its connection.
   * - `pause`: only that worker's process is.
   * - `stop`, `close`, `kill`: that worker ends in this way.
   */
  readonly fault: "cuts" | "block" | "timeout" | "sleep" | "pause" | "stop" | "close" | "kill";
  /** How long a block, sleep or pause lasts. */
  readonly stallMs: number;
  readonly workersCount: number;
  /** Whether the last worker runs in the process that owns the directory. */
  readonly hasOwner: boolean;
  /** Whether the jobs wait before the workers start, so that one delivery has several. */
  readonly hasBacklog: boolean;
  readonly concurrency: number;
  readonly prefetch: number | undefined;
  readonly attempts: number;
  /** Or the silence timeout. */
  readonly leaseMs: number;
  readonly timeoutMs: number | undefined;
  readonly jobs: readonly Job[];
}

export interface Job {
  readonly group: string | undefined;
  /** How long its handler waits, before it may block. With 0 it never yields. */
  readonly waitMs: number;
  readonly blocks: boolean;
  /** It is added during the stall, after the leases have expired. */
  readonly isLate: boolean;
}

export type JobEnd =
  | { readonly isDone: true }
  | { readonly isDone: false; readonly reason: string | undefined };

const faults = {
  network: ["cuts", "cuts", "block", "block", "block", "sleep", "stop", "close", "kill"],
  directory: ["block", "block", "block", "timeout", "sleep", "pause", "stop", "close", "kill"],
  embedded: ["block", "block", "sleep", "stop", "close"],
  instance: ["block"],
} as const;

/**
 * In leases. Over a network none is near a power of two, where a block would end together with a
 * doubled lease. In a directory, one leaves a delivery only just enough time to start.
 */
const stallFactors = {
  network: [1.5, 3, 5],
  directory: [0.995, 1.5, 3, 5],
  embedded: [0.995, 3],
  instance: [1.5, 3, 5],
};

/** Whether the worker stands still, and keeps its right to its work. */
export function isStall({ fault }: Pick<Scene, "fault">): boolean {
  return fault === "block" || fault === "sleep" || fault === "pause";
}

/** Whether the node runs on the workers' machine, and no other node can take their work. */
export function isLocal({ place }: Scene): boolean {
  return place === "directory" || place === "embedded";
}

export function drawScene(
  random: Random,
  { name, place, hostsCount }: Pick<Scene, "name" | "place"> & { readonly hostsCount: number },
): Scene {
  const kind = pick(random, ["tasks", "tasks", "batches", "sessions", "steps"] as const);
  const fault = pick<Scene["fault"]>(random, faults[place]);
  const stalls = isStall({ fault });
  const needsSuccessor = !stalls && fault !== "cuts";
  const leaseMs = stalls || fault === "timeout" ? 3_000 : 30_000;
  const hasGroups = (kind === "tasks" || kind === "batches") && chance(random, 0.5);
  const blockers: readonly number[] =
    fault === "block"
      ? pick(random, [[0], [1], [3], [0, 1], [0, 2]])
      : fault === "timeout"
        ? [1]
        : [];
  const jobs = Array.from({ length: 8 }, (_, number) => ({
    group: hasGroups ? pick(random, ["a", "b", "c"]) : undefined,
    waitMs: pick(random, fault === "cuts" ? [0, 300, 3_000] : [0, 20, 400]),
    blocks: blockers.includes(number),
    isLate: stalls && number >= 6,
  }));
  return {
    name,
    kind,
    place,
    fault,
    stallMs: leaseMs * (fault === "timeout" ? 5 : pick(random, stallFactors[place])),
    workersCount: Math.min(
      pick(random, needsSuccessor ? [2] : [1, 1, 2, 3]),
      place === "instance" ? hostsCount : Infinity,
    ),
    hasOwner: place === "directory" && fault !== "timeout" && chance(random, 0.4),
    hasBacklog: chance(random, 0.5),
    concurrency: pick(random, [1, 3]),
    prefetch: chance(random, 0.5) ? 6 : undefined,
    attempts: kind !== "steps" && fault !== "timeout" && chance(random, 0.35) ? 1 : 20,
    leaseMs,
    timeoutMs: fault === "timeout" ? 2_000 : undefined,
    jobs,
  };
}
