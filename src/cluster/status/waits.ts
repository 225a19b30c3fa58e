/** Explains what elections, moves, removals and balancing wait for, and what an operator can do. */
import type { ClusterHealth, MemberProblem, ReplicaPlace } from "../cluster-view.ts";
import {
  PartitionSentences,
  type Sentence,
  namesText,
  partitionsText,
} from "../roster/list-text.ts";
import { type PlaceParts, replicasOf } from "./places.ts";
import { type Survey, hasCapacity } from "../roster/planner.ts";
import {
  type Member,
  isLeaving,
  isUniform,
  stayingMemberNamed,
  stayingMembers,
  targetReplicaCount,
  targetVoterCount,
} from "../roster/roster.ts";
import type { Surveyor } from "../surveyor.ts";

export interface WaitParts extends PlaceParts {
  readonly surveyor: Surveyor;
}

export class Waits implements Pick<ClusterHealth, "waits" | "removalObstacle"> {
  readonly #parts: WaitParts;

  constructor(parts: WaitParts) {
    this.#parts = parts;
  }

  waits(): string[] {
    const { node, local, surveyor } = this.#parts;
    if (local.isAlone) return [];
    const { survey } = surveyor;
    const [elections, moves] = [new PartitionSentences(), new PartitionSentences()];
    for (const { id } of node.partitions) {
      const election = electionWait(this.#parts, id);
      const sentence = election ?? this.#moveWait(id, survey);
      if (sentence !== undefined) (election ? elections : moves).add(id, sentence);
    }
    const texts = [...elections.texts, ...moves.texts];
    const balancing = texts.length === 0 ? this.#balancingWait(survey) : undefined;
    return balancing === undefined ? texts : [balancing];
  }

  removalObstacle(member: number): string | undefined {
    const { node, local, surveyor } = this.#parts;
    const { survey } = surveyor;
    for (const { id } of node.partitions) {
      const isHeld = local.replicaOf(member, id) !== 0;
      // Partition 0 commits every removal.
      if (!isHeld && id !== 0) continue;
      const sentence =
        majorityWait(this.#parts, id) ?? (isHeld ? this.#moveWait(id, survey) : undefined);
      if (sentence !== undefined) return sentence(partitionsText([id]));
    }
    return undefined;
  }

  /** For a partition that has a leader. `undefined` if it needs no change, or makes progress. */
  #moveWait(partition: number, survey: Survey): Sentence | undefined {
    const { local, directory, health } = this.#parts;
    const replicas = replicasOf(this.#parts, partition);
    const staying = replicas.filter(({ node }) => !directory.isDeparting(node, partition));
    const learners = staying.filter(({ role }) => role === "learner");
    const lacksVoter = staying.length - learners.length < targetVoterCount(local.roster);
    const isMoving = replicas.some(({ move }) => move !== undefined);
    if (isMoving && directory.leaderOf(0) === undefined)
      return (which) => `the move of ${which} needs a leader of partition 0, which plans all moves`;
    for (const { node, name, move } of learners) {
      const problem = lacksVoter || move === "arriving" ? health.memberProblem(node) : undefined;
      if (problem !== undefined && problem.kind !== "behind")
        return (which) => `the new replica of ${which} needs ${blockedBy(name, problem)}`;
    }
    // A running member must store the new roster before it can give up its replica.
    const source = replicas.find(
      (each) => each.role === "learner" && each.problem === "disk-full" && !staying.includes(each),
    );
    if (source !== undefined)
      return (which) =>
        `${source.name} cannot give up ${which} while its disk is full; free space on it, or stop it`;
    return directory.forwards ? this.#rebuildWait(partition, staying, survey) : undefined;
  }

  #rebuildWait(
    partition: number,
    staying: readonly ReplicaPlace[],
    survey: Survey,
  ): Sentence | undefined {
    const { roster } = this.#parts.local;
    const down = staying.filter(({ problem }) => problem === "down");
    if (staying.length - down.length >= targetReplicaCount(roster)) return undefined;
    const others = stayingMembers(roster).filter(({ replicas }) => replicas[partition] === 0);
    if (others.length === 0) return undefined;
    if (!others.some((member) => fits(member, partition, survey)))
      return (which) =>
        `the new replica of ${which} needs a healthy member with enough memory and disk; check ${namesText(others)}, or add a node`;
    const awaited = down.filter(({ node }) => survey.nodes.get(node)?.state !== "lost");
    if (awaited.length === 0) return undefined;
    return (which) =>
      `the rebuild of ${which} begins when --rebuild-after has passed; start ${namesText(awaited)}, or use "truba member remove" to begin now`;
  }

  #balancingWait(survey: Survey): string | undefined {
    const { local, health } = this.#parts;
    const { roster } = local;
    if (isUniform(roster) || (roster.draining ?? []).length > 0) return undefined;
    const members = stayingMembers(roster).filter(
      (member) => countOf(member) > 0 || health.memberProblem(member.node)?.kind !== "down",
    );
    const most = Math.max(...members.map(countOf));
    const targets = members.filter((member) => countOf(member) + 2 <= most);
    if (targets.length === 0) return undefined;
    const leaving = roster.members.filter(({ node }) => isLeaving(roster, node));
    if (leaving.length > 0) return `balancing begins after the removal of ${namesText(leaving)}`;
    for (const { node, name } of [...targets, ...members]) {
      const problem = health.memberProblem(node);
      if (problem !== undefined) return `balancing needs ${blockedBy(name, problem)}`;
    }
    if (!survey.isStable)
      return "balancing begins when the members have been up for --rebalance-after";
    const fitsAny = (member: Member): boolean =>
      member.replicas.some(
        (replica, partition) => replica === 0 && fits(member, partition, survey),
      );
    if (targets.some(fitsAny)) return undefined;
    return `balancing needs more free memory or disk on ${namesText(targets)}`;
  }
}

