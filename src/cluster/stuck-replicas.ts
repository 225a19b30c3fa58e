/**
 * Replaces the replicas of a member that is stuck: its disk is too full to receive or checkpoint the
 * deletions that would free it. They share their files, so all of them are deleted at once.
 *
 *     state     the member                            the state ends when
 *     waiting   reports what it waits for             the others can spare it, and the live data fits
 *     due       announces that, and takes no entries  all have heard it, and have its entries
 *     lost      has deleted its replicas              the roster has new ids for them
 *
 * The log records each removal, so an old id never votes again (disk-replicas.ts). A follower leaves
 * room for those records (`Wal.takes`). Documents stay, because no other member may have them.
 */
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { sizeText } from "../base/size.ts";
import type { Checkpoints } from "./transfer/checkpoints.ts";
import { partitionsText } from "./roster/list-text.ts";
import type { StuckReport } from "./links/messages.ts";
import { OtherVoters, type VoterParts } from "./other-voters.ts";
import type { PartitionReplica } from "./roster/roster.ts";

interface StuckParts extends VoterParts {
  readonly checkpoints: Checkpoints;
  readonly logger: Logger;
}

const checkEveryMs = 500;
/** Longer than `peerSilenceMaxMs`, so that two members that are due have heard of each other. */
const announceMs = 4_000;
/** If the replacements get stuck too, the others must not send their data without a pause. */
const repeatAfterMs = 30_000;

export class StuckReplicas {
  /** Set while this member is stuck. */
  report: StuckReport | undefined;
  readonly #parts: StuckParts;
  /** Time summed over ticks, so that a pause of this process does not count as an announcement. */
  #awakeMs = 0;
  #checkedAtMs = 0;
  #waitedAtMs = 0;
  #replacedAtMs = -Infinity;

  constructor(parts: StuckParts) {
    this.#parts = parts;
  }

  /** Called on every tick. */
  advance(passedMs: number): void {
    this.#awakeMs += passedMs;
    if (this.#awakeMs - this.#checkedAtMs < checkEveryMs) return;
    this.#checkedAtMs = this.#awakeMs;
    const replicas = this.#isStuck ? this.#replicas : [];
    this.report = replicas.length > 0 ? this.#judge(replicas) : undefined;
    if (this.report?.isDue !== true) this.#waitedAtMs = this.#awakeMs;
    if (this.#awakeMs - this.#waitedAtMs <= announceMs) return;
    if (replicas.every((each) => this.#isStoredElsewhere(each))) this.#replace(replicas);
  }

  get #isStuck(): boolean {
    const { node, checkpoints } = this.#parts;
    if (checkpoints.lacksSpace) return true;
    if (node.condition !== "diskfull") return false;
    // No file is compacted beside a damaged replica, and its retirement needs a new `node.json`.
    return node.isLogFull || !node.checkpoints.durable || node.damaged.size > 0;
  }

  get #replicas(): PartitionReplica[] {
    const { raftGroups, damaged } = this.#parts.node;
    return raftGroups.flatMap((group, partition) => {
      const replica = (group ?? damaged.get(partition))?.replica;
      return replica === undefined ? [] : [{ partition, replica }];
    });
  }

  #judge(replicas: readonly PartitionReplica[]): StuckReport {
    const { node, checkpoints } = this.#parts;
    const awaited = this.#awaited(replicas.map(({ partition }) => partition));
    return {
      isBehind: node.isLogFull || checkpoints.lacksSpace,
      isDue: awaited === undefined,
      awaited: awaited ?? "the other voters have confirmed its last entries",
    };
  }

  #awaited(partitions: readonly number[]): string | undefined {
    const { local, statuses } = this.#parts;
    const others = partitions.map((partition) => new OtherVoters(this.#parts, partition));
    const needed = partitions.filter((_, at) => others[at]?.areHealthy !== true);
    if (needed.length > 0)
      return `the other voters of ${partitionsText(needed)} are healthy and form a majority`;
    const bytes = others.reduce((sum, { replicaBytes = Infinity }) => sum + replicaBytes, 0);
    if (bytes === Infinity) return "the leaders have reported the size of the live data";
    const lackingBytes = bytes - this.#capacityBytes;
    if (lackingBytes > 0) return `the live data fits, which needs ${sizeText(lackingBytes)} more`;
    const yields = statuses.current.some(
      ({ facts, health }) => health?.stuck?.isDue === true && facts.node < local.facts.node,
    );
    if (yields || others.some(({ lackOne }) => lackOne))
      return "another member has replaced its own";
    const isEarly = this.#awakeMs - this.#replacedAtMs < repeatAfterMs;
    return isEarly ? `${repeatAfterMs / 1_000} s have passed since the last attempt` : undefined;
  }

  /** The space that new replicas would have, beside the reserve and a log of the usual length. */
  get #capacityBytes(): number {
    const { wal, values, partitions, isLogFull } = this.#parts.node;
    const checkpointBytes = partitions.reduce(
      (sum, { checkpointer }) => sum + checkpointer.checkpointBytes,
      0,
    );
    const ownBytes = wal.diskBytes + values.files.status.fileBytes + checkpointBytes;
    const { freeBytes = 0, reserveBytes = 0 } = wal.diskFacts ?? {};
    // Under a quota, the free space of the disk is not this node's.
    const usableBytes = Math.min(freeBytes, isLogFull ? wal.segmentBytes : Infinity) - reserveBytes;
    return usableBytes + ownBytes - (limits.checkpointSegmentsCount + 2) * wal.segmentBytes;
  }

  /** By now the leader has applied every entry that was committed with this replica's help. */
  #isStoredElsewhere(target: PartitionReplica): boolean {
    const { node, local } = this.#parts;
    if (node.damaged.has(target.partition)) return local.isLost(target);
    const others = new OtherVoters(this.#parts, target.partition);
    const { lastIndex } = node.wal.group(target.partition);
    return others.haveApplied(Math.min(lastIndex, others.position));
  }

  #replace(replicas: readonly PartitionReplica[]): void {
    const { local, checkpoints, logger } = this.#parts;
    if (checkpoints.isReceiving || !local.maybeDiscard(replicas)) return;
    this.#replacedAtMs = this.#awakeMs;
    checkpoints.forgetLackOfSpace();
    logger.warn(
      { partitions: replicas.length },
      "the disk is too full to catch up; deleting this member's replicas, and copying them from the other members",
    );
  }
}
