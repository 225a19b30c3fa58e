/**
 * Decides which members hold each partition, once a cluster has been spread. Pure: every move in
 * progress is recorded in the roster, so any leader of partition 0 can continue it. The rules:
 *
 * 1. A partition with too few usable replicas gets one on the running node that has the fewest.
 * 2. A partition with too many drains its least useful replica, or else the fullest node's.
 * 3. In a stable cluster, a replica moves to a node that has at least two fewer.
 * 4. When nothing is moving, leadership is balanced.
 *
 * A move copies a whole partition, so each partition and each target has one move at a time. The
 * planner only marks a replica as draining. The reconciler demotes it once a successor can vote,
 * and only then is it deleted. So a move never lowers the number of voters.
 */
import { must } from "../../base/assert.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";
import { evenLeaders } from "./leader-balance.ts";
import { type Member, type Roster, isLeaving, isUniform, targetReplicaCount } from "./roster.ts";

export interface NodeHealth {
  /** An unreachable node is `silent`, `dead` after `dead-after`, `lost` after `rebuild-after`. */
  readonly state: "up" | "silent" | "dead" | "lost";
  /** The size of the rows that fit in its memory and on its disk. */
  readonly spareBytes: number;
  /** The disk space that new data may use, if the node reports it. */
  readonly spareDiskBytes?: number | undefined;
  /** Whether the node rejects new data. */
  readonly isFull: boolean;
  /** Whether the node runs, but its disk or its address keeps it from receiving a replica. */
  readonly isImpaired?: boolean | undefined;
}

/** A partition's state, as last reported by its leader. */
export interface PartitionHealth {
  /** 0 if no leader is reachable. */
  readonly leader: ReplicaId;
  readonly voters: readonly ReplicaId[];
  /** Learners that could be promoted. */
  readonly caughtUp: readonly ReplicaId[];
  /** Replicas that do not replicate; see health.ts. */
  readonly unhealthy?: readonly ReplicaId[];
  readonly bytes: number;
  /** The values that a replica has on disk, beside its rows. */
  readonly valueBytes?: number | undefined;
  /** Whether the draining replica has permanently lost its vote and has stopped serving. */
  readonly isDrained: boolean;
}

export interface Survey {
  /** By node id, for every member. */
  readonly nodes: ReadonlyMap<number, NodeHealth>;
  readonly partitions: readonly PartitionHealth[];
  /** Whether all members have been up for `rebalance-after`, except dead ones without replicas. */
  readonly isStable: boolean;
}

/** A member's working state during planning. */
interface Host extends NodeHealth {
  readonly member: Member;
  readonly replicas: ReplicaId[];
  readonly isLeaving: boolean;
  /** The number of its replicas that are not draining. */
  count: number;
  isReceiving: boolean;
}

interface Holding {
  readonly host: Host;
  readonly replica: ReplicaId;
  readonly votes: boolean;
  readonly isCaughtUp: boolean;
  readonly isHealthy: boolean;
}

/** A partition's working state during planning. */
interface ReplicaSet extends PartitionHealth {
  readonly partition: number;
  /** Its replicas that are neither draining nor on a leaving member. */
  kept: Holding[];
  draining: Holding | undefined;
  /** Whether this plan has changed the partition, which makes the leader's report outdated. */
  isChanged: boolean;
}

interface Move {
  readonly set: ReplicaSet;
  readonly source: Holding;
}

const absenceRanks = { up: 0, silent: 1, dead: 2, lost: 3 } as const;

/** Returns the roster after the next steps, with the same version; the same object if unchanged. */
export function planned(roster: Roster, survey: Survey): Roster {
  if (roster.placement === undefined || awaitsRestoredMembers(roster, survey)) return roster;
  const plan = new Plan(roster, survey);
  // Leave leaderless partitions alone: nothing could fill a new replica, and an unreachable one may
  // hold the only copy of the data.
  const led = plan.sets.filter(({ leader }) => leader !== 0);
  for (const set of led) plan.endDrain(set);
  // Repair first the partitions that are closest to losing their majority.
  const underReplicated = led.filter((set) => usableCount(set) < plan.wanted);
  for (const set of underReplicated.sort((a, b) => usableCount(a) - usableCount(b)))
    plan.repair(set);
  for (const set of led) plan.trim(set);
  if (survey.isStable && (roster.leaving ?? []).length === 0) plan.balance(led);
  const leaders = plan.leaders({ mayChange: led.every(isIdle) });
  const isSame = leaders?.join() === roster.leaders?.join();
  return isSame && !led.some(({ isChanged }) => isChanged) ? roster : { ...plan.roster, leaders };
}

/** After a restore, wait for all members, or the first to start would get every new replica. */
function awaitsRestoredMembers(roster: Roster, { nodes }: Survey): boolean {
  const isUntouched =
    roster.wasRestored && roster.expected !== undefined && roster.nextReplica === 2;
  return isUntouched === true && [...nodes.values()].some(({ state }) => state !== "up");
}

