/**
 * The rules of rosters and links, checked on every running node after each step:
 *
 *     one history   a version of a cluster's roster has one content
 *     invariants    those of src/cluster/roster/roster-invariants.ts
 *     no reuse      a source belongs to one node for ever
 *     isolation     nodes of different clusters have no link
 */
import { type Roster, sourceOf } from "../../../src/cluster/roster/roster.ts";
import {
  changeViolations,
  rosterViolations,
} from "../../../src/cluster/roster/roster-invariants.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";

export class RosterChecks {
  readonly #trace: Trace;
  /** By node id. */
  readonly #clusters = new Map<number, string>();
  /** By cluster and version or source: the roster's text, or the owner's node id. */
  readonly #facts = new Map<string, string | number>();
  /** By cluster: each version of its roster. */
  readonly #histories = new Map<string, readonly Roster[]>();
  readonly #removed = new Set<number>();
  readonly #checked = new WeakSet<Roster>();

  constructor(trace: Trace) {
    this.#trace = trace;
  }

  isRemoved(node: number): boolean {
    return this.#removed.has(node);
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
    if (!fix(`version ${version}`, JSON.stringify(roster))) return;
    this.#trace.say("members", -1, `roster ${version}: ${listed.join("; ")}`);
    for (const { node } of removed) this.#removed.add(node);
    for (const member of members) fix(`source ${sourceOf(member)}`, member.node);
    const history = this.#histories.get(cluster) ?? [];
    this.#histories.set(cluster, [...history, roster]);
    const ofChanges = history.flatMap((other) =>
      other.version < version ? changeViolations(other, roster) : changeViolations(roster, other),
    );
    const [violation] = [...rosterViolations(roster), ...ofChanges];
    if (violation !== undefined)
      throw new Violation(-1, `Members: roster ${version} violates: ${violation}`);
  }
}
