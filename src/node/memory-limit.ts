/**
 * Keeps a node under its memory limit (docs/operations/memory.md). Nothing is evicted: writes are
 * refused before the log, by the growth of their operations.
 *
 *     80 %    a warning; sparse slabs are compacted
 *     100 %   new data is refused, until the data is below 95 % again
 *     105 %   the reserve is used up: results and steps of sessions are refused too
 *
 * A partition is full when any of its live replicas is, so a node also applies the budgets of the
 * other members. Documents are on all nodes, and any full one stops them.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { sizeText } from "../base/size.ts";
import type {
  ClusterView,
  KnownNode,
  MemoryBudget,
  MemoryReport,
} from "../cluster/cluster-view.ts";
import type { Directory } from "../cluster/directory.ts";
import { bytesOf } from "../cluster/partition-totals.ts";
import type { Documents } from "../documents/documents.ts";
import { type Growth, growths } from "../machines/growth.ts";
import { errorOutcome } from "../machines/outcome.ts";
import type { PipelineLoad } from "../partition/gather.ts";
import type { Partition } from "../partition/partition.ts";
import type { WriteRefusal } from "../partition/proposing.ts";
import type { MemoryRefusals } from "./condition.ts";
import {
  type MemoryOptions,
  type MemoryUse,
  budgetOf,
  fillRatio,
  replicaBytesWithin,
  withResident,
} from "./memory-budget.ts";

/** The node, as its limit sees it. */
interface LimitedNode {
  readonly partitions: readonly Partition[];
  readonly documents: Documents;
  readonly load: PipelineLoad;
  readonly cluster: ClusterView;
  readonly peers: { readonly directory: Pick<Directory, "forwards" | "hasReplica"> };
  readonly identity: { readonly nodeId: number; readonly name: string };
  readonly requests: { readonly isAlone: boolean };
  checkpoint(): Promise<boolean>;
}

interface MemoryLimitParts {
  readonly node: LimitedNode;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Absent: this node has no limit, and only those of other members apply. */
  readonly options: MemoryOptions | undefined;
  readonly refuse: (refusals: MemoryRefusals) => void;
}

/** How full one member is. */
interface Fill {
  readonly node: number;
  readonly name: string;
  /** Unknown for a member that holds other partitions than this node. */
  readonly dataBytes: number | undefined;
  readonly limitBytes: number;
  readonly ratio: number;
}

