/**
 * The rules of moves, checked after each step:
 *
 *     voters    a partition's voters never decrease, unless the target does
 *     release   a voter stays in the roster, and on the disk of its node, unless that is too full
 */
import { must } from "../../src/base/assert.ts";
import { type Roster, stayingMembers } from "../../src/cluster/roster/roster.ts";
import type { Node } from "../../src/node/node.ts";
import { type Configuration, type ReplicaId, roles } from "../../src/raft/vocabulary.ts";
import { textOfConfiguration } from "../cluster/checkers/checks.ts";
import { onSafeDiscard } from "../cluster/checkers/discards.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import type { Scene } from "./placement-shape.ts";

/** A node's relation to one partition at the last step. */
interface Seen {
  replica: ReplicaId;
  isLocal: boolean | undefined;
  leads: boolean;
}

export class PlacementChecks {
  /** The newest roster on any node. */
  roster: Roster | undefined;
  readonly #scene: Scene;
  /** Per partition, the newest configuration applied by any replica. */
  readonly #configurations: { index: number; configuration: Configuration }[] = [];
  readonly #seen = new WeakMap<Node, Seen[]>();
  /** As "partition replica". */
  readonly #discarded = new Set<string>();

  constructor(scene: Scene) {
    this.#scene = scene;
    scene.world.checks.push(() => this.#check());
  }

  /** A partition's voters, including both halves of a joint configuration. */
  votersOf(partition: number): readonly ReplicaId[] {
    const { voters = [], outgoing = [] } = this.#configurations[partition]?.configuration ?? {};
    return [...new Set([...voters, ...outgoing])];
  }

  #mustStay(partition: number, replica: ReplicaId): boolean {
    return (
      this.votersOf(partition).includes(replica) && !this.#discarded.has(`${partition} ${replica}`)
    );
  }

  #check(): void {
    const { hosts } = this.#scene.world;
    const before = this.roster;
    for (const { node } of hosts) {
      const roster = node?.identity.membership?.roster;
      if (roster !== undefined && roster.version > (this.roster?.version ?? 0))
        this.roster = roster;
    }
    for (const { node } of hosts) if (node !== undefined) this.#noteConfigurations(node);
    for (const host of hosts) if (host.node !== undefined) this.#checkReplicas(host, host.node);
    if (before !== undefined && this.roster !== before) this.#checkRoster(before);
  }

  #noteConfigurations({ raftGroups }: Node): void {
    const { shape, world } = this.#scene;
    for (const [partition, group] of raftGroups.entries()) {
      if (group?.started !== true || this.roster === undefined) continue;
      const { configuration, configurationIndex: index } = group.raft;
      const known = this.#configurations[partition];
      if (index <= (known?.index ?? 0)) continue;
      this.#configurations[partition] = { index, configuration };
      const text = textOfConfiguration(configuration);
      world.trace.say("role", partition, `${text} after entry ${index}`);
      const due = Math.min(shape.factor | 1, (stayingMembers(this.roster).length - 1) | 1);
      const had = known?.configuration.voters.length ?? 0;
      if (configuration.voters.length < Math.min(due, had))
        throw new Violation(
          partition,
          `Placement: partition ${partition} had ${had} voters, needs ${due}, and has ${text}`,
        );
    }
  }

  #checkReplicas({ name }: MemberHost, node: Node): void {
    const { counts, world, tags } = this.#scene;
    if (!this.#seen.has(node))
      onSafeDiscard(node, world.hosts, ({ partition, replica }) =>
        this.#discarded.add(`${partition} ${replica}`),
      );
    const all =
      this.#seen.get(node) ??
      tags.map((): Seen => ({ replica: 0, isLocal: undefined, leads: false }));
    this.#seen.set(node, all);
    for (const [partition, seen] of all.entries()) {
      const say = (text: string): void => world.trace.say("role", partition, `${name} ${text}`);
      const group = node.raftGroups[partition];
      const replica = group?.replica ?? 0;
      if (seen.replica !== replica) say(`has replica ${replica}`);
      if (seen.replica !== replica && this.#mustStay(partition, seen.replica))
        throw new Violation(
          partition,
          `Placement: ${name} has deleted replica ${seen.replica} of partition ${partition}, a voter`,
        );
      const isLocal = node.routes[partition]?.local !== undefined;
      if (seen.isLocal === !isLocal) {
        counts.routeSwitches++;
        say(isLocal ? "uses its replica" : "forwards");
      }
      const leads = group?.started === true && group.raft.role === roles.leader;
      if (leads && !seen.leads) say(`leads term ${group.raft.term}`);
      Object.assign(seen, { replica, isLocal, leads });
    }
  }

  #checkRoster(before: Roster): void {
    const { counts, world } = this.#scene;
    const { members, version } = must(this.roster);
    for (const { node, name, replicas } of before.members) {
      const kept = members.find((member) => member.node === node)?.replicas;
      const runs = world.hosts.some((host) => host.node?.identity.nodeId === node);
      for (const [partition, replica] of replicas.entries()) {
        if (replica === 0 || kept?.[partition] === replica) continue;
        counts[runs ? "moves" : "rebuilds"]++;
        if (this.#mustStay(partition, replica))
          throw new Violation(
            partition,
            `Placement: roster ${version} releases replica ${replica} of partition ${partition} on ${name}, a voter`,
          );
      }
    }
  }
}
