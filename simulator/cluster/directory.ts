/**
 * Which replica of which partition is on which host, like a real cluster's roster. The operator
 * (membership.ts) writes it, the transport and the hosts read it. Replica ids are never reused.
 */
import { assert, must } from "../../src/base/assert.ts";
import { randomBelow } from "../../src/base/random.ts";
import type { Random } from "../../src/base/random.ts";
import type { Configuration, ReplicaId } from "../../src/raft/vocabulary.ts";
import type { Swarm } from "./swarm.ts";

export interface PlacedReplica {
  readonly partition: number;
  readonly replica: ReplicaId;
  readonly host: number;
  /** 0 = campaigns first. */
  readonly priority: number;
  /**
   * `lost`: its disk is gone or damaged, so it must be replaced. `removed`: it is no longer a
   * member, and its remains must be deleted.
   */
  state: "alive" | "lost" | "removed";
  /** The newest index of a configuration in which it was seen as a member. */
  memberAt: number;
  /** The first index of a configuration in which it was seen to be a member no more; 0 = none. */
  goneAt: number;
  /** Its disk may be damaged, and nobody has looked since. */
  doubtful: boolean;
}

export class Directory {
  readonly #copies: PlacedReplica[][] = [];
  readonly #initial: Configuration[] = [];

  constructor(swarm: Swarm, random: Random) {
    for (let partition = 0; partition < swarm.partitions; partition++) {
      const copies: PlacedReplica[] = [];
      this.#copies.push(copies);
      const hosts = swarm.network === "streams" ? [0] : shuffled(random, swarm.hosts);
      for (const host of hosts.slice(0, swarm.replicationFactor))
        this.add(partition, host).memberAt = 1;
      this.#initial.push({
        voters: copies.map(({ replica }) => replica),
        outgoing: [],
        learners: [],
        learnersNext: [],
        autoLeave: false,
      });
    }
  }

  /** Numbers of all partitions. */
  get partitions(): number[] {
    return this.#copies.map((_, partition) => partition);
  }

  /** The members with which the partition began, before its first entry. */
  initial(partition: number): Configuration {
    return must(this.#initial[partition]);
  }

  /** All replicas that there ever were of a partition, oldest first. */
  copies(partition: number): readonly PlacedReplica[] {
    return must(this.#copies[partition]);
  }

  copy(partition: number, replica: ReplicaId): PlacedReplica | undefined {
    return this.#copies[partition]?.find((copy) => copy.replica === replica);
  }

  /** The replica that a host is to have, if any. */
  on(partition: number, host: number): PlacedReplica | undefined {
    return this.copies(partition).find((copy) => copy.host === host && copy.state === "alive");
  }

  /** Another replica, under an id that no replica of the partition ever had. */
  add(partition: number, host: number, replica = this.copies(partition).length + 1): PlacedReplica {
    const copies = must(this.#copies[partition]);
    assert(this.on(partition, host) === undefined, "a host has one copy of a partition");
    const copy: PlacedReplica = {
      partition,
      replica,
      host,
      priority: Math.min(replica - 1, 4),
      state: "alive",
      memberAt: 0,
      goneAt: 0,
      doubtful: false,
    };
    copies.push(copy);
    return copy;
  }
}

/** All members, in any role. */
export function membersOf(configuration: Configuration): Set<ReplicaId> {
  const { voters, outgoing, learners, learnersNext } = configuration;
  return new Set([...voters, ...outgoing, ...learners, ...learnersNext]);
}

function shuffled(random: Random, count: number): number[] {
  const numbers = Array.from({ length: count }, (_, index) => index);
  for (let at = count - 1; at > 0; at--) {
    const other = randomBelow(random, at + 1);
    const kept = must(numbers[at]);
    numbers[at] = must(numbers[other]);
    numbers[other] = kept;
  }
  return numbers;
}
