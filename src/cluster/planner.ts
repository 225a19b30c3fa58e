/**
 * Decides which members hold each partition, once a cluster has been spread. Pure: every move under
 * way is in the roster, so any leader of the first partition can continue it. The rules, in order:
 *
 *     1. A partition with too few usable replicas gets one on the running node with the fewest.
 *     2. A partition with too many drains its least useful one, or else the fullest node's.
 *     3. In a calm cluster, a replica moves to a node that has at least two fewer.
 *     4. When nothing moves, the leaders are evened out.
 *
 * A partition has one move at a time, and a node receives one replica at a time. A partition
 * without a leader is left alone: nothing could fill a new replica, and an unreachable one may hold
 * the only data. The planner only marks a replica as draining. The keeper decides when it can lose
 * its vote, and only then does it go.
 */
import { must } from "../base/assert.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import { evenLeaders } from "./leader-balance.ts";
import { type Member, type Roster, isLeaving, isUniform, replicasDue } from "./roster.ts";

export interface NodeHealth {
  /** Without a link it is `silent`, after `dead-after` `dead`, and after `rebuild-after` `lost`. */
  readonly state: "up" | "silent" | "dead" | "lost";
  /** The largest replica that its memory and its disk can take. */
  readonly spareBytes: number;
  /** It refuses new data. */
  readonly isFull: boolean;
}

/** As the partition's leader has last reported it. */
export interface PartitionHealth {
  /** 0 = none is reachable. */
  readonly leader: ReplicaId;
  readonly voters: readonly ReplicaId[];
  /** Learners that could be promoted. */
  readonly caughtUp: readonly ReplicaId[];
  readonly bytes: number;
  /** Its draining replica has lost its vote for good, and serves no request any more. */
  readonly isDrained: boolean;
}

export interface Survey {
  /** By node id, for every member. */
  readonly nodes: ReadonlyMap<number, NodeHealth>;
  readonly partitions: readonly PartitionHealth[];
  /** All members have been up for `rebalance-after`. */
  readonly isCalm: boolean;
}

/** A member while the plan is made. */
interface Host extends NodeHealth {
  readonly member: Member;
  readonly replicas: ReplicaId[];
  readonly isLeaving: boolean;
  /** Its replicas that are not draining. */
  count: number;
  isReceiving: boolean;
}

interface Holding {
  readonly host: Host;
  readonly replica: ReplicaId;
  readonly votes: boolean;
  readonly isCaughtUp: boolean;
}

/** A partition while the plan is made. */
interface Group extends PartitionHealth {
  readonly partition: number;
  /** Its replicas that are neither draining nor on a leaving member. */
  kept: Holding[];
  draining: Holding | undefined;
  /** This plan has changed it, so the leader's report is outdated. */
  isChanged: boolean;
}

interface Move {
  readonly group: Group;
  readonly source: Holding;
}

const absenceRanks = { up: 0, silent: 1, dead: 2, lost: 3 } as const;

/** The roster after the next steps, under the same version; the same object if there are none. */
export function planned(roster: Roster, survey: Survey): Roster {
  if (roster.placement === undefined || awaitsRestoredMembers(roster, survey)) return roster;
  const plan = new Plan(roster, survey);
  const led = plan.groups.filter(({ leader }) => leader !== 0);
  for (const group of led) plan.endDrain(group);
  // The partitions that are closest to losing their majority get the free targets first.
  const needy = led.filter((group) => usableCount(group) < plan.wanted);
  for (const group of needy.sort((a, b) => usableCount(a) - usableCount(b))) plan.repair(group);
  for (const group of led) plan.trim(group);
  if (survey.isCalm && (roster.leaving ?? []).length === 0) plan.balance(led);
  const leaders = plan.leaders({ mayChange: led.every(isAtRest) });
  const isSame = leaders?.join() === roster.leaders?.join();
  return isSame && !led.some(({ isChanged }) => isChanged) ? roster : { ...plan.roster, leaders };
}

