/**
 * Keeps a node under its memory limit (docs/operations/memory.md). Nothing is evicted. Instead,
 * writes are rejected before they reach the log, according to their growth class.
 *
 *     80 %    a warning is logged, and sparse slabs are compacted
 *     100 %   new data is rejected until usage falls below 95 %
 *     105 %   the reserve is used up: results are rejected too
 *     120 %   so are the steps of delivered sessions and runs (`machines/begun-work.ts`)
 *
 * Failures cannot be rejected, so the machines limit them by the flags of `machines/pressure.ts`.
 *
 * A partition is full when any of its live replicas is, so a node also enforces the budgets of the
 * other members. Documents are stored on every node, so any full node blocks document writes.
 *
 * The rows of one partition have a limit of their own, because a slab has only so many addresses.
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
import type { Documents } from "../documents/documents.ts";
import { type Growth, growthRanks } from "../machines/growth.ts";
import { errorOutcome } from "../machines/outcome.ts";
import { fullPressure, pressureFlags } from "../machines/pressure.ts";
import type { PipelineLoad } from "../partition/batch-builder.ts";
import type { Partition } from "../partition/partition.ts";
import type { WriteRefusal } from "../partition/proposal-target.ts";
import type { ValueStore } from "../values/value-store.ts";
import type { MemoryRefusals } from "./condition.ts";
import {
  type MemoryOptions,
  budgetOf,
  cacheBytesOf,
  hostedCapacity,
  withResident,
} from "./memory-budget.ts";

/** The parts of the node that the memory limit uses. */
interface LimitedNode {
  readonly partitions: readonly Partition[];
  readonly documents: Documents;
  readonly load: PipelineLoad;
  readonly values: Pick<ValueStore, "cacheBytes" | "resizeCache" | "files">;
  readonly cluster: ClusterView;
  readonly peers: { readonly directory: Pick<Directory, "forwards" | "hasReplica"> };
  readonly identity: { readonly nodeId: number; readonly name: string };
  checkpoint(): Promise<boolean>;
}

interface MemoryLimitParts {
  readonly node: LimitedNode;
  readonly clock: Clock;
  readonly logger: Logger;
  /** If absent, this node has no limit of its own, and only other members' limits apply. */
  readonly options: MemoryOptions | undefined;
  readonly refuse: (refusals: MemoryRefusals) => void;
}

/** The memory usage of one member, or of the rows of one of this node's partitions. */
interface Fill {
  readonly node: number;
  readonly partition?: number;
  readonly name: string;
  /** `undefined` in a spread cluster for other members, which hold different partitions. */
  readonly dataBytes: number | undefined;
  readonly limitBytes: number;
  /** The size of the application's process, if the limit is that of its container or machine. */
  readonly processBytes?: number | undefined;
  readonly ratio: number;
  /** Delivered sessions and runs may still write. */
  readonly fitsBegun: boolean;
}

/** The memory size of each partition's local replica, if there is one and it has caught up. */
type Sizes = readonly (number | undefined)[];

const warnRatio = 0.8;
const resumeRatio = 0.95;
const reserveRatio = 1.05;
const begunRatio = 1.2;
/** The same bound for the resident memory, as a share of the limit. */
const begunResidentRatio = 0.97;
/** The same bound for the rows of a partition. It leaves addresses for a checkpoint's copies. */
const begunRowsRatio = 1.08;
/** Failures may take this many times the memory that is free, so a backlog always has room. */
const failuresPerFreeByte = 3;
/** Memory is measured again once the data size has changed by this much, or by 1 % of any budget. */
const stepMaxBytes = 262_144;

export class MemoryLimit {
  readonly budget: MemoryBudget | undefined;
  /** The memory of partitions and documents at the last measurement. */
  dataBytes = 0;
  /** This node's data size as a fraction of its budget. */
  ratio = 0;
  readonly #parts: MemoryLimitParts;
  #stepBytes: number;
  #isFull = false;
  #fullest: Fill | undefined;
  #admits: Growth = growthRanks.data;
  /** The growth class that each partition admits. Empty if all admit the same. */
  #admitsIn: readonly Growth[] = [];
  #pressureIn: readonly number[] = [];
  #fills: readonly Fill[] = [];
  #fitsBegunIn = "true";
  #sizes: Sizes = [];
  /** The local sizes just before each report from another member arrived. */
  readonly #sizesAt = new WeakMap<MemoryReport, Sizes>();
  #measuredSize = 0;
  #hostedBytes = Infinity;
  #isCompacting = false;
  #hasWarned = false;

