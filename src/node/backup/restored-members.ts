/**
 * Restores a backup onto several nodes, for data that does not fit on one. The nodes do not
 * communicate during the restore. Each derives the same roster from the same input and becomes the
 * sole voter of its share of the partitions. Once they are running, the planner adds the other
 * replicas.
 */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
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
  /** Any string. It must be the same on all of these nodes and different for each restore. */
  readonly clusterId: string;
}

/** Throws TrubaError BADVALUE. */
export function checkMembers({ list, name }: NewMembers): void {
  const names = list.map((member) => member.name);
  const addresses = list.map(({ address }) => addressText(address));
  if (list.length < 2 || list.length > limits.membersMaxCount)
    refuse(`members has ${list.length} entries; it must have 2 to ${limits.membersMaxCount}`);
  for (const texts of [names, addresses]) {
    const repeated = texts.find((text, at) => texts.indexOf(text) < at);
    if (repeated !== undefined) refuse(`members lists ${shown(repeated)} twice`);
  }
  const wildcard = list.find(({ address }) => isWildcard(address));
  if (wildcard !== undefined)
    refuse(
      `members lists the wildcard address ${addressText(wildcard.address)}, which other nodes cannot reach`,
    );
  if (!names.includes(name))
    refuse(`name is ${shown(name)}; it must be one of the members: ${names.join(", ")}`);
}

/** Returns the member that restores the documents. The others receive them as any new node does. */
export function documentHolder({ list }: NewMembers): string {
  return must(list.map(({ name }) => name).toSorted()[0]);
}

/** One node's part in the restore. */
export class MemberShare {
  readonly #roster: Roster;
  readonly #self: Member;

  /** `settings` holds the old cluster's id and the new cluster's partition count. */
  constructor(given: NewMembers, settings: ClusterSettings, backupLevel: number) {
    // Spread placement needs level 2. A higher level would lock out the version that was backed up.
    const level = Math.max(backupLevel, 2);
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
        maxLevel: level,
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
      level,
      placement: "spread",
      // Reject writes until all nodes have joined, so a mismatched node can be restored again.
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

  /** Writes the roster to partition 0, where its next version will be committed. */
  addRoster(partition: OfflinePartition): void {
    if (partition.id !== 0) return;
    const writer = new OperationWriter();
    writer.write(rosterOperation(this.#roster), undefined);
    const operation = new OperationReader();
    operation.open(writer.take(), 0);
    partition.stack.members.apply(operation);
  }

  /** Nodes with a different roster or `input` derive different ids, and so reject each other. */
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
