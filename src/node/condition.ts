/** Tracks why a node rejects operations. If several reasons apply, the most severe is reported. */
import { limits } from "../base/limits.ts";
import type { MemberShortage, MemberShortages } from "../cluster/cluster-parts.ts";
import { growthRanks } from "../machines/growth.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import type { WriteRefusal } from "../partition/proposal-target.ts";
import type { DiskSpace } from "../wal/wal-options.ts";
import type { NodeLifecycle } from "./lifecycle.ts";

export type Condition = "serving" | "diskfull" | "draining" | "stopped";

export interface MemoryRefusals {
  /** Set while any live member is at its memory limit. */
  readonly anywhere: WriteRefusal | undefined;
  /** Set if partitions differ: in a spread cluster, or if the rows of one are near their limit. */
  readonly byPartition?: readonly (WriteRefusal | undefined)[] | undefined;
}

const draining = errorOutcome("SHUTTINGDOWN", "the node is stopping", 1_000);
const stopped = errorOutcome("STOPPED", "the node has stopped");

export class NodeCondition {
  readonly #onChange: () => void;
  readonly #lifecycle: Pick<NodeLifecycle, "phase" | "hasEnded">;
  #space: DiskSpace | undefined;
  #memoryFull: MemoryRefusals = { anywhere: undefined };
  /** By partition: what the disks of its members refuse. */
  #membersFull: readonly (WriteRefusal | undefined)[] = [];
  #forming: WriteRefusal | undefined;

  /** `onChange` is called whenever a reason other than the phase may have changed. */
  constructor(lifecycle: Pick<NodeLifecycle, "phase" | "hasEnded">, onChange: () => void) {
    this.#lifecycle = lifecycle;
    this.#onChange = onChange;
  }

  get current(): Condition {
    if (this.#lifecycle.hasEnded) return "stopped";
    if (this.#lifecycle.phase === "draining") return "draining";
    return this.diskFull ? "diskfull" : "serving";
  }

  /** Why operations are rejected, or `undefined` if they are accepted. */
  get refusal(): WriteRefusal | undefined {
    return stricter(this.#ownRefusal, this.#memoryFull.anywhere);
  }

  /** Like {@link refusal}, but for the operations of one partition. */
  refusalIn(partition: number): WriteRefusal | undefined {
    const { anywhere, byPartition } = this.#memoryFull;
    return stricter(
      stricter(this.#membersFull[partition], this.#ownRefusal),
      byPartition === undefined ? anywhere : byPartition[partition],
    );
  }

  get #ownRefusal(): WriteRefusal | undefined {
    if (this.#lifecycle.phase === "draining") return { outcome: draining, admits: undefined };
    if (this.#lifecycle.hasEnded) return { outcome: stopped, admits: undefined };
    const space = this.#space;
    if (space === undefined) return this.#forming;
    return stricter(diskRefusal(space), this.#forming);
  }

  get space(): DiskSpace | undefined {
    return this.#space;
  }

  get diskFull(): boolean {
    return this.#space !== undefined;
  }

  setDiskSpace(space: DiskSpace): void {
    this.#space = space.level === "enough" ? undefined : space;
    this.#onChange();
  }

  setShortages(shortages: MemberShortages): void {
    this.#membersFull = shortages.map((each) => each && membersRefusal(each));
    this.#onChange();
  }

  /** Does not affect {@link current}, readiness or leadership. */
  setMemoryFull(refusals: MemoryRefusals): void {
    this.#memoryFull = refusals;
    this.#onChange();
  }

  /**
   * See `Roster.expected`. A write stored only on the founding node would be lost with its disk.
   */
  setExpectedNodes(count: number | undefined): void {
    if ((count === undefined) === (this.#forming === undefined)) return;
    const text = `the cluster is being created, and accepts writes once all ${count} nodes have joined and have their replicas`;
    const outcome = errorOutcome("NOQUORUM", text, 250);
    this.#forming = count === undefined ? undefined : { outcome, admits: growthRanks.none };
    this.#onChange();
  }
}

/** Combines two reasons. The first is reported, unless the second admits less. */
function stricter(first?: WriteRefusal, second?: WriteRefusal): WriteRefusal | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  const chosen = (second.admits ?? -1) < (first.admits ?? -1) ? second : first;
  const admitsBegun = [first, second].every(
    (each) => each.admits === growthRanks.finishing || each.admitsBegun === true,
  );
  return { ...chosen, admitsBegun, disk: chosen.disk ?? first.disk ?? second.disk };
}

function diskRefusal(space: DiskSpace, outcome = diskFull(space)): WriteRefusal {
  const {
    level,
    leasesMaxCount,
    isAtEnd = false,
    refusesFailures = false,
    fitsResults = false,
  } = space;
  if (level === "none") return { outcome, admits: undefined };
  const disk =
    leasesMaxCount === undefined
      ? undefined
      : { outcome, leasesMaxCount, refusesFailures, isAtEnd };
  if (isAtEnd) return { outcome, admits: growthRanks.none, disk };
  // Workers can drain a queue only if they can start, and their results are stored.
  const admits = fitsResults ? growthRanks.finishing : growthRanks.settings;
  return { outcome, admits, admitsBegun: space.fitsBegun === true, disk };
}

function membersRefusal({ space, names }: MemberShortage): WriteRefusal {
  const isBlocked = space.level === "none";
  const remedy = isBlocked ? "free space there, or enlarge the volumes" : remedyOf(space);
  const text = `disk space is below the reserve on ${names}, which the cluster needs for a majority; ${remedy}`;
  // This node's own log can grow, so it goes on serving.
  const step: DiskSpace = isBlocked ? { ...space, level: "short", isAtEnd: true } : space;
  return diskRefusal(step, errorOutcome("DISKFULL", text, limits.diskCheckEveryMs));
}

function remedyOf({ level, isAtEnd, leasesMaxCount }: DiskSpace): string {
  if (level === "none") return "free space on it, or enlarge the volume";
  if (isAtEnd === true) return "purge or delete data, or enlarge the volume";
  const working = "reads, pops, acknowledgements and deletions still work";
  if (leasesMaxCount === undefined) return working;
  return `${working}, but failures are limited, and a queue leases at most ${leasesMaxCount} tasks`;
}

function diskFull(space: DiskSpace): ErrorOutcome {
  const { freeBytes, neededBytes } = space;
  const free = `${freeBytes} bytes are free on the data disk`;
  let cause =
    freeBytes < neededBytes
      ? `${free}, but new data needs ${neededBytes} (see disk-reserve-bytes)`
      : `${free}, but the operating system rejects writes: a quota is exceeded or no inodes are left (see df -i)`;
  if (freeBytes === Infinity) cause = "the data disk reports no size, and has no space left";
  return errorOutcome("DISKFULL", `${cause}; ${remedyOf(space)}`, limits.diskCheckEveryMs);
}