  constructor(parts: MemoryLimitParts) {
    this.#parts = parts;
    this.budget = parts.options && budgetOf(parts.options);
    this.#stepBytes = Math.min(stepMaxBytes, (this.budget?.dataBytes ?? Infinity) / 100);
  }

  /** Whether new data is rejected because this node or another member is full. */
  get refuses(): boolean {
    return this.#admits < growthRanks.data;
  }

  /** The memory report that is sent to the other members. */
  get report(): MemoryReport | undefined {
    return this.budget && { ...this.budget, isFull: this.#isFull, ratio: this.ratio };
  }

  /**
   * The size of the largest replica that this node could add without reaching the warning level.
   */
  get spareBytes(): number {
    if (this.budget === undefined) return Infinity;
    return (warnRatio - this.ratio) * this.budget.dataBytes;
  }

  get warning(): string | undefined {
    if (this.#fullest === undefined || this.#fullest.ratio < warnRatio) return undefined;
    return this.#describe(this.#fullest, this.refuses);
  }

  /**
   * Limits a request or response buffer to `maxBytes`, or to `share` of the memory limit if less.
   */
  bufferBytes(maxBytes: number, share: number): number {
    return Math.min(maxBytes, Math.floor(share * (this.budget?.limitBytes ?? Infinity)));
  }

  pressureIn(partition: number): number {
    return this.#pressureIn[partition] ?? 0;
  }

  /** How much the data may grow before a replica of the partition is close to refusing more. */
  freeBytesIn(partition: number): number {
    const ratio = this.#ratioIn(partition);
    return ratio === 0 ? Infinity : this.dataBytes * (resumeRatio / ratio - 1);
  }

  /** Called after each turn, so it only compares counters unless the data has grown or shrunk. */
  turnEnded(): void {
    if (Math.abs(this.#size - this.#measuredSize) >= this.#stepBytes) this.#measure();
  }

  /** Called at the start and then every second. */
  tick(): void {
    const { requestIndex } = this.#parts.node.documents;
    requestIndex.pressureBytes = (this.budget?.dataBytes ?? Infinity) / 8;
    requestIndex.forgetExpired();
    this.#measure();
    const { warning } = this;
    if (warning !== undefined && !this.#hasWarned) this.#parts.logger.warn({}, warning);
    this.#hasWarned = warning !== undefined;
    const isShort = this.ratio >= warnRatio || this.#rowFills().length > 0;
    if (!isShort || this.#isCompacting) return;
    this.#isCompacting = true;
    void this.#compact().finally(() => (this.#isCompacting = false));
  }

  get #size(): number {
    const { partitions, load, documents, values } = this.#parts.node;
    let bytes = load.bytes + values.cacheBytes + documents.counters.writtenBytes;
    for (const { state } of partitions) bytes += state.slab.touchedBytes + state.heap.bytes;
    return bytes;
  }

  #measure(): void {
    const { node, options } = this.#parts;
    const dataBytes = this.#usedBytes();
    const fills = this.#rowFills();
    node.values.resizeCache(cacheBytesOf(options, dataBytes));
    this.#measuredSize = this.#size;
    this.dataBytes = dataBytes;
    if (this.budget !== undefined) {
      const ratio = dataBytes / this.budget.dataBytes;
      const own = options?.ownProcess;
      const heldBytes = dataBytes + node.values.cacheBytes;
      const spareBytes = Math.max(0, this.budget.dataBytes - heldBytes);
      // A nearly full node also needs memory for its frequent checkpoints.
      const maxBytes = this.budget.limitBytes / (ratio < warnRatio ? 16 : 32) + spareBytes / 4;
      own?.boundGarbage({ dataBytes: heldBytes, maxBytes });
      const resident = 2 * ratio < warnRatio ? 0 : (own?.residentBytes() ?? 0);
      const processBytes = options?.maxBytes === undefined ? options?.processBytes?.() : undefined;
      this.#hostedBytes = hostedCapacity(this.#hostedBytes, {
        limitBytes: this.budget.limitBytes,
        processBytes: processBytes ?? 0,
        dataBytes,
      });
      const hostedRatio = dataBytes / this.#hostedBytes;
      this.ratio = Math.max(withResident(ratio, this.budget, resident), hostedRatio);
      this.#isFull = this.ratio >= (this.#isFull ? resumeRatio : 1);
      fills.push({
        node: node.identity.nodeId,
        name: node.identity.name,
        dataBytes,
        limitBytes: this.budget.limitBytes,
        processBytes,
        ratio: this.ratio,
        fitsBegun:
          fitsBegun(this.budget, this.ratio) &&
          resident < begunResidentRatio * this.budget.limitBytes,
      });
    }
    const before = this.#sizes;
    if (node.peers.directory.forwards)
      this.#sizes = node.partitions.map((each) => (each.serves ? each.state.usedBytes : undefined));
    for (const member of node.cluster.nodes()) {
      const { memory } = member;
      if (member.isSelf || !member.isUp || memory === undefined) continue;
      this.#stepBytes = Math.min(this.#stepBytes, memory.dataBytes / 100);
      if (!this.#sizesAt.has(memory)) this.#sizesAt.set(memory, before);
      fills.push(this.#fillOf(member, memory));
    }
    fills.sort((a, b) => b.ratio - a.ratio);
    this.#fills = fills;
    this.#admit(fills);
    this.#updatePressure();
  }

  /** The partitions whose rows have reached the warning level. A leader always has a replica. */
  #rowFills(): Fill[] {
    const { partitions, identity } = this.#parts.node;
    const limitBytes = limits.partitionRowsMaxBytes;
    return partitions.flatMap(({ id: partition, state }) => {
      const dataBytes = state.slab.addressedBytes;
      const ratio = dataBytes / limitBytes;
      if (ratio < warnRatio) return [];
      const { nodeId: node, name } = identity;
      return {
        node,
        name,
        partition,
        dataBytes,
        limitBytes,
        ratio,
        fitsBegun: ratio < begunRowsRatio,
      };
    });
  }

  #concerns(fill: Fill, partition: number): boolean {
    const { directory } = this.#parts.node.peers;
    if (fill.partition !== undefined) return fill.partition === partition;
    return !directory.forwards || directory.hasReplica(fill.node, partition);
  }

  /** The fill of the partition's fullest replica. */
  #ratioIn(partition: number): number {
    return this.#fills.find((fill) => this.#concerns(fill, partition))?.ratio ?? 0;
  }

  #updatePressure(): void {
    const { partitions } = this.#parts.node;
    let failureBytes = 0;
    for (const each of partitions) if (each.hasState) failureBytes += each.stack.failureBytes;
    const failuresShare = Math.min(1, failureBytes / (this.dataBytes || 1));
    this.#pressureIn = partitions.map(({ id }) => {
      const admits = this.#admitsIn[id] ?? this.#admits;
      if (admits < growthRanks.finishing) return fullPressure | pressureFlags.refusesResults;
      if (admits < growthRanks.data) return fullPressure;
      return failurePressure(this.#ratioIn(id), failuresShare, this.pressureIn(id));
    });
  }

  /**
   * Estimates a peer's usage from local growth, because its own report is up to two seconds old.
   */
  #fillOf({ node, name }: KnownNode, memory: MemoryReport): Fill {
    const { directory } = this.#parts.node.peers;
    const { limitBytes } = memory;
    const least = memory.isFull ? 1 : 0;
    if (!directory.forwards) {
      const { dataBytes } = this;
      const ratio = Math.max(dataBytes / memory.dataBytes, least);
      return { node, name, limitBytes, dataBytes, ratio, fitsBegun: fitsBegun(memory, ratio) };
    }
    const before = this.#sizesAt.get(memory) ?? [];
    let grownBytes = 0;
    for (const [partition, bytes = 0] of this.#sizes.entries())
      if (directory.hasReplica(node, partition))
        grownBytes += Math.max(0, bytes - (before[partition] ?? bytes));
    const ratio = Math.max((memory.ratio ?? 0) + grownBytes / memory.dataBytes, least);
    return {
      node,
      name,
      limitBytes,
      dataBytes: undefined,
      ratio,
      fitsBegun: fitsBegun(memory, ratio),
    };
  }

  #usedBytes(): number {
    const { partitions, documents, values, load } = this.#parts.node;
    // Operations in flight were admitted, and will be applied.
    return partitions.reduce(
      (sum, each) => sum + (each.isAbsent ? 0 : each.state.usedBytes),
      documents.memoryBytes + values.files.memoryBytes + load.bytes,
    );
  }

  /** `fills` must be sorted with the fullest member first. */
  #admit(fills: readonly Fill[]): void {
    const { node, logger, refuse } = this.#parts;
    const { directory } = node.peers;
    const full = fills.filter(({ ratio }) => ratio >= resumeRatio);
    const isByPartition = directory.forwards || fills.some((fill) => fill.partition !== undefined);
    const causes = (isByPartition ? node.partitions : []).map(({ id }) =>
      full.find((fill) => this.#concerns(fill, id)),
    );
    const admitsIn = causes.map((cause, at) => admitsOf(cause, this.#admitsIn[at]));
    const admits = admitsOf(fills[0], this.#admits);
    const wasRefusing = this.refuses;
    const fitsBegunIn = [fills[0], ...causes].map((fill) => fill?.fitsBegun !== false).join();
    const isSame =
      fitsBegunIn === this.#fitsBegunIn &&
      admits === this.#admits &&
      admitsIn.join() === this.#admitsIn.join();
    this.#fullest = fills[0];
    this.#admits = admits;
    this.#fitsBegunIn = fitsBegunIn;
    this.#admitsIn = admitsIn;
    if (isSame) return;
    const anywhere = this.#refusal(fills[0], admits);
    if (anywhere !== undefined && !wasRefusing) logger.error({}, anywhere.outcome.text);
    if (anywhere === undefined && wasRefusing)
      logger.info({}, "memory is available again; new data is accepted");
    const byPartition = admitsIn.map((each, at) => this.#refusal(causes[at], each));
    refuse({ anywhere, byPartition: isByPartition ? byPartition : undefined });
  }

  #refusal(cause: Fill | undefined, admits: Growth): WriteRefusal | undefined {
    if (cause === undefined || admits === growthRanks.data) return undefined;
    const raising = cause.processBytes === undefined ? "raise the limit" : "add memory";
    const growing =
      cause.partition === undefined
        ? raising
        : "restore a backup into more partitions (truba restore --partitions), which helps unless the data is in one queue or has one {tag}";
    const remedy = `consume or delete data, or ${growing}; reads, pops and deletions still work`;
    const text = `${this.#describe(cause, true)}; ${remedy}`;
    return {
      outcome: errorOutcome("MEMORYFULL", text, limits.memoryRetryAfterMs),
      admits,
      admitsBegun: cause.fitsBegun,
    };
  }

  #describe(fill: Fill, isFull: boolean): string {
    const { name, partition, limitBytes, processBytes, dataBytes, ratio } = fill;
    const state = isFull ? "full" : `${Math.floor(ratio * 100)} % full`;
    if (partition !== undefined)
      return `partition ${partition} is ${state}: the limit for its rows is ${sizeText(limitBytes)}`;
    const data = dataBytes === undefined ? "" : `it holds ${sizeText(dataBytes)} of data, and `;
    const limit =
      processBytes === undefined
        ? `its limit (max-memory) is ${sizeText(limitBytes)}`
        : `its process uses ${sizeText(processBytes)} of the ${sizeText(limitBytes)} of its container or machine`;
    return `the memory of ${name} is ${state}: ${data}${limit}`;
  }

  /** Deleted rows and the recent changes of documents stay in memory until a checkpoint. */
  async #compact(): Promise<void> {
    const { node, clock } = this.#parts;
    const hasChanges = node.partitions.some(({ state }) => state.changedRows > 0);
    const isFull = this.#isFull || (this.refuses && this.#fullest?.partition !== undefined);
    if (node.documents.hasTail || (isFull && hasChanges)) await node.checkpoint();
    for (const { state } of node.partitions) await state.compact(clock);
  }
}

/** `share` is the part of the data that is due to failures. */
function failurePressure(ratio: number, share: number, before: number): number {
  const flagFrom = (flag: number, perFreeByte: number): number => {
    const free = ((before & flag) === 0 ? 1 : resumeRatio) - ratio;
    return ratio * share >= perFreeByte * free ? flag : 0;
  };
  const { shortensTexts, limitsFailures } = pressureFlags;
  return flagFrom(shortensTexts, 1) | flagFrom(limitsFailures, failuresPerFreeByte);
}

/** Without a limit of its own, a node has less headroom above its budget. */
function fitsBegun({ limitBytes, dataBytes }: MemoryBudget, ratio: number): boolean {
  return ratio < Math.min(begunRatio, (reserveRatio + limitBytes / dataBytes) / 2);
}

function admitsOf(fullest: Fill | undefined, before: Growth = growthRanks.data): Growth {
  const ratio = fullest?.ratio ?? 0;
  if (ratio >= reserveRatio) return growthRanks.settings;
  return ratio >= (before < growthRanks.data ? resumeRatio : 1)
    ? growthRanks.finishing
    : growthRanks.data;
}
