/**
 * Which replica of which partition is on which host: the simulator's mirror of the roster
 * (joined-nodes.ts), with what only the simulator knows of the disks. Ids are never reused.
 */
import { assert, must } from "../../src/base/assert.ts";
import type { Configuration, ReplicaId } from "../../src/raft/vocabulary.ts";

export interface PlacedReplica {
  readonly partition: number;
  readonly replica: ReplicaId;
  readonly host: number;
  /** `lost`: its disk is gone or damaged. `removed`: its node is no longer a member. */
  state: "alive" | "lost" | "removed";
  /** Its disk may be damaged, and no node has opened it since. */
  doubtful: boolean;
}

export class Directory {
  /** Numbers of all partitions. */
  readonly partitions: readonly number[];
  readonly #copies: PlacedReplica[][];

  /** Every partition begins with replica 1 on host 0. */
  constructor(partitions: number) {
    this.partitions = Array.from({ length: partitions }, (_, partition) => partition);
    this.#copies = this.partitions.map(() => []);
    for (const partition of this.partitions) this.add({ partition, replica: 1, host: 0 });
  }

  /** Every replica that a partition has ever had, oldest first. */
  copies(partition: number): readonly PlacedReplica[] {
    return must(this.#copies[partition]);
  }

  copy(partition: number, replica: ReplicaId): PlacedReplica | undefined {
    return this.#copies[partition]?.find((copy) => copy.replica === replica);
  }

  /** The live replica assigned to a host, if any. */
  on(partition: number, host: number): PlacedReplica | undefined {
    return this.copies(partition).find((copy) => copy.host === host && copy.state === "alive");
  }

  add(place: Pick<PlacedReplica, "partition" | "replica" | "host"> & Partial<PlacedReplica>): void {
    const copy: PlacedReplica = { state: "alive", doubtful: false, ...place };
    const isFree = this.on(copy.partition, copy.host) === undefined;
    assert(isFree || copy.state !== "alive", "a host has one replica of a partition");
    must(this.#copies[copy.partition]).push(copy);
  }
}

/** All members, in any role. */
export function membersOf(configuration: Configuration): Set<ReplicaId> {
  const { voters, outgoing, learners, learnersNext } = configuration;
  return new Set([...voters, ...outgoing, ...learners, ...learnersNext]);
}
