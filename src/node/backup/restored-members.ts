/**
 * A restore onto several nodes, for data that does not fit on one. The nodes do not talk to each
 * other: each derives the same roster from the same input, and is the sole voter of its share of
 * the partitions. Once they run, the planner adds the other replicas.
 */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { SeededRandom } from "../../base/seeded-random.ts";
import { shown } from "../../base/shown-value.ts";
import { addressText } from "../../client/addresses.ts";
import { isWildcard } from "../../cluster/join.ts";
import { type Member, type Roster, noAddress } from "../../cluster/roster.ts";
import { freshSource } from "../../documents/source-name.ts";
import { rosterOperation } from "../../machines/members/members.ts";
import { OperationReader, OperationWriter } from "../../machines/operation.ts";
import type { OfflinePartition } from "../../partition/offline-partition.ts";
import type { StoredIdentity } from "../identity.ts";
import { soleReplica } from "../replication.ts";
import type { ClusterSettings } from "./cluster-settings.ts";

export interface NewMembers {
  /** All nodes of the new cluster, in any order. */
  readonly list: readonly Pick<Member, "name" | "address">[];
  /** This node's name in the list. */
  readonly name: string;
  /** Any text: the same on all these nodes, and another one for each restore. */
  readonly clusterId: string;
}

/** Throws TrubaError BADVALUE. */
export function checkMembers({ list, name }: NewMembers): void {
  const names = list.map((member) => member.name);
  const addresses = list.map(({ address }) => addressText(address));
  if (list.length < 2 || list.length > limits.membersMaxCount)
    refuse(`members has a length of ${list.length}; it must be 2 to ${limits.membersMaxCount}`);
  for (const texts of [names, addresses]) {
    const repeated = texts.find((text, at) => texts.indexOf(text) < at);
    if (repeated !== undefined) refuse(`members has ${shown(repeated)} twice`);
  }
  const hidden = list.find(({ address }) => isWildcard(address));
  if (hidden !== undefined)
    refuse(`members has ${addressText(hidden.address)}, which other nodes cannot reach`);
  if (!names.includes(name))
    refuse(`name is ${shown(name)}; it must be one of the members: ${names.join(", ")}`);
}

/** The name of the member that restores the documents. The others get them as new nodes do. */
export function documentHolder({ list }: NewMembers): string {
  return must(list.map(({ name }) => name).toSorted()[0]);
}

/** One node's part in the restore. */
export class MemberShare {
  readonly #roster: Roster;
  readonly #self: Member;

  /** `settings`: the id of the old cluster, and the partitions of the new one. */
  constructor(given: NewMembers, settings: ClusterSettings) {
    const { replica } = soleReplica.bootstrap;
    const sorted = given.list.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const members = sorted.map(({ name, address }, order): Member => {
      const hash = hashOf([given.clusterId, settings.clusterId, name]);
      return {
        node: hash.readUIntLE(0, 6) + 1,
        name,
        source: freshSource(new SeededRandom(hash.readUInt32LE(6)), name),
        address: { host: address.host, port: address.port },
        http: noAddress,
        maxLevel,
        replicas: Array.from({ length: settings.partitions }, (_, partition) =>
          partition % sorted.length === order ? replica : 0,
        ),
      };
    });
    this.#self = must(members.find(({ name }) => name === given.name));
    this.#roster = {
      version: 1,
      factor: settings.replicationFactor,
      nextReplica: replica + 1,
      members,
      level: maxLevel,
      placement: "spread",
      // No write is accepted before all have met, so a node with another input can be done again.
      expected: members.length,
      wasRestored: true,
    };
  }

  get identity(): Pick<StoredIdentity, "nodeId" | "name" | "source" | "membership"> {
    const { node: nodeId, name, source } = this.#self;
    return { nodeId, name, source, membership: { roster: this.#roster, isReplaceable: false } };
  }

  keeps(partition: number): boolean {
    return this.#self.replicas[partition] !== 0;
  }

  /** Puts the roster into the first partition, where its next version will be committed. */
  addRoster(partition: OfflinePartition): void {
    if (partition.id !== 0) return;
    const writer = new OperationWriter();
    writer.write(rosterOperation(this.#roster), undefined);
    const operation = new OperationReader();
    operation.open(writer.take(), 0);
    partition.stack.members.apply(operation);
  }

  /** Nodes whose roster or `input` differs get different ids, and so refuse each other. */
  clusterId(input: readonly unknown[]): string {
    return hashOf([this.#roster, input]).toString("hex", 0, 16);
  }
}

function hashOf(parts: readonly unknown[]): Buffer {
  return createHash("sha256").update(JSON.stringify(parts)).digest();
}

function refuse(text: string): never {
  throw new TrubaError("BADVALUE", text);
}
