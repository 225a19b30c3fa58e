/** What the other members report of a partition, as far as it lets this node give up its replica. */
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { PlaceParts } from "./status/places.ts";
import type { Member } from "./roster/roster.ts";

export type VoterParts = Pick<PlaceParts, "node" | "local" | "statuses" | "health">;

export class OtherVoters {
  /** The last entry that the leader has applied. */
  readonly position: number;
  /** The disk space that a new replica needs, if the leader reports it. */
  readonly replicaBytes: number | undefined;
  readonly #parts: VoterParts;
  readonly #partition: number;
  readonly #voters: readonly ReplicaId[];
  readonly #others: readonly Member[];
  readonly #isVoter: boolean;

  constructor(parts: VoterParts, partition: number) {
    const { local, statuses } = parts;
    // A leader names its voters only after it has committed an entry of its own term.
    const leader = statuses.current.find(({ voters }) => voters?.[partition]);
    this.position = leader?.applied[partition] ?? Infinity;
    this.replicaBytes = leader?.replicaBytes?.[partition];
    this.#parts = parts;
    this.#partition = partition;
    this.#voters = leader?.voters?.[partition] ?? [];
    const voting = local.newestRoster.members.filter(({ replicas }) =>
      this.#voters.includes(replicas[partition] ?? 0),
    );
    this.#others = voting.filter(({ node }) => node !== local.facts.node);
    this.#isVoter = voting.length > this.#others.length;
  }

  get haveLeader(): boolean {
    return this.#voters.length > 0;
  }

  /**
   * Whether all of them replicate. A minority that is too full for that is tolerated, or its members
   * would wait for each other.
   */
  get areHealthy(): boolean {
    const { health } = this.#parts;
    const rest = this.#others.filter(({ node }) => !health.isStuck(node));
    return (
      this.#isMajority(rest) && rest.every(({ node }) => health.replicates(node, this.#partition))
    );
  }

  /** Whether this node votes, and another voter has been given up and has no successor yet. */
  get lackOne(): boolean {
    const { statuses } = this.#parts;
    const partition = this.#partition;
    if (!this.#isVoter) return false;
    const isLost = ({ node, replicas }: Member): boolean =>
      (statuses.last(node)?.lost ?? []).some(
        (lost) => lost.partition === partition && lost.replica === replicas[partition],
      );
    return this.#others.length + 1 < this.#voters.length || this.#others.some(isLost);
  }

  /** Whether those that have applied the entry are a majority of all voters. */
  haveApplied(position: number): boolean {
    const { statuses } = this.#parts;
    const hasIt = ({ node }: Member): boolean =>
      statuses.isUp(node) && (statuses.last(node)?.applied[this.#partition] ?? 0) >= position;
    return this.#isMajority(this.#others.filter(hasIt));
  }

  #isMajority(members: readonly Member[]): boolean {
    return 2 * members.length > this.#voters.length;
  }
}