class Plan {
  readonly wanted: number;
  readonly sets: readonly ReplicaSet[];
  readonly #before: Roster;
  readonly #hosts: readonly Host[];
  #nextReplica: ReplicaId;

  constructor(roster: Roster, { nodes, partitions }: Survey) {
    this.wanted = targetReplicaCount(roster);
    this.#before = roster;
    this.#nextReplica = roster.nextReplica;
    this.#hosts = roster.members.map((member) => {
      const { state, spareBytes, spareDiskBytes, isFull, isImpaired } = must(
        nodes.get(member.node),
      );
      return {
        member,
        state,
        spareBytes,
        spareDiskBytes,
        isFull,
        isImpaired,
        replicas: [...member.replicas],
        isLeaving: isLeaving(roster, member.node),
        count: 0,
        isReceiving: false,
      };
    });
    const draining = new Map(roster.draining?.map((each) => [each.partition, each.replica]));
    this.sets = partitions.map((health, at) => this.#setOf(at, health, draining.get(at)));
  }

  get roster(): Roster {
    const draining = this.sets.flatMap(({ partition, draining: held }) =>
      held === undefined ? [] : [{ partition, replica: held.replica }],
    );
    const members = this.#hosts.map(({ member, replicas }) => ({ ...member, replicas }));
    return { ...this.#before, nextReplica: this.#nextReplica, members, draining };
  }

  /** Releases a replica that has finished draining, or cancels its drain. */
  endDrain(set: ReplicaSet): void {
    const { draining } = set;
    if (draining === undefined) return;
    // A leaving member's replica is removed with the member, so its mark would only block a move.
    const { isLeaving: goes } = draining.host;
    if (!goes && this.#mustCancel(set, draining)) {
      set.kept.push(draining);
      draining.host.count++;
    } else if (set.isDrained) draining.host.replicas[set.partition] = 0;
    else if (!goes) return;
    set.draining = undefined;
    set.isChanged = true;
  }

  /** Rule 1. The replica being replaced is marked as draining in the same roster change. */
  repair(set: ReplicaSet): void {
    if (!isIdle(set) || set.kept.length > this.wanted) return;
    const target = this.#targetFor(set);
    if (target === undefined) return;
    if (set.kept.length === this.wanted) drain(set, leastUseful(set));
    this.#add(set, target);
  }

  /** Rule 2. */
  trim(set: ReplicaSet): void {
    if (set.isChanged || set.draining !== undefined) return;
    if (set.kept.length > this.wanted) drain(set, leastUseful(set));
  }

  /** Rule 3. */
  balance(led: readonly ReplicaSet[]): void {
    const share = this.#share;
    const fullest = Math.max(...this.#hosts.map(({ count }) => count));
    for (const target of this.#hosts.filter(isRunning).toSorted((a, b) => a.count - b.count)) {
      if (target.isReceiving || target.count + 2 > fullest) continue;
      if (target.count >= share && this.#hosts.some(({ isReceiving }) => isReceiving)) return;
      const move = this.#bestMove(led, target);
      if (move === undefined) continue;
      drain(move.set, move.source);
      this.#add(move.set, target);
    }
  }

  /** Rule 4. Without `mayChange`, it only clears assignments to replicas that cannot lead. */
  leaders({ mayChange }: { mayChange: boolean }): ReplicaId[] | undefined {
    if (isUniform(this.#before)) return undefined;
    const choices = this.sets.map(({ partition, kept, leader }) => {
      const chosen = this.#before.leaders?.[partition];
      // A silent node keeps its assignments, so that it gets its partitions back after a restart.
      const fit = kept.filter(
        ({ host, replica, votes }) =>
          votes && (host.state === "up" || (host.state === "silent" && replica === chosen)),
      );
      const among = (id: ReplicaId | undefined): Host | undefined =>
        fit.find(({ replica }) => replica === id)?.host;
      const current = among(chosen) ?? (mayChange ? among(leader) : undefined);
      return { current, candidates: fit.map(({ host }) => host) };
    });
    const hosts = mayChange ? evenLeaders(choices) : choices.map(({ current }) => current);
    return hosts.map((host, partition) => host?.replicas[partition] ?? 0);
  }

  /** The fair share of replicas per node. A node above it would only have to pass one on again. */
  get #share(): number {
    return (this.sets.length * this.wanted) / this.#hosts.filter(isRunning).length;
  }

  #setOf(partition: number, health: PartitionHealth, draining: ReplicaId | undefined): ReplicaSet {
    const { leader, voters, caughtUp, bytes, valueBytes, isDrained } = health;
    const set: ReplicaSet = {
      partition,
      leader,
      voters,
      caughtUp,
      bytes,
      valueBytes,
      isDrained,
      kept: [],
      draining: undefined,
      isChanged: false,
    };
    for (const host of this.#hosts) {
      const replica = host.replicas[partition] ?? 0;
      if (replica === 0) continue;
      const votes = voters.includes(replica);
      const isHealthy = health.unhealthy?.includes(replica) !== true;
      const held = {
        host,
        replica,
        votes,
        isHealthy,
        isCaughtUp: votes || caughtUp.includes(replica),
      };
      if (replica === draining) set.draining = held;
      else if (!host.isLeaving) {
        set.kept.push(held);
        host.count++;
      }
      if (!held.isCaughtUp && leader !== 0) host.isReceiving = true;
    }
    return set;
  }

  /** A cancelled drain leaves one replica too many, and rule 2 then drains a less useful one. */
  #mustCancel({ kept }: ReplicaSet, draining: Holding): boolean {
    if (kept.length < this.wanted) return true;
    if (draining.votes && kept.some(isStuck)) return true;
    const healthy = kept.filter((held) => isUsable(held) && held.host.state !== "dead");
    return healthy.length < this.wanted && isUsable(draining) && draining.host.state === "up";
  }

  /**
   * Picks a replica of the fullest node, preferring a follower to save a leadership transfer. If
   * all of that node's partitions are moving, it waits: an emptier node would need its replica
   * back.
   */
  #bestMove(sets: readonly ReplicaSet[], target: Host): Move | undefined {
    let best: (Move & { rank: number; isFree: boolean }) | undefined;
    for (const set of sets) {
      if (!canTake(target, set)) continue;
      const isFree = set.kept.length === this.wanted && isIdle(set);
      for (const source of set.kept) {
        if (source.host.count < target.count + 2) continue;
        // Leave the healthy replicas in place while the partition depends on them.
        if (set.kept.some((held) => held !== source && held.votes && !held.isHealthy)) continue;
        const isFollower = source.replica !== set.leader;
        const rank = 4 * source.host.count + 2 * Number(isFree) + Number(isFollower);
        if (rank > (best?.rank ?? 0)) best = { set, source, rank, isFree };
      }
    }
    return best?.isFree === true ? best : undefined;
  }

  #targetFor(set: ReplicaSet): Host | undefined {
    const targets = this.#hosts.filter((host) => isRunning(host) && canTake(host, set));
    const share = this.#share;
    targets.sort((a, b) => a.count - b.count);
    return targets.find(
      ({ count, isReceiving }) => !isReceiving && (count < share || count === targets[0]?.count),
    );
  }

  #add(set: ReplicaSet, host: Host): void {
    // Always a fresh id, even if this node held the partition before; see `Member.replicas`.
    const replica = this.#nextReplica++;
    host.replicas[set.partition] = replica;
    host.count++;
    host.isReceiving = true;
    set.kept.push({ host, replica, votes: false, isCaughtUp: false, isHealthy: false });
    set.isChanged = true;
  }
}

