/**
 * Keeps a node under its memory limit (docs/memory.md). Nothing is evicted: writes are refused
 * before the log, by the growth of their operations.
 *
 *     80 %    a warning; sparse slabs are compacted
 *     100 %   new data is refused, until the data is below 95 % again
 *     105 %   the reserve is used up: results and steps of sessions are refused too
 *
 * Every member holds all partitions, so a node also applies the budgets of the other live members.
 */
import type { Clock } from "../base/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { sizeText } from "../base/size.ts";
import type { ClusterView, MemoryBudget, MemoryReport } from "../cluster/cluster-view.ts";
import type { Documents } from "../documents/documents.ts";
import { type Growth, growths } from "../machines/growth.ts";
import { errorOutcome } from "../machines/outcome.ts";
import type { PipelineLoad } from "../partition/gather.ts";
import type { Partition } from "../partition/partition.ts";
import type { WriteRefusal } from "../partition/proposing.ts";
import {
  type MemoryOptions,
  type MemoryUse,
  budgetOf,
  fillRatio,
  withResident,
} from "./memory-budget.ts";

/** The node, as its limit sees it. */
interface LimitedNode {
  readonly partitions: readonly Partition[];
  readonly documents: Documents;
  readonly load: PipelineLoad;
  readonly cluster: ClusterView;
  readonly identity: { readonly name: string };
  readonly requests: { readonly isAlone: boolean };
  checkpoint(): Promise<boolean>;
}

interface MemoryLimitParts {
  readonly node: LimitedNode;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Absent: this node has no limit, and only those of other members apply. */
  readonly options: MemoryOptions | undefined;
  readonly refuse: (refusal: WriteRefusal | undefined) => void;
}

/** How full one member is. */
interface Fill {
  readonly name: string;
  readonly limitBytes: number;
  readonly ratio: number;
}

const warnRatio = 0.8;
const resumeRatio = 0.95;
const reserveRatio = 1.05;
/** Growth between two measurements. */
const stepBytes = 262_144;

export class MemoryLimit {
  readonly budget: MemoryBudget | undefined;
  /** The memory of partitions and documents at the last measurement. */
  dataBytes = 0;
  /** This node's data as a share of what its limit allows. */
  ratio = 0;
  readonly #parts: MemoryLimitParts;
  #isFull = false;
  #fullest: Fill | undefined;
  #admits: Growth = growths.data;
  #measuredSize = 0;
  #isReclaiming = false;
  #hasWarned = false;

  constructor(parts: MemoryLimitParts) {
    this.#parts = parts;
    this.budget = parts.options && budgetOf(parts.options);
  }

  /** Whether new data is refused, for this node's sake or another's. */
  get refuses(): boolean {
    return this.#admits < growths.data;
  }

