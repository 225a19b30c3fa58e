/** Runs the real planner and reconciler on a model of Raft groups, and checks every move. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { nextChange } from "../../../src/cluster/roster/reconciler.ts";
import { type NodeHealth, type Survey, planned } from "../../../src/cluster/roster/planner.ts";
import {
  type Member,
  type NodeFacts,
  type Roster,
  isLeaving,
  standaloneRoster,
  nextRoster,
  noAddress,
  stayingMembers,
  targetVoterCount,
} from "../../../src/cluster/roster/roster.ts";
import { changeKinds } from "../../../src/raft/membership-change.ts";
import type { RaftStatus } from "../../../src/raft/options.ts";

interface Group {
  leader: number;
  voters: number[];
  learners: number[];
  /** Replicas that have the data. */
  readonly filled: Set<number>;
}

export function factsOf(node: number, changes: Partial<NodeFacts> = {}): NodeFacts {
  const address = { host: `h${node}`, port: 1 };
  return { node, name: `n${node}`, address, http: noAddress, maxLevel: 5, ...changes };
}

export class PlannedCluster {
  roster: Roster;
  /** The state of each node. A node without an entry is up. */
  readonly states = new Map<number, NodeHealth["state"]>();
  /** The number of replicas that the planner has added. */
  addedCount = 0;
  readonly #groups: Group[];
  readonly #random: Random;
  #nextNode = 2;

