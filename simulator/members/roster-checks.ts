/**
 * The rules of rosters and links, checked on every running node after each step:
 *
 *     one history   a version of a cluster's roster has one content
 *     no reuse      a replica id or a source belongs to one node for ever
 *     removal       a removed node never becomes a member again
 *     isolation     nodes of different clusters have no link
 */
import { type Roster, sourceOf } from "../../src/cluster/roster.ts";
import type { Node } from "../../src/node/node.ts";
import type { Trace } from "../cluster/trace.ts";
import { Violation } from "../cluster/violation.ts";

export class RosterChecks {
  readonly #trace: Trace;
  /** By node id. */
  readonly #clusters = new Map<number, string>();
  /** By cluster and version, replica id or source: the roster's text, or the owner's node id. */
  readonly #facts = new Map<string, string | number>();
  /** By node id: the first roster version that lists it as removed. */
  readonly #removedAt = new Map<number, number>();
  readonly #checked = new WeakSet<Roster>();

  constructor(trace: Trace) {
    this.#trace = trace;
  }

  isRemoved(node: number): boolean {
    return this.#removedAt.has(node);
  }

  opened({ identity }: Node): void {
    this.#clusters.set(identity.nodeId, identity.clusterId);
  }

  /** Throws Violation. */
  check(name: string, { identity, peers }: Node): void {
    const { clusterId, membership } = identity;
    for (const [node, cluster] of this.#clusters)
      if (cluster !== clusterId && peers.heard(node))
        throw new Violation(-1, `Members: ${name} has a link to a node of another cluster`);
    if (membership === undefined || this.#checked.has(membership.roster)) return;
    this.#checked.add(membership.roster);
    if (membership.roster.version > 0) this.#checkRoster(clusterId, membership.roster);
  }

  #checkRoster(cluster: string, roster: Roster): void {
    const { version, members, leaving = [], removed = [] } = roster;
    const fix = (what: string, value: string | number): boolean => {
      const known = this.#facts.get(`${cluster} ${what}`);
      this.#facts.set(`${cluster} ${what}`, value);
      if (known === undefined || known === value) return known === undefined;
      throw new Violation(-1, `Members: ${what} is used twice, in roster ${version}`);
    };
    const listed = members.map(
      (member) =>
        `${sourceOf(member)} r${member.replicas.join()}${leaving.includes(member.node) ? " leaving" : ""}`,
    );
    if (fix(`version ${version}`, JSON.stringify(roster)))
      this.#trace.say("members", -1, `roster ${version}: ${listed.join("; ")}`);
    for (const { node } of removed)
      this.#removedAt.set(node, Math.min(version, this.#removedAt.get(node) ?? Infinity));
    for (const member of members) {
      if (version >= (this.#removedAt.get(member.node) ?? Infinity))
        throw new Violation(-1, `Members: the removed ${member.name} is back in roster ${version}`);
      fix(`source ${sourceOf(member)}`, member.node);
      for (const [partition, replica] of member.replicas.entries())
        if (replica > 0) fix(`replica ${replica} of partition ${partition}`, member.node);
    }
  }
}
