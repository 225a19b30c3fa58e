/**
 * Keeps a majority of each partition's voters able to commit deletions. A write is admitted only if
 * a majority has space for its kind, by the steps of wal/disk-space.ts.
 *
 * A nearly full member reports the facts of its disk. A report ages quickly under load, so all that
 * this node has accepted since then counts as stored there too.
 */
import { must } from "../base/assert.ts";
import { type DiskFacts, judgeSpace } from "../wal/disk-space.ts";
import type { DiskSpace } from "../wal/wal-options.ts";
import type { MemberShortages } from "./cluster-parts.ts";
import { namesText } from "./roster/list-text.ts";
import type { PlaceParts } from "./status/places.ts";
import type { Member } from "./roster/roster.ts";

interface DiskParts extends Pick<PlaceParts, "node" | "local" | "statuses" | "directory"> {
  readonly refuse: (shortages: MemberShortages) => void;
}

/** A disk with space for more segments than this is not reported. */
const nearSegmentsCount = 16;
/** A disk is reported and estimated again once this share of its spare bytes has been written. */
const agingShare = 1 / 4;
/** Or this share of a segment, if that is more. */
const agingSegmentShare = 1 / 32;

/** A row needs space in a checkpoint and in a merge. */
const growthRatio = 2;

const plenty: DiskSpace = { level: "enough", freeBytes: Infinity, neededBytes: 0 };

/** The steps of a disk that fills up, named after what it begins to refuse. */
const steps = { nothing: 0, data: 1, failures: 2, results: 3, begun: 4, work: 5, all: 6 } as const;

export class MemberDisks {
  readonly #parts: DiskParts;
  /** By node: what the local log had written when its last status arrived. */
  readonly #writtenAt = new Map<number, number>();
  #spaces = new Map<number, DiskSpace>();
  #shortages: MemberShortages = [];
  #estimateAtBytes = Infinity;
  #reportAtBytes = Infinity;

  constructor(parts: DiskParts) {
    this.#parts = parts;
  }

  /** For this node's status. */
  get report(): DiskFacts | undefined {
    const { diskFacts, spareBytes, segmentBytes } = this.#parts.node.wal;
    const isFar = this.ownStep === steps.nothing && spareBytes > nearSegmentsCount * segmentBytes;
    if (isFar || diskFacts === undefined) return undefined;
    return { ...diskFacts, freeBytes: Math.min(diskFacts.freeBytes, Number.MAX_SAFE_INTEGER) };
  }