/** Why the partition has no leader, or `undefined` if it has one. */
export function electionWait(parts: PlaceParts, partition: number): Sentence | undefined {
  if (parts.directory.leaderOf(partition) !== undefined) return undefined;
  return (
    majorityWait(parts, partition) ??
    ((which) =>
      `an election is running in ${which}; if it does not end, check the voters' disks and links`)
  );
}

/** Set if too few of the partition's voters are able to vote. */
function majorityWait(parts: PlaceParts, partition: number): Sentence | undefined {
  const { local, health } = parts;
  const replicas = replicasOf(parts, partition);
  const known = replicas.filter(({ role }) => role !== "learner");
  // Only replicas know who votes. If none has reported, any of them may.
  const voters = known.length > 0 ? known : replicas;
  const blocks = ({ length }: readonly ReplicaPlace[]): boolean => 2 * length >= voters.length;
  const absent = voters.filter(({ problem }) => problem !== undefined && problem !== "behind");
  if (!blocks(absent)) return undefined;
  const down = absent.filter(({ problem }) => problem === "down");
  const wiped = down.filter(
    ({ node, name }) => (stayingMemberNamed(local.roster, name)?.node ?? node) !== node,
  );
  if (blocks(wiped))
    return (which) =>
      `the majority of ${which} is lost, because ${namesText(wiped)} returned without data; follow the runbook to run "truba recover"`;
  const impaired = absent.find(({ problem }) => problem !== "down");
  const problem = impaired && health.memberProblem(impaired.node);
  if (impaired !== undefined && problem !== undefined && !blocks(down))
    return (which) => `a majority of ${which} needs ${blockedBy(impaired.name, problem)}`;
  const names = namesText(down.filter((replica) => !wiped.includes(replica)));
  return (which) =>
    `no majority of ${which} is reachable; start or reconnect ${names}, or run "truba recover" if the data there is lost`;
}

function blockedBy(name: string, { text, remedy }: MemberProblem): string {
  return `${name}, which ${text}; ${remedy}`;
}

function fits({ node }: Member, partition: number, { nodes, partitions }: Survey): boolean {
  const health = nodes.get(node);
  return health?.state === "up" && hasCapacity(health, partitions[partition] ?? { bytes: 0 });
}

function countOf({ replicas }: Member): number {
  return replicas.filter((replica) => replica !== 0).length;
}
