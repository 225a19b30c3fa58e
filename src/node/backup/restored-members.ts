/**
 * Restores a backup onto several nodes, for data that does not fit on one. The nodes do not
 * communicate during the restore. Each derives the same shares from the same input and becomes the
 * sole voter of its own. They learn each other's ids at their first start
 * (cluster/joining/restore-meeting.ts). Once they are running, the planner adds the other replicas.
 */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { minLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Random } from "../../base/random.ts";
import { shown } from "../../base/shown-value.ts";
import { addressText } from "../../base/network/addresses.ts";
import { isWildcard } from "../../cluster/joining/join.ts";
import { type Member, type Roster, noAddress } from "../../cluster/roster/roster.ts";
import { freshSource } from "../../documents/source-name.ts";
import { rosterOperation } from "../../machines/members/members.ts";
import { OperationReader, OperationWriter } from "../../machines/operation.ts";
import type { OfflinePartition } from "../../partition/offline-partition.ts";
import type { StoredIdentity } from "../identity/identity.ts";
import { soleReplica } from "../replicas/replication.ts";
import type { ClusterSettings } from "./cluster-settings.ts";

export interface NewMembers {
  /** All nodes of the new cluster, in any order. */
  readonly list: readonly Pick<Member, "name" | "address">[];
  /** This node's name in the list. */
  readonly name: string;
  /** Any string, which becomes part of the restore id. It must be the same on all nodes. */
  readonly label?: string | undefined;
}

/** Throws TrubaError BADVALUE. */
export function checkMembers({ list, name }: NewMembers): void {
  const names = list.map((member) => member.name);
  const addresses = list.map(({ address }) => addressText(address));
  if (list.length < 2 || list.length > limits.membersMaxCount)
    refuse(`members must have 2 to ${limits.membersMaxCount} entries, but has ${list.length}`);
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
  readonly #label: string | undefined;

  /** `settings` holds the new cluster's partition count. */
  constructor(given: NewMembers, settings: ClusterSettings, backupLevel: number) {
    // A higher level would lock out the previous release.
    const level = Math.max(backupLevel, minLevel);
    const { replica } = soleReplica.bootstrap;
    const sorted = given.list.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const members = sorted.map(({ name, address }, order): Member => ({
      node: 0,
      name,
      address: { host: address.host, port: address.port },
      http: noAddress,
      maxLevel: level,
      replicas: Array.from({ length: settings.partitions }, (_, partition) =>
        partition % sorted.length === order ? replica : 0,
      ),
    }));
    this.#self = must(members.find(({ name }) => name === given.name));
    this.#label = given.label;
    this.#roster = {
      version: 1,
      factor: settings.replicationFactor,
      nextReplica: replica + 1,
      members,
      level,
      placement: "spread",
      // Reject writes until all nodes have joined, because each partition has only one replica.
      expected: members.length,
      wasRestored: true,
    };
  }

  /** The fields of a new identity that make it this member's. */
  identity(random: Random, node: number): Pick<StoredIdentity, "name" | "source" | "membership"> {
    const { name } = this.#self;
    const source = freshSource(random, name);
    const members = this.#roster.members.map((member) =>
      member === this.#self ? { ...member, node, source } : member,
    );
    const roster = { ...this.#roster, members };
    return { name, source, membership: { roster, isReplaceable: false } };
  }

  keeps(partition: number): boolean {
    return this.#self.replicas[partition] !== 0;
  }

  /**
   * Writes the roster's version to partition 0, where the next one will be committed. The members
   * are left out, because their ids are not known yet. Nodes take them from `node.json`.
   */
  addRoster(partition: OfflinePartition): void {
    if (partition.id !== 0) return;
    const writer = new OperationWriter();
    const roster: Roster = { ...this.#roster, members: [] };
    writer.write(rosterOperation(roster), undefined);
    const operation = new OperationReader();
    operation.open(writer.take(), 0);
    partition.stack.members.apply(operation);
  }

  /** Nodes with a different roster or `input` derive different ids, and so form no cluster. */
  restoreId(input: readonly unknown[]): string {
    const hash = createHash("sha256").update(JSON.stringify([this.#roster, this.#label, input]));
    return hash.digest().toString("hex", 0, 16);
  }
}

function refuse(text: string): never {
  throw new TrubaError("BADVALUE", text);
}
