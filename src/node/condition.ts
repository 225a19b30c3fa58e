/** How a node is: one reason to refuse operations at a time, the gravest. */
import { limits } from "../base/limits.ts";
import { growths } from "../machines/growth.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import type { WriteRefusal } from "../partition/proposing.ts";
import type { DiskSpace } from "../wal/wal-options.ts";

export type Condition = "serving" | "diskfull" | "draining" | "stopped";

const draining = errorOutcome("SHUTTINGDOWN", "the node is stopping", 1_000);
const stopped = errorOutcome("STOPPED", "the node has stopped");

export class NodeCondition {
  readonly #refuse: (refusal: WriteRefusal | undefined) => void;
  #life: "serving" | "draining" | "stopped" = "serving";
  #space: DiskSpace | undefined;
  #memoryFull: WriteRefusal | undefined;
  #forming: WriteRefusal | undefined;

  /** `refuse` is told why operations are to be refused from now on; `undefined` = they are not. */
  constructor(refuse: (refusal: WriteRefusal | undefined) => void) {
    this.#refuse = refuse;
  }

  get current(): Condition {
    return this.#life === "serving" && this.diskFull ? "diskfull" : this.#life;
  }

  /** Why operations are refused; `undefined`: they are not. */
  get refusal(): WriteRefusal | undefined {
    if (this.#life === "draining") return { outcome: draining, admits: undefined };
    if (this.#life === "stopped") return { outcome: stopped, admits: undefined };
    const space = this.#space;
    if (space === undefined) return this.#forming ?? this.#memoryFull;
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
    this.#settle();
  }

  /** Changes neither {@link current} nor readiness nor leadership. */
  setMemoryFull(refusal: WriteRefusal | undefined): void {
    this.#memoryFull = refusal;
    this.#settle();
  }

  /** See `Roster.expected`. A write to the founder alone would be lost with its disk. */
  setExpectedNodes(count: number | undefined): void {
    if ((count === undefined) === (this.#forming === undefined)) return;
    const text = `the cluster is being created, and accepts writes once all ${count} nodes of --join have joined`;
    const outcome = errorOutcome("NOQUORUM", text, 250);
    this.#forming = count === undefined ? undefined : { outcome, admits: growths.none };
    this.#settle();
  }

  drain(): void {
    if (this.#life !== "stopped") this.#life = "draining";
    this.#settle();
  }

  stop(): void {
    this.#life = "stopped";
    this.#settle();
  }

  #settle(): void {
    this.#refuse(this.refusal);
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
