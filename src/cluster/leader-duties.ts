/**
 * The duties of a node towards the partitions that it leads: their configurations follow the
 * roster, and the lead goes to another node when that is better. Unless the roster names
 * leaders, one node leads all partitions, so that they share a turn, a sync and a frame.
 */
import { must } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { limits } from "../base/limits.ts";
import type { RaftGroup } from "../log/raft-group.ts";
import { changeKinds } from "../raft/membership-change.ts";
import { type ReplicaId, roles } from "../raft/vocabulary.ts";
import type { ClusterNode } from "./cluster-parts.ts";
import type { Directory } from "./directory.ts";
import { type Seat, isLevel, nextChange } from "./keeper.ts";
import { type Member, isLeaving, isUniform, memberOf, votersDue } from "./roster.ts";
import type { Seats } from "./seats.ts";
import type { Statuses } from "./statuses.ts";

/** A transfer holds writes up until it fails, so the next one waits this long. */
const transferPauseMs = 3_000;

interface DutyParts {
  readonly node: ClusterNode;
  readonly seats: Seats;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly deadAfterMs: number;
}

export class LeaderDuties {
  readonly #environment: Environment;
  readonly #parts: DutyParts;
  /** The sum of the times between looks: it stands still with the process. */
  #awakeMs = 0;
  /** By node, in {@link #awakeMs}, as are the next three. */
  readonly #upAtMs = new Map<number, number>();
  /** By partition. */
  readonly #transferAtMs = new Map<number, number>();
  /** By partition: the term in which a `touch` has followed the last change. */
  readonly #touchedInTerm = new Map<number, number>();
  #diskMovedAtMs = 0;
  #stalledAtMs = -Infinity;
  #flushes = 0;
  #hasResigned = false;

  constructor(environment: Environment, parts: DutyParts) {
    this.#environment = environment;
    this.#parts = parts;
  }

  /** The node is not stopping or leaving, and its disk has space and has not stalled lately. */
  get mayLead(): boolean {
    const isCalm = this.#awakeMs - this.#stalledAtMs > limits.walSyncWaryMs;
    const { node, seats } = this.#parts;
    const stays = !this.#hasResigned && !isLeaving(seats.roster, seats.facts.node);
    return isCalm && stays && node.condition === "serving";
  }

