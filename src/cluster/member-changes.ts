/**
 * Tracks the progress of membership changes, from the statuses of the leaders and of the affected
 * members. Every node can compute it; the leader of partition 0 acts on it.
 */
import { must } from "../base/assert.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { Directory } from "./directory.ts";
import type { LeaderDuties } from "./leader-duties.ts";
import {
  type Member,
  type RosterProgress,
  isLeaving,
  stayingMemberNamed,
  targetVoterCount,
} from "./roster/roster.ts";
import type { LocalReplicas } from "./local-replicas.ts";
import type { Statuses } from "./statuses.ts";

interface ChangeParts {
  readonly local: LocalReplicas;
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
    const { roster } = this.#parts.local;
    const released = roster.members.filter((member) => this.removalStep(member) === lastStep);
    const hasVoters = must(roster.members[0]).replicas.every(
      (_, partition) => this.settledVoters(partition)?.length === targetVoterCount(roster),
    );
    return { released: released.map(({ node }) => node), hasVoters };
  }

  /** See `KnownNode.removal`. */
  removalStep(member: Member): string | undefined {
    const { local, statuses, duties } = this.#parts;
    const { node, name } = member;
    if (!isLeaving(local.roster, node)) return undefined;
    // The order matters: the member gives up its votes first, then hands over its documents, which
    // are not in the log. A silent member is awaited because it may hold the only copy of them.
    if (!this.isReleased(member)) return this.#movingStep(member);
    const state = duties.stateOf(node);
    const status = statuses.last(node);
    if (status?.drained === true || state === "dead") return lastStep;
    if (state === "up") return "finishing its work and handing over its documents";
    // A member that has been replaced has lost its disk, so there is nothing to wait for.
    if (stayingMemberNamed(local.roster, name) !== undefined) return lastStep;
    return "waiting for it to return, or for dead-after to pass";
  }

  /**
   * Whether the member is outside the settled voters of every partition. Only then is it safe to
   * destroy its disk: no majority needs it, even after a restart of all nodes.
   */
  isReleased({ replicas }: Member): boolean {
    return replicas.every((id, at) => id === 0 || this.settledVoters(at)?.includes(id) === false);
  }

  /**
   * Whether the member is a voter wherever it is needed, as an additional voter or in place of an
   * absent one. A spare member may be needed in any partition; others only in those that they hold.
   */
  votesWhereNeeded({ replicas }: Member, { isSpare }: { readonly isSpare: boolean }): boolean {
    const { local, directory } = this.#parts;
    const { roster } = local;
    return replicas.every((replica, partition) => {
      if (replica === 0 && !isSpare) return true;
      if (directory.forwards && directory.leaderOf(partition) === undefined) return true;
      const voters = this.settledVoters(partition);
      if (voters === undefined) return false;
      if (voters.includes(replica)) return true;
      const running = local
        .holdersOf(partition)
        .filter(({ node }) => !isLeaving(roster, node) && this.#isLinkedToLeader(node, partition))
        .map((member) => member.replicas[partition]);
      const possible = Math.min(targetVoterCount(roster), (running.length - 1) | 1);
      return voters.length >= possible && voters.every((voter) => running.includes(voter));
    });
  }

  /**
   * See `Status.voters`. Returns `undefined` unless the leader has the same roster as this node: a
   * report made under an older roster may predate a promotion.
   */
  settledVoters(partition: number): readonly ReplicaId[] | undefined {
    const { local, statuses, directory, duties } = this.#parts;
    const leader = directory.leaderOf(partition) ?? 0;
    if (leader === local.facts.node) return duties.settledVoters(partition);
    const status = statuses.isUp(leader) ? statuses.last(leader) : undefined;
    if (status?.roster !== local.roster.version) return undefined;
    return status.voters[partition] ?? undefined;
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

  /** Uses the leader's links, because the leader chooses the voters. */
  #isLinkedToLeader(node: number, partition: number): boolean {
    const { statuses, directory, duties } = this.#parts;
    const leader = directory.leaderOf(partition) ?? 0;
    const linked = statuses.last(leader)?.linked;
    if (linked === undefined) return duties.stateOf(node) === "up";
    return node === leader || linked.some((other) => other.node === node);
  }
}
