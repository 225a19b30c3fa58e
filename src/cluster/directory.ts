/** Where the partitions are, as far as this node knows: all that its routes need of the cluster. */
import { memberOf } from "./roster.ts";
import type { Seats } from "./seats.ts";
import type { Statuses } from "./statuses.ts";

export class Directory {
  readonly #seats: Seats;
  readonly #statuses: Statuses;

  constructor(seats: Seats, statuses: Statuses) {
    this.#seats = seats;
    this.#statuses = statuses;
  }

  /** The cluster is spread, or has been. Only then is anything forwarded. */
  get forwards(): boolean {
    return !this.#seats.isAlone && this.#seats.roster.placement !== undefined;
  }

  /** Whether this node's replica is meant to serve requests. */
  keeps(partition: number): boolean {
    return this.hasReplica(this.#seats.facts.node, partition);
  }

  /** By the roster. A node that it does not list may be joining, and counts as having one. */
  hasReplica(node: number, partition: number): boolean {
    return memberOf(this.#seats.roster, node)?.replicas[partition] !== 0;
  }

  /** The leader's node, if it is this one or linked. */
  leaderOf(partition: number): number | undefined {
    const leader = this.#seats.leaderOf(partition)?.node ?? 0;
    return leader === this.#seats.facts.node || this.#statuses.isUp(leader) ? leader : undefined;
  }

  /** Other linked nodes that may serve the partition, the best first. */
  hostsOf(partition: number): number[] {
    const nodes = this.#seats.roster.members.map(({ node }) => node);
    return nodes.filter((node) => this.#statuses.isUp(node) && this.hasReplica(node, partition));
  }
}
