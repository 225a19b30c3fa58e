/** How a node is: one reason to refuse operations at a time, the gravest. */
import { limits } from "../base/limits.ts";
import { growths } from "../machines/growth.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import type { WriteRefusal } from "../partition/proposing.ts";
import type { DiskSpace } from "../wal/wal-options.ts";

export type Condition = "serving" | "diskfull" | "draining" | "stopped";

export interface MemoryRefusals {
  /** Set while any live member is full. */
  readonly anywhere: WriteRefusal | undefined;
  /** Set once the cluster has been spread: only a partition's own holders count for it. */
  readonly byPartition?: readonly (WriteRefusal | undefined)[] | undefined;
}

const draining = errorOutcome("SHUTTINGDOWN", "the node is stopping", 1_000);
const stopped = errorOutcome("STOPPED", "the node has stopped");

export class NodeCondition {
  readonly #onChange: () => void;
  #life: "serving" | "draining" | "stopped" = "serving";
  #space: DiskSpace | undefined;
  #memoryFull: MemoryRefusals = { anywhere: undefined };
  #forming: WriteRefusal | undefined;

  /** `onChange` is called when the refusals may have changed. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  get current(): Condition {
    return this.#life === "serving" && this.diskFull ? "diskfull" : this.#life;
  }

  /** Why operations are refused; `undefined`: they are not. */
  get refusal(): WriteRefusal | undefined {
    return this.#ownRefusal ?? this.#memoryFull.anywhere;
  }

  /** As {@link refusal}, for the operations of one partition. */
  refusalIn(partition: number): WriteRefusal | undefined {
    const { anywhere, byPartition } = this.#memoryFull;
    return this.#ownRefusal ?? (byPartition === undefined ? anywhere : byPartition[partition]);
  }

  get #ownRefusal(): WriteRefusal | undefined {
    if (this.#life === "draining") return { outcome: draining, admits: undefined };
    if (this.#life === "stopped") return { outcome: stopped, admits: undefined };
    const space = this.#space;
    if (space === undefined) return this.#forming;
    return { outcome: diskFull(space), admits: space.level === "short" ? growths.none : undefined };
  }

  get diskFull(): boolean {
    return this.#space !== undefined;
  }

  get stopped(): boolean {
    return this.#life === "stopped";
  }

  setDiskSpace(space: DiskSpace): void {
    this.#space = space.level === "enough" ? undefined : space;
    this.#onChange();
  }

  /** Changes neither {@link current} nor readiness nor leadership. */
  setMemoryFull(refusals: MemoryRefusals): void {
    this.#memoryFull = refusals;
    this.#onChange();
  }

  /** See `Roster.expected`. A write to the founder alone would be lost with its disk. */
  setExpectedNodes(count: number | undefined): void {
    if ((count === undefined) === (this.#forming === undefined)) return;
    const text = `the cluster is being created, and accepts writes once all ${count} nodes have joined and have their replicas`;
    const outcome = errorOutcome("NOQUORUM", text, 250);
    this.#forming = count === undefined ? undefined : { outcome, admits: growths.none };
    this.#onChange();
  }

  drain(): void {
    if (this.#life !== "stopped") this.#life = "draining";
    this.#onChange();
  }

  stop(): void {
    this.#life = "stopped";
    this.#onChange();
  }
}

function diskFull({ level, freeBytes, neededBytes }: DiskSpace): ErrorOutcome {
  const goesOn =
    level === "short" ? "reads, pops, acknowledgements and deletions go on" : "reads go on";
  const free = `${freeBytes} bytes are free on the disk of the data`;
  const cause =
    freeBytes < neededBytes
      ? `${free}, and new data needs ${neededBytes} (see disk-reserve-bytes)`
      : `${free}, and the system refuses writes all the same: a quota is used up, or there are too many files (df -i)`;
  return errorOutcome("DISKFULL", `${cause}; ${goesOn}`, limits.diskCheckEveryMs);
}