  get ownStep(): number {
    return stepOf(this.#parts.node.diskSpace);
  }

  get isReportDue(): boolean {
    return this.#parts.node.wal.writtenBytes >= this.#reportAtBytes;
  }

  /** Whether this node's disk refuses nothing that another node would accept. */
  get isShortageShared(): boolean {
    const { ownStep } = this;
    const held = this.#parts.node.partitions.filter(({ isAbsent }) => !isAbsent);
    if (ownStep === steps.all || held.length === 0) return false;
    return held.every(({ id }) => stepOf(this.#shortages[id]?.space) >= ownStep);
  }

  /** Whether this node's disk is about to stop its log, and the member's is not as full. */
  shouldRelieve(node: number): boolean {
    return this.ownStep >= steps.work && this.#stepOf({ node }) < this.ownStep;
  }

  /** The space for new data that a majority of the partition's replicas have, as far as is known. */
  spareBytesOf(partition: number): number {
    const { node: own, local } = this.#parts;
    const others = local.holdersOf(partition).filter(({ node }) => node !== local.facts.node);
    const spares = others.map(({ node }) => {
      const { freeBytes, neededBytes } = this.#spaces.get(node) ?? plenty;
      return freeBytes - neededBytes;
    });
    const sorted = Float64Array.of(
      this.ownStep > steps.nothing ? 0 : own.wal.spareBytes,
      ...spares,
    ).sort();
    // The running members may be fewer than that majority.
    const isRefusing = this.#shortages[partition] !== undefined;
    return isRefusing ? 0 : must(sorted[Math.floor(others.length / 2)]);
  }

  reported(): void {
    const { writtenBytes, spareBytes } = this.#parts.node.wal;
    this.#reportAtBytes = writtenBytes + this.#agingBytes(spareBytes);
  }

  heardFrom(node: number): void {
    const { statuses, node: own } = this.#parts;
    this.#writtenAt.set(node, own.wal.writtenBytes);
    if (statuses.last(node)?.disk !== undefined) this.estimate();
  }

  turnEnded(): void {
    if (this.#acceptedBytes >= this.#estimateAtBytes) this.estimate();
  }

  /** Called on every tick. */
  estimate(): void {
    const { node, local, statuses, refuse } = this.#parts;
    const spaces = new Map([[local.facts.node, node.diskSpace ?? plenty]]);
    let spareBytes = Infinity;
    for (const { facts, disk, health } of statuses.current) {
      const grownBytes = this.#acceptedBytes - (this.#writtenAt.get(facts.node) ?? 0);
      let space = disk
        ? judgeSpace({ ...disk, valueBytes: disk.valueBytes + growthRatio * grownBytes })
        : plenty;
      // It commits nothing, even if it has some space.
      if (health?.stuck?.isBehind === true) space = { ...space, level: "none" };
      spaces.set(facts.node, space);
      spareBytes = Math.min(spareBytes, space.freeBytes - space.neededBytes);
    }
    this.#spaces = spaces;
    this.#estimateAtBytes = this.#acceptedBytes + this.#agingBytes(spareBytes);
    const isAnyShort = [...spaces.values()].some(({ level }) => level !== "enough");
    const before = this.#shortages;
    this.#shortages = isAnyShort && spaces.size > 1 ? this.#findShortages() : [];
    if (keyOf(before) !== keyOf(this.#shortages)) refuse(this.#shortages);
  }

  get #acceptedBytes(): number {
    const { wal, load } = this.#parts.node;
    return wal.writtenBytes + load.bytes;
  }

  #agingBytes(spareBytes: number): number {
    return Math.max(spareBytes * agingShare, this.#parts.node.wal.segmentBytes * agingSegmentShare);
  }

  /**
   * A member that one partition needs restricts all of its partitions, because they fill the same
   * disk. That ends with its log, when there is nothing left to protect.
   */
  #findShortages(): MemberShortages {
    const { node, local } = this.#parts;
    const majorities = node.partitions.map(({ id }) => this.#emptiestMajority(id));
    const needed = new Set(majorities.flat().filter((each) => this.#stepOf(each) < steps.all));
    return majorities.map((majority, partition) => {
      const short = local.holdersOf(partition).filter((each) => this.#stepOf(each) > steps.nothing);
      const [fullest] = short
        .filter((each) => needed.has(each) || majority.includes(each))
        .sort((a, b) => this.#stepOf(b) - this.#stepOf(a));
      const space = fullest && this.#spaces.get(fullest.node);
      return space && { space, names: namesText(short) };
    });
  }

  /** Empty if no majority is running, which has an error of its own. */
  #emptiestMajority(partition: number): Member[] {
    const { local, statuses, directory } = this.#parts;
    const voters = directory.votersOf(partition);
    const count = Math.floor(voters.length / 2) + 1;
    const running = voters
      .flatMap((replica) => local.holderOf(partition, replica) ?? [])
      .filter(({ node }) => this.#spaces.has(node))
      .filter(({ node }) => statuses.last(node)?.health?.damaged?.includes(partition) !== true)
      .sort((a, b) => this.#stepOf(a) - this.#stepOf(b));
    return running.length < count ? [] : running.slice(0, count);
  }

  #stepOf({ node }: Pick<Member, "node">): number {
    return stepOf(this.#spaces.get(node));
  }
}

function stepOf(space: DiskSpace = plenty): number {
  if (space.level === "enough") return steps.nothing;
  if (space.level === "none") return steps.all;
  if (space.isAtEnd === true) return steps.work;
  if (space.fitsResults !== true) return space.fitsBegun === true ? steps.results : steps.begun;
  return space.leasesMaxCount === undefined ? steps.data : steps.failures;
}

function keyOf(shortages: MemberShortages): string {
  return shortages
    .map((each) => each && `${stepOf(each.space)} ${each.space.refusesFailures} ${each.names}`)
    .join();
}