/** Otherwise the members that start first would get all new replicas, and may be too small. */
function awaitsRestoredMembers(roster: Roster, { nodes }: Survey): boolean {
  const isUntouched =
    roster.wasRestored && roster.expected !== undefined && roster.nextReplica === 2;
  return isUntouched === true && [...nodes.values()].some(({ state }) => state !== "up");
}

class Plan {
  readonly wanted: number;
  readonly groups: readonly Group[];
  readonly #before: Roster;
  readonly #hosts: readonly Host[];
  #nextReplica: ReplicaId;

  constructor(roster: Roster, { nodes, partitions }: Survey) {
    this.wanted = replicasDue(roster);
    this.#before = roster;
    this.#nextReplica = roster.nextReplica;
    this.#hosts = roster.members.map((member) => {
      const { state, spareBytes, isFull } = must(nodes.get(member.node));
      return {
        member,
        state,
        spareBytes,
        isFull,
        replicas: [...member.replicas],
        isLeaving: isLeaving(roster, member.node),
        count: 0,
        isReceiving: false,
      };
    });
    const draining = new Map(roster.draining?.map((each) => [each.partition, each.replica]));
    this.groups = partitions.map((health, at) => this.#groupOf(at, health, draining.get(at)));
  }

  get roster(): Roster {
    const draining = this.groups.flatMap(({ partition, draining: held }) =>
      held === undefined ? [] : [{ partition, replica: held.replica }],
    );
    const members = this.#hosts.map(({ member, replicas }) => ({ ...member, replicas }));
    return { ...this.#before, nextReplica: this.#nextReplica, members, draining };
  }

  /** Releases a drained replica, or keeps it after all. */
  endDrain(group: Group): void {
    const { draining } = group;
    if (draining === undefined) return;
    // A leaving member's replica goes with it. Its mark would only hold up the next move.
    const { isLeaving: goes } = draining.host;
    if (!goes && this.#mustCancel(group, draining)) {
      group.kept.push(draining);
      draining.host.count++;
    } else if (group.isDrained) draining.host.replicas[group.partition] = 0;
    else if (!goes) return;
    group.draining = undefined;
    group.isChanged = true;
  }

  /** Rule 1. The replica that is replaced drains in the same change. */
  repair(group: Group): void {
    if (!isAtRest(group) || group.kept.length > this.wanted) return;
    const target = this.#targetFor(group);
    if (target === undefined) return;
    if (group.kept.length === this.wanted) drain(group, leastUseful(group));
    this.#add(group, target);
  }

  /** Rule 2. */
  trim(group: Group): void {
    if (group.isChanged || group.draining !== undefined) return;
    if (group.kept.length > this.wanted) drain(group, leastUseful(group));
  }

  /** Rule 3. */
  balance(led: readonly Group[]): void {
    const share = this.#share;
    const fullest = Math.max(...this.#hosts.map(({ count }) => count));
    for (const target of this.#hosts.toSorted((a, b) => a.count - b.count)) {
      if (target.isReceiving || target.count + 2 > fullest) continue;
      if (target.count >= share && this.#hosts.some(({ isReceiving }) => isReceiving)) return;
      const move = this.#bestMove(led, target);
      if (move === undefined) continue;
      drain(move.group, move.source);
      this.#add(move.group, target);
    }
  }

  /** Rule 4. Unless `mayChange`, it only drops the choices that cannot lead any more. */
  leaders({ mayChange }: { mayChange: boolean }): ReplicaId[] | undefined {
    if (isUniform(this.#before)) return undefined;
    const choices = this.groups.map(({ partition, kept, leader }) => {
      const chosen = this.#before.leaders?.[partition];
      // A node that restarts gets its partitions back.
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

  /** A node with so many would only have to pass another replica on, so busy nodes are awaited. */
  get #share(): number {
    return (this.groups.length * this.wanted) / this.#hosts.filter(isRunning).length;
  }

  #groupOf(partition: number, health: PartitionHealth, draining: ReplicaId | undefined): Group {
    const { leader, voters, caughtUp, bytes, isDrained } = health;
    const group: Group = {
      partition,
      leader,
      voters,
      caughtUp,
      bytes,
      isDrained,
      kept: [],
      draining: undefined,
      isChanged: false,
    };
    for (const host of this.#hosts) {
      const replica = host.replicas[partition] ?? 0;
      if (replica === 0) continue;
      const votes = voters.includes(replica);
      const held = { host, replica, votes, isCaughtUp: votes || caughtUp.includes(replica) };
      if (replica === draining) group.draining = held;
      else if (!host.isLeaving) {
        group.kept.push(held);
        host.count++;
      }
      if (!held.isCaughtUp && leader !== 0) host.isReceiving = true;
    }
    return group;
  }

  /** After a cancelled drain the partition has a replica too many, and rule 2 picks a worse one. */
  #mustCancel({ kept }: Group, draining: Holding): boolean {
    if (kept.length < this.wanted) return true;
    if (draining.votes && kept.some(isStuck)) return true;
    const sound = kept.filter((held) => isUsable(held) && held.host.state !== "dead");
    return sound.length < this.wanted && isUsable(draining) && draining.host.state === "up";
  }

  /**
   * A replica of the fullest node that has one to give; a follower's, which saves a transfer. If
   * its partitions are all moving, they are awaited: a lesser node would need the replica back.
   */
  #bestMove(groups: readonly Group[], target: Host): Move | undefined {
    let best: (Move & { rank: number; isFree: boolean }) | undefined;
    for (const group of groups) {
      if (!canTake(target, group)) continue;
      const isFree = group.kept.length === this.wanted && isAtRest(group);
      for (const source of group.kept) {
        if (source.host.count < target.count + 2) continue;
        const isFollower = source.replica !== group.leader;
        const rank = 4 * source.host.count + 2 * Number(isFree) + Number(isFollower);
        if (rank > (best?.rank ?? 0)) best = { group, source, rank, isFree };
      }
    }
    return best?.isFree === true ? best : undefined;
  }

  #targetFor(group: Group): Host | undefined {
    const able = this.#hosts.filter((host) => isRunning(host) && canTake(host, group));
    const share = this.#share;
    able.sort((a, b) => a.count - b.count);
    return able.find(
      ({ count, isReceiving }) => !isReceiving && (count < share || count === able[0]?.count),
    );
  }

  #add(group: Group, host: Host): void {
    const replica = this.#nextReplica++;
    host.replicas[group.partition] = replica;
    host.count++;
    host.isReceiving = true;
    group.kept.push({ host, replica, votes: false, isCaughtUp: false });
    group.isChanged = true;
  }
}

function drain(group: Group, held: Holding): void {
  group.kept = group.kept.filter((each) => each !== held);
  group.draining = held;
  group.isChanged = true;
  held.host.count--;
}

function isRunning(host: Host): boolean {
  return host.state === "up" && !host.isLeaving;
}

function canTake(host: Host, { partition, bytes }: Group): boolean {
  return host.replicas[partition] === 0 && !host.isFull && host.spareBytes >= bytes;
}

/** A learner that will not catch up. It holds nothing of value, so nobody waits for it long. */
function isStuck({ host, votes, isCaughtUp }: Holding): boolean {
  if (votes) return false;
  return host.state === "dead" || host.state === "lost" || (host.isFull && !isCaughtUp);
}

function isUsable(held: Holding): boolean {
  return held.host.state !== "lost" && !isStuck(held);
}

function usableCount({ kept }: Group): number {
  return kept.filter(isUsable).length;
}

function isAtRest({ isChanged, draining, kept }: Group): boolean {
  if (isChanged || draining !== undefined) return false;
  return kept.every((held) => held.isCaughtUp || isStuck(held));
}

function leastUseful({ kept }: Group): Holding {
  const [first] = kept.toSorted(
    (a, b) =>
      Number(isStuck(b)) - Number(isStuck(a)) ||
      absenceRanks[b.host.state] - absenceRanks[a.host.state] ||
      Number(a.isCaughtUp) - Number(b.isCaughtUp) ||
      b.host.count - a.host.count ||
      Number(a.votes) - Number(b.votes),
  );
  return must(first);
}