/** By partition: the memory of the replica, if it is here and has caught up. */
type Sizes = readonly (number | undefined)[];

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
  /** By partition, once the cluster has been spread. */
  #admitsIn: readonly Growth[] = [];
  #sizes: Sizes = [];
  /** The sizes before another member's report arrived. */
  readonly #sizesAt = new WeakMap<MemoryReport, Sizes>();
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
    return this.budget && { ...this.budget, isFull: this.#isFull, ratio: this.ratio };
  }

  /** The largest replica that this node could take without a warning. */
  get spareBytes(): number {
    if (this.budget === undefined) return Infinity;
    return replicaBytesWithin(this.budget, warnRatio - this.ratio);
  }

  get warning(): string | undefined {
    if (this.#fullest === undefined || this.#fullest.ratio < warnRatio) return undefined;
    return this.#describe(this.#fullest, this.refuses);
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
        node: node.identity.nodeId,
        name: node.identity.name,
        dataBytes: use.dataBytes,
        limitBytes: this.budget.limitBytes,
        ratio: this.ratio,
      });
    }
    const before = this.#sizes;
    if (node.peers.directory.forwards)
      this.#sizes = node.partitions.map((each) => (each.serves ? bytesOf(each) : undefined));
    for (const member of node.cluster.nodes()) {
      const { memory } = member;
      if (member.isSelf || !member.isUp || memory === undefined) continue;
      if (!this.#sizesAt.has(memory)) this.#sizesAt.set(memory, before);
      fills.push(this.#fillOf(member, memory, use));
    }
    this.#admit(fills.sort((a, b) => b.ratio - a.ratio));
  }

  /** A peer's own verdict arrives up to two seconds late, and much can be written in that time. */
  #fillOf({ node, name }: KnownNode, memory: MemoryReport, use: MemoryUse): Fill {
    const { directory } = this.#parts.node.peers;
    const { limitBytes } = memory;
    const least = memory.isFull ? 1 : 0;
    if (!directory.forwards) {
      const ratio = Math.max(fillRatio(memory, use), least);
      return { node, name, limitBytes, dataBytes: use.dataBytes, ratio };
    }
    const before = this.#sizesAt.get(memory) ?? [];
    let grownBytes = 0;
    for (const [partition, bytes = 0] of this.#sizes.entries())
      if (directory.hasReplica(node, partition))
        grownBytes += Math.max(0, bytes - (before[partition] ?? bytes));
    const ratio = Math.max((memory.ratio ?? 0) + grownBytes / memory.dataBytes, least);
    return { node, name, limitBytes, dataBytes: undefined, ratio };
  }

  #use(): MemoryUse {
    const { partitions, documents, load, requests } = this.#parts.node;
    const sizes = partitions.map((each) => (each.isAbsent ? 0 : bytesOf(each)));
    return {
      // Operations in flight were admitted, and will be applied.
      dataBytes: sizes.reduce((sum, bytes) => sum + bytes, documents.memoryBytes + load.bytes),
      transferBytes: requests.isAlone ? 0 : Math.max(...sizes),
    };
  }

  /** `fills`: the fullest first. */
  #admit(fills: readonly Fill[]): void {
    const { node, logger, refuse } = this.#parts;
    const { directory } = node.peers;
    const full = fills.filter(({ ratio }) => ratio >= resumeRatio);
    const causes = (directory.forwards ? node.partitions : []).map(({ id }) =>
      full.find((fill) => directory.hasReplica(fill.node, id)),
    );
    const admitsIn = causes.map((cause, at) => admitsOf(cause, this.#admitsIn[at]));
    const admits = admitsOf(fills[0], this.#admits);
    const wasRefusing = this.refuses;
    const isSame = admits === this.#admits && admitsIn.join() === this.#admitsIn.join();
    this.#fullest = fills[0];
    this.#admits = admits;
    this.#admitsIn = admitsIn;
    if (isSame) return;
    const anywhere = this.#refusal(fills[0], admits);
    if (anywhere !== undefined && !wasRefusing) logger.error({}, anywhere.outcome.text);
    if (anywhere === undefined && wasRefusing)
      logger.info({}, "memory is available again; new data is accepted");
    const byPartition = admitsIn.map((each, at) => this.#refusal(causes[at], each));
    refuse({ anywhere, byPartition: directory.forwards ? byPartition : undefined });
  }

  #refusal(cause: Fill | undefined, admits: Growth): WriteRefusal | undefined {
    if (cause === undefined || admits === growths.data) return undefined;
    const remedy = "work off or delete data, or raise the limit; reads, pops and deletions go on";
    const text = `${this.#describe(cause, true)}; ${remedy}`;
    return { outcome: errorOutcome("MEMORYFULL", text, limits.memoryRetryAfterMs), admits };
  }

  #describe({ name, limitBytes, dataBytes, ratio }: Fill, isFull: boolean): string {
    const state = isFull ? "full" : `${Math.floor(ratio * 100)} % full`;
    const data = dataBytes === undefined ? "it has" : `${sizeText(dataBytes)} of data, and`;
    return `the memory of ${name} is ${state}: ${data} a limit (max-memory) of ${sizeText(limitBytes)}`;
  }

  /** Deleted rows and the recent changes of documents stay in memory until a checkpoint. */
  async #reclaim(): Promise<void> {
    const { node, clock } = this.#parts;
    const hasChanges = node.partitions.some(({ state }) => state.changedRows > 0);
    if (node.documents.hasTail || (this.#isFull && hasChanges)) await node.checkpoint();
    for (const { state } of node.partitions) await state.compact(clock);
  }
}

function admitsOf(fullest: Fill | undefined, before: Growth = growths.data): Growth {
  const ratio = fullest?.ratio ?? 0;
  if (ratio >= reserveRatio) return growths.settings;
  return ratio >= (before < growths.data ? resumeRatio : 1) ? growths.finishing : growths.data;
}