function drain(set: ReplicaSet, held: Holding): void {
  set.kept = set.kept.filter((each) => each !== held);
  set.draining = held;
  set.isChanged = true;
  held.host.count--;
}

function isRunning(host: Host): boolean {
  return host.state === "up" && !host.isLeaving;
}

/** A target needs the capacity for the replica, or one failure would overload the next node. */
export function hasCapacity(
  { isFull, isImpaired, spareBytes, spareDiskBytes = Infinity }: NodeHealth,
  { bytes, valueBytes = 0 }: Pick<PartitionHealth, "bytes" | "valueBytes">,
): boolean {
  // Sorted files and value files both grow to twice their live bytes before space is freed.
  const fits = spareBytes >= bytes && spareDiskBytes >= 2 * (bytes + valueBytes);
  return !isFull && isImpaired !== true && fits;
}

function canTake(host: Host, set: ReplicaSet): boolean {
  return host.replicas[set.partition] === 0 && hasCapacity(host, set);
}

/** Whether this is a learner that cannot catch up. It has no vote, so it is replaced quickly. */
function isStuck({ host, votes, isCaughtUp }: Holding): boolean {
  if (votes) return false;
  if (host.state === "dead" || host.state === "lost") return true;
  return (host.isFull || host.isImpaired === true) && !isCaughtUp;
}

function isUsable(held: Holding): boolean {
  return held.host.state !== "lost" && !isStuck(held);
}

function usableCount({ kept }: ReplicaSet): number {
  return kept.filter(isUsable).length;
}

function isIdle({ isChanged, draining, kept }: ReplicaSet): boolean {
  if (isChanged || draining !== undefined) return false;
  return kept.every((held) => held.isCaughtUp || isStuck(held));
}

function leastUseful({ kept }: ReplicaSet): Holding {
  const [first] = kept.toSorted(
    (a, b) =>
      Number(isStuck(b)) - Number(isStuck(a)) ||
      absenceRanks[b.host.state] - absenceRanks[a.host.state] ||
      Number(a.isCaughtUp) - Number(b.isCaughtUp) ||
      Number(a.isHealthy) - Number(b.isHealthy) ||
      b.host.count - a.host.count ||
      Number(a.votes) - Number(b.votes),
  );
  return must(first);
}