  constructor(random: Random, { partitions, factor }: Record<"partitions" | "factor", number>) {
    const lone = standaloneRoster(factsOf(1), { partitions, factor, level: 5 });
    this.roster = { ...lone, placement: "spread" };
    this.#random = random;
    this.#groups = Array.from({ length: partitions }, () => ({
      leader: 1,
      voters: [1],
      learners: [],
      filled: new Set([1]),
    }));
  }

  /** The number of replicas on each member that is up and not leaving. */
  get replicaCounts(): number[] {
    return this.#running.map(({ replicas }) => replicas.filter((id) => id !== 0).length);
  }

  get leaderCounts(): number[] {
    const leaders = must(this.roster.leaders);
    return this.#running.map(
      ({ replicas }) => replicas.filter((id, at) => id !== 0 && id === leaders[at]).length,
    );
  }

  get voterCounts(): number[] {
    return this.#groups.map(({ voters }) => voters.length);
  }

  join(): void {
    const claims = [{ facts: factsOf(this.#nextNode++), lost: [] }];
    this.roster = must(nextRoster(this.roster, claims, { released: [], hasVoters: false }));
  }

  /** Adds members beyond the product's limit, as newcomers without replicas. */
  addEmpty(count: number): void {
    const added = Array.from({ length: count }, () => ({
      ...factsOf(this.#nextNode++),
      replicas: this.#groups.map(() => 0),
    }));
    this.roster = { ...this.roster, members: [...this.roster.members, ...added] };
  }

  /** Steps until nothing changes. */
  settle(maxSteps: number): void {
    for (let steps = 0, quiet = 0; quiet < 2; steps++) {
      assert.ok(steps < maxSteps, "the moves do not end");
      quiet = this.step(100) ? 0 : quiet + 1;
    }
  }

  /** Runs each group with a chance of `percent`, then the planner. Returns whether any acted. */
  step(percent: number): boolean {
    const before = this.roster;
    const acted = this.#groups.filter(
      (group, partition) =>
        randomBelow(this.#random, 100) < percent && this.#keep(group, partition),
    );
    const isReleased = ({ replicas }: Member): boolean =>
      this.#groups.every(({ voters }, at) => !voters.includes(must(replicas[at])));
    const released = before.members.filter((it) => isLeaving(before, it.node) && isReleased(it));
    const survey = this.#survey();
    const plan = planned(before, survey);
    if (plan === before && released.length === 0) return acted.length > 0;
    const progress = { released: released.map(({ node }) => node), hasVoters: false };
    this.roster = must(nextRoster(before, [], { ...progress, planned: plan }), "an empty change");
    this.#check(before, survey);
    return true;
  }

  get #running(): Member[] {
    return stayingMembers(this.roster).filter(({ node }) => this.#isUp(node));
  }

  #isUp(node: number): boolean {
    return (this.states.get(node) ?? "up") === "up";
  }

  #isDraining(partition: number, replica: number): boolean {
    const { draining = [] } = this.roster;
    return draining.some((each) => each.partition === partition && each.replica === replica);
  }

  #keep(group: Group, partition: number): boolean {
    const { roster } = this;
    const assigned = roster.members
      .filter(({ replicas }) => replicas[partition] !== 0)
      .map(({ node, replicas }) => {
        const replica = must(replicas[partition]);
        const state = this.states.get(node) ?? "up";
        const goes = isLeaving(roster, node) || this.#isDraining(partition, replica);
        return { replica, state: state === "lost" ? "dead" : state, isLeaving: goes } as const;
      });
    const up = assigned.filter(({ state }) => state === "up");
    const voting = up.filter(({ replica }) => group.voters.includes(replica));
    const staying = voting.filter((seat) => !seat.isLeaving);
    const heir = staying.find(({ replica }) => replica === group.leader) ?? staying[0] ?? voting[0];
    const leader = 2 * voting.length > group.voters.length ? must(heir).replica : 0;
    const hasElected = leader !== group.leader;
    group.leader = leader;
    if (leader === 0 || hasElected) return hasElected;
    const empty = up.filter(
      (it) => group.learners.includes(it.replica) && !group.filled.has(it.replica),
    );
    for (const { replica } of empty) group.filled.add(replica);
    if (empty.length > 0) return true;
    const due = targetVoterCount(roster);
    const counts = [staying.length, assigned.length, group.voters.length + group.learners.length];
    if (counts.every((count) => count === due)) return false;
    const progress = [...group.filled].map((id) => [id, { state: "replicate", match: 1 }] as const);
    const status = {
      id: leader,
      hard: { commit: 1 },
      configuration: { ...group, outgoing: [] },
      progress: new Map(progress),
    } as unknown as RaftStatus;
    const { nextReplica } = roster;
    const seating = { replicas: assigned, voters: due, preferred: [leader], nextReplica };
    const { changes = [] } = nextChange(status, seating) ?? {};
    // Two voters are a sole voter and its successor.
    const least = Math.min((group.voters.length - 1) | 1, seating.voters);
    for (const { kind, replica } of changes) {
      group.voters = group.voters.filter((id) => id !== replica);
      group.learners = group.learners.filter((id) => id !== replica);
      if (kind === changeKinds.addVoter) group.voters.push(replica);
      if (kind === changeKinds.addLearner) group.learners.push(replica);
    }
    assert.ok(
      group.voters.length >= least,
      `the voters fall from ${least} to ${group.voters.length}`,
    );
    return changes.length > 0;
  }

  #survey(): Survey {
    const { members, draining = [] } = this.roster;
    const healthOf = (node: number): NodeHealth => ({
      state: this.states.get(node) ?? "up",
      spareBytes: Infinity,
      isFull: false,
    });
    const drained = new Map(draining.map(({ partition, replica }) => [partition, replica]));
    return {
      nodes: new Map(members.map(({ node }) => [node, healthOf(node)])),
      partitions: this.#groups.map(({ leader, voters, learners, filled }, at) => ({
        leader,
        voters,
        caughtUp: learners.filter((id) => filled.has(id)),
        bytes: 1,
        isDrained: drained.has(at) && !voters.includes(must(drained.get(at))),
      })),
      isStable: members.every(({ node }) => this.#isUp(node)),
    };
  }

  #check(before: Roster, survey: Survey): void {
    const { members, draining = [] } = this.roster;
    assert.equal(new Set(draining.map(({ partition }) => partition)).size, draining.length);
    for (const { node, replicas } of members) {
      const earlier = must(before.members.find((member) => member.node === node)).replicas;
      const changed = [...replicas.keys()].filter((at) => replicas[at] !== earlier[at]);
      const added = changed.filter((at) => replicas[at] !== 0);
      for (const at of changed) {
        const { leader, voters } = must(survey.partitions[at]);
        assert.notEqual(leader, 0, "a partition without a leader was changed");
        assert.ok(!voters.includes(must(earlier[at])), "a voter was deleted");
      }
      if (added.length === 0) continue;
      this.addedCount += added.length;
      assert.ok(this.#isUp(node) && !isLeaving(before, node), "the target is down or leaving");
      const arriving = this.#groups.filter(({ leader, filled }, at) => {
        const id = must(replicas[at]);
        return id !== 0 && leader !== 0 && !filled.has(id) && !this.#isDraining(at, id);
      });
      assert.equal(arriving.length, 1, "a node receives two replicas at once");
    }
  }
}
