/**
 * How far changes of members have come, by the statuses of the leaders and of the members
 * concerned. Any node can tell; the leader of the first partition acts on it.
 */
import { must } from "../base/assert.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { Directory } from "./directory.ts";
import type { LeaderDuties } from "./leader-duties.ts";
import { type Member, type RosterProgress, isLeaving, namesakeOf, votersDue } from "./roster.ts";
import type { Seats } from "./seats.ts";
import type { Statuses } from "./statuses.ts";

interface ChangeParts {
  readonly seats: Seats;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly duties: LeaderDuties;
}

const lastStep = "committing its removal";

export class MemberChanges {
  readonly #parts: ChangeParts;

  constructor(parts: ChangeParts) {
    this.#parts = parts;
  }

  get progress(): RosterProgress {
    const { roster } = this.#parts.seats;
    const released = roster.members.filter((member) => this.removalStep(member) === lastStep);
    const hasVoters = must(roster.members[0]).replicas.every(
      (_, partition) => this.settledVoters(partition)?.length === votersDue(roster),
    );
    return { released: released.map(({ node }) => node), hasVoters };
  }

  /** See `KnownNode.removal`. */
  removalStep(member: Member): string | undefined {
    const { seats, statuses, duties } = this.#parts;
    const { node, name } = member;
    if (!isLeaving(seats.roster, node)) return undefined;
    if (!this.isReleased(member)) return this.#movingStep(member);
    const state = duties.stateOf(node);
    const status = statuses.last(node);
    if (status?.drained === true || state === "dead") return lastStep;
    if (state === "up") return "finishing its work and handing over its documents";
    // A replaced member's disk is gone, so there is nothing to wait for.
    if (namesakeOf(seats.roster, name) !== undefined) return lastStep;
    return "waiting for it to return, or for dead-after to pass";
  }

  /** Whether every partition could do without the member, even after a restart of all nodes. */
  isReleased({ replicas }: Member): boolean {
    return replicas.every((id, at) => id === 0 || this.settledVoters(at)?.includes(id) === false);
  }

  /**
   * Whether the member votes wherever it is needed: as one more voter, or for an absent one. A
   * spare member may be needed in any partition, others only in those that they hold.
   */
  hasDueVotes({ replicas }: Member, { isSpare }: { readonly isSpare: boolean }): boolean {
    const { seats, directory } = this.#parts;
    const { roster } = seats;
    return replicas.every((replica, partition) => {
      if (replica === 0 && !isSpare) return true;
      if (directory.forwards && directory.leaderOf(partition) === undefined) return true;
      const voters = this.settledVoters(partition);
      if (voters === undefined) return false;
      if (voters.includes(replica)) return true;
      const running = seats
        .holdersOf(partition)
        .filter(({ node }) => !isLeaving(roster, node) && this.#isLinkedToLeader(node, partition))
        .map((member) => member.replicas[partition]);
      const possible = Math.min(votersDue(roster), (running.length - 1) | 1);
      return voters.length >= possible && voters.every((voter) => running.includes(voter));
    });
  }

  /** See `Status.voters`; `undefined` while they are not settled under this node's roster. */
  settledVoters(partition: number): readonly ReplicaId[] | undefined {
    const { seats, statuses, directory, duties } = this.#parts;
    const leader = directory.leaderOf(partition) ?? 0;
    if (leader === seats.facts.node) return duties.settledVoters(partition);
    const status = statuses.isUp(leader) ? statuses.last(leader) : undefined;
    if (status?.roster !== seats.roster.version) return undefined;
    if (status.voters !== undefined) return status.voters[partition] ?? undefined;
    // A leader of version 0.4.0 reports no voters, and removes no member.
    const { configuration } = must(seats.group(partition)).raft;
    return configuration.outgoing.length === 0 ? configuration.voters : undefined;
  }

  #movingStep({ replicas }: Member): string {
    const { directory } = this.#parts;
    if (!directory.forwards) return "moving its votes to other members";
    const held = [...replicas.keys()].filter((at) => replicas[at] !== 0);
    const stalled = held.find((partition) => directory.leaderOf(partition) === undefined);
    if (stalled !== undefined) return `waiting for a leader of partition ${stalled}`;
    const left = held.filter((at) => directory.votersOf(at).includes(must(replicas[at])));
    return `moving its replicas to members with free memory and disk (${left.length} left)`;
  }

  /** The leader's links count, because it chooses the voters. */
  #isLinkedToLeader(node: number, partition: number): boolean {
    const { statuses, directory, duties } = this.#parts;
    const leader = directory.leaderOf(partition) ?? 0;
    const linked = statuses.last(leader)?.linked;
    if (linked === undefined) return duties.stateOf(node) === "up";
    return node === leader || linked.some((other) => other.node === node);
  }
}