  /** See `Status.voters`. */
  settledVoters(partition: number): readonly ReplicaId[] | undefined {
    const { seats, statuses } = this.#parts;
    const raft = seats.group(partition)?.raft;
    if (raft?.role !== roles.leader || this.#touchedInTerm.get(partition) !== raft.term)
      return undefined;
    // A later leader needs the vote of one of these, and so hears of the roster before it acts.
    const { voters } = raft.configuration;
    const informed = voters.filter((replica) => {
      const node = seats.holderOf(partition, replica)?.node ?? 0;
      return replica === raft.id || (statuses.last(node)?.roster ?? 0) >= seats.roster.version;
    });
    return informed.length >= raft.majority ? voters : undefined;
  }

  /** Whether a partition that another voter could lead is led by this node, or by none. */
  get awaitsSuccessor(): boolean {
    const { node, seats } = this.#parts;
    return node.groups.some((_, partition) => {
      const leader = seats.leaderOf(partition)?.node ?? seats.facts.node;
      return (
        leader === seats.facts.node &&
        seats.holdersOf(partition).some((member) => this.#maySucceed(member, partition))
      );
    });
  }

  /** The node is about to stop: from now on it hands over every partition that it leads. */
  resign(): void {
    this.#hasResigned = true;
    this.#transferAtMs.clear();
  }

  /** Called regularly, `passedMs` apart. */
  pass(passedMs: number): void {
    const { node, seats, statuses } = this.#parts;
    const { busy, flushes } = node.wal;
    this.#awakeMs += passedMs;
    if (!busy || flushes !== this.#flushes) this.#diskMovedAtMs = this.#awakeMs;
    this.#flushes = flushes;
    if (this.#awakeMs - this.#diskMovedAtMs >= limits.leaderSyncMaxMs)
      this.#stalledAtMs = this.#awakeMs;
    for (const { node: other } of seats.roster.members)
      if (statuses.isUp(other) || !this.#upAtMs.has(other)) this.#upAtMs.set(other, this.#awakeMs);
  }

  stateOf(node: number): Seat["state"] {
    const { seats, statuses, deadAfterMs } = this.#parts;
    if (node === seats.facts.node || statuses.isUp(node)) return "up";
    return this.#awakeMs - (this.#upAtMs.get(node) ?? 0) < deadAfterMs ? "silent" : "dead";
  }

  perform(): void {
    const { node, seats } = this.#parts;
    for (const partition of node.groups.keys()) {
      const group = seats.group(partition);
      if (group?.raft.role !== roles.leader) continue;
      if (!this.#maybeHandOver(partition, group)) this.#keep(partition, group);
    }
  }

  #keep(partition: number, group: RaftGroup): void {
    const { directory } = this.#parts;
    const { roster } = this.#parts.seats;
    // By an outdated roster it could promote a member that is leaving.
    if (this.#parts.statuses.current.some((status) => status.roster > roster.version)) return;
    const preferred = isUniform(roster) ? this.#preferred(partition) : [group.replica];
    const status = group.status();
    // After the way back from a spread placement, sole voters must gather on one node again.
    const [first = 0] = preferred;
    const yields =
      directory.forwards && group.raft.isAlone && first !== status.id && isLevel(status, first);
    const seats = this.#parts.seats.holdersOf(partition).map(({ node, replicas }) => ({
      replica: must(replicas[partition]),
      state: this.stateOf(node),
      isLeaving:
        directory.isGoing(node, partition) ||
        (yields && replicas[partition] === status.id && votersDue(roster) === 1),
    }));
    const seating = {
      seats,
      preferred,
      voters: votersDue(roster),
      nextReplica: roster.nextReplica,
    };
    const change = nextChange(status, seating);
    if (change === undefined) {
      this.#maybeTouch(partition, group);
      return;
    }
    this.#touchedInTerm.delete(partition);
    // While one change is under way, Raft refuses the next.
    group.propose(change).catch(() => {});
  }

  /** See `Seating.preferred`. */
  #preferred(partition: number): ReplicaId[] {
    const { seats, directory } = this.#parts;
    const voters = directory.votersOf(0).map((replica) => seats.holderOf(0, replica)?.node);
    return [directory.leaderOf(0), ...voters].map((node) => seats.replicaOf(node ?? 0, partition));
  }

  /**
   * A replica syncs its commit index only with a configuration entry (log/staging.ts). Without a
   * further one, voters that restart could fall back to a configuration that needs a lost disk.
   */
  #maybeTouch(partition: number, group: RaftGroup): void {
    const { term, id: replica, isChanging, configuration } = group.raft;
    if (this.#touchedInTerm.get(partition) === term) return;
    if (isChanging || configuration.outgoing.length > 0) return;
    group.propose({ transition: "auto", changes: [{ kind: changeKinds.touch, replica }] }).then(
      () => this.#touchedInTerm.set(partition, term),
      () => {},
    );
  }

  #maySucceed({ node, replicas }: Member, partition: number): boolean {
    const { seats, statuses } = this.#parts;
    const replica = must(replicas[partition]);
    const voters = seats.group(partition)?.raft.configuration.voters ?? [];
    const isWilling = statuses.isUp(node) && statuses.last(node)?.mayLead === true;
    return isWilling && voters.includes(replica) && replica !== seats.drainingOf(partition);
  }

  #maybeHandOver(partition: number, group: RaftGroup): boolean {
    const { seats, directory } = this.#parts;
    const sinceMs = this.#awakeMs - (this.#transferAtMs.get(partition) ?? -Infinity);
    if (sinceMs < transferPauseMs) return false;
    const isFit = (member: Member): boolean =>
      this.#maySucceed(member, partition) &&
      isLevel(group.status(), must(member.replicas[partition]));
    const holders = seats.holdersOf(partition);
    const chosen = isUniform(seats.roster)
      ? memberOf(seats.roster, directory.leaderOf(0) ?? 0)
      : seats.holderOf(partition, seats.roster.leaders?.[partition] ?? 0);
    const stays = this.mayLead && seats.drainingOf(partition) !== group.replica;
    const candidates = [chosen, ...(stays ? [] : holders)];
    const heir = candidates.find((member) => member !== undefined && isFit(member));
    if (heir === undefined) return false;
    this.#transferAtMs.set(partition, this.#awakeMs);
    this.#environment.logger.info({ partition, to: heir.name }, "the lead is handed over");
    group.transferLeadership(must(heir.replicas[partition]));
    return true;
  }
}