  /** For the other members. */
  get report(): MemoryReport | undefined {
    return this.budget && { ...this.budget, isFull: this.#isFull };
  }

  get warning(): string | undefined {
    if (this.#fullest === undefined || this.#fullest.ratio < warnRatio) return undefined;
    const { name, limitBytes, ratio } = this.#fullest;
    const state = this.refuses ? "full" : `${Math.floor(ratio * 100)} % full`;
    const data = `${sizeText(this.dataBytes)} of data`;
    return `the memory of ${name} is ${state}: ${data}, and a limit (max-memory) of ${sizeText(limitBytes)}`;
  }

  /** The bound of a buffer of requests or answers: `maxBytes`, or its share of a small limit. */
  bufferBytes(maxBytes: number, share: number): number {
    return Math.min(maxBytes, Math.floor(share * (this.budget?.limitBytes ?? Infinity)));
  }

  /** Called after each turn, so it only compares counters unless the data has grown or shrunk. */
  turnEnded(): void {
    if (Math.abs(this.#size - this.#measuredSize) >= stepBytes) this.#measure();
  }

  /** Called at the start and then every second. */
  tick(): void {
    this.#measure();
    const { warning } = this;
    if (warning !== undefined && !this.#hasWarned) this.#parts.logger.warn({}, warning);
    this.#hasWarned = warning !== undefined;
    if (this.ratio < warnRatio || this.#isReclaiming) return;
    this.#isReclaiming = true;
    void this.#reclaim().finally(() => (this.#isReclaiming = false));
  }

  get #size(): number {
    const { partitions, load, documents } = this.#parts.node;
    let bytes = load.bytes + documents.counters.writtenBytes;
    for (const { state } of partitions) bytes += state.slab.memoryBytes;
    return bytes;
  }

  #measure(): void {
    const { node, options } = this.#parts;
    const use = this.#use();
    const full = this.refuses ? resumeRatio : 1;
    const fills: Fill[] = [];
    this.#measuredSize = this.#size;
    this.dataBytes = use.dataBytes;
    if (this.budget !== undefined) {
      const ratio = fillRatio(this.budget, use);
      const own = options?.ownProcess;
      const spareBytes = Math.max(0, this.budget.dataBytes - use.dataBytes);
      const maxBytes = this.budget.limitBytes / 16 + spareBytes / 4;
      own?.boundGarbage({ dataBytes: use.dataBytes, maxBytes });
      const resident = 2 * ratio < warnRatio ? 0 : (own?.residentBytes() ?? 0);
      this.ratio = withResident(ratio, this.budget, resident);
      this.#isFull = this.ratio >= (this.#isFull ? resumeRatio : 1);
      fills.push({
        name: node.identity.name,
        limitBytes: this.budget.limitBytes,
        ratio: this.ratio,
      });
    }
    // A peer's own verdict arrives up to two seconds late, and much can be written in that time.
    for (const { name, memory, isUp, isSelf } of node.cluster.nodes()) {
      if (isSelf || !isUp || memory === undefined) continue;
      const ratio = Math.max(fillRatio(memory, use), memory.isFull ? 1 : 0);
      fills.push({ name, limitBytes: memory.limitBytes, ratio });
    }
    this.#fullest = fills.toSorted((a, b) => b.ratio - a.ratio)[0];
    const ratio = this.#fullest?.ratio ?? 0;
    if (ratio >= reserveRatio) this.#admit(growths.settings);
    else this.#admit(ratio >= full ? growths.finishing : growths.data);
  }

  #use(): MemoryUse {
    const { partitions, documents, load, requests } = this.#parts.node;
    const sizes = partitions.map(({ state, stack }) => state.memoryBytes + stack.indexBytes);
    return {
      // Operations in flight were admitted, and will be applied.
      dataBytes: sizes.reduce((sum, bytes) => sum + bytes, documents.memoryBytes + load.bytes),
      transferBytes: requests.isAlone ? 0 : Math.max(...sizes),
    };
  }

  #admit(admits: Growth): void {
    if (admits === this.#admits) return;
    const { logger, refuse } = this.#parts;
    const wasRefusing = this.refuses;
    this.#admits = admits;
    if (!this.refuses) {
      logger.info({}, "memory is available again; new data is accepted");
      return refuse(undefined);
    }
    const remedy = "work off or delete data, or raise the limit; reads, pops and deletions go on";
    const text = `${this.warning}; ${remedy}`;
    if (!wasRefusing) logger.error({}, text);
    refuse({ outcome: errorOutcome("MEMORYFULL", text, limits.memoryRetryAfterMs), admits });
  }

  /** Deleted rows and the recent changes of documents stay in memory until a checkpoint. */
  async #reclaim(): Promise<void> {
    const { node, clock } = this.#parts;
    const hasChanges = node.partitions.some(({ state }) => state.changedRows > 0);
    if (node.documents.hasTail || (this.#isFull && hasChanges)) await node.checkpoint();
    for (const { state } of node.partitions) await state.compact(clock);
  }
}
