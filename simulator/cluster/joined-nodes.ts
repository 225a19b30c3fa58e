/**
 * The production cluster code manages itself: nodes join at random moments, and the reconciler
 * chooses the voters. The simulator mirrors the roster into its directory, checks it, and breaks
 * connections. It also acts as an operator who randomly changes the replication factor and
 * transfers leadership.
 */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { type Roster, memberOf, votersWanted } from "../../src/cluster/roster/roster.ts";
import type { RaftGroup } from "../../src/log/raft/raft-group.ts";
import type { Node } from "../../src/node/node.ts";
import { pick } from "../draws.ts";
import { onSafeDiscard } from "./checkers/discards.ts";
import type { Directory } from "./directory.ts";
import type { Host } from "./host.ts";
import type { Paths } from "./network/paths.ts";
import { type StreamNetwork, addressOf } from "./network/stream-network.ts";
import { type Swarm, drawInterval } from "./swarm.ts";
import type { Trace } from "./trace.ts";
import { Violation } from "./violation.ts";

export interface JoinedWorld {
  readonly time: Clock;
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: Swarm;
  readonly directory: Directory;
  readonly machines: readonly Host[];
  readonly network: Paths;
  leader(partition: number): RaftGroup | undefined;
  /** A leader has not heard the process on this host for `dead-after`. */
  suspected(host: number): void;
}

const cutEveryMs = 200;

export class JoinedNodes {
  readonly #world: JoinedWorld;
  readonly #streams: StreamNetwork;
  /** By node id. */
  readonly #places = new Map<number, { readonly host: Host; readonly disk: number }>();
  /** By partition: the newest configuration seen, and the entry that last changed its members. */
  readonly #configurations = new Map<number, { text: string; index: number; changedAt: number }>();
  #roster: Roster | undefined;
  #hadFactorOne = false;
  #isCalm = false;

  constructor(world: JoinedWorld, streams: StreamNetwork) {
    this.#world = world;
    this.#streams = streams;
  }

  /** The number of voters per partition once membership has settled. */
  get voters(): number {
    const wanted = this.#roster === undefined ? 1 : votersWanted(this.#roster);
    return Math.min(wanted, (this.#world.machines.length - 1) | 1);
  }

  get hasLeavingMembers(): boolean {
    return (this.#roster?.leaving?.length ?? 0) > 0;
  }

  start(): void {
    const { changeEveryMs, faultEveryMs, weather } = this.#world.swarm;
    if (weather.loss > 0) this.#every(cutEveryMs, () => this.#cut());
    if (changeEveryMs === 0) return;
    this.#every(2 * changeEveryMs, () => this.#transferLeadership());
    // A disk must not be lost while the number of voters shrinks.
    if (faultEveryMs.rot === undefined && faultEveryMs.wipe === undefined)
      this.#every(changeEveryMs, () => this.#changeFactor());
  }

  calm(): void {
    this.#isCalm = true;
  }

  opened(host: Host, node: Node): void {
    this.#places.set(node.identity.nodeId, { host, disk: host.disks });
    this.#watchSilence(node);
    onSafeDiscard(node, this.#world.machines, ({ partition, replica }) => {
      must(this.#world.directory.copy(partition, replica)).state = "lost";
    });
  }

  /** Checks a node after it may have changed. Throws Violation. */
  look(host: Host, node: Node): void {
    const { membership } = node.identity;
    if (membership === undefined) return;
    if (
      membership.isReplaceable &&
      host.group(0)?.raft.isOnlyVoter === true &&
      node.partitions[0]?.ledTerm
    )
      throw new Violation(0, `P7: h${host.number} is the only voter, and would retire its replica`);
    for (const partition of this.#world.directory.partitions)
      this.#noteConfiguration(partition, host.group(partition));
    if (membership.roster.version > (this.#roster?.version ?? 0)) this.#mirror(membership.roster);
  }

  /**
   * Whether a host can lose its disk without breaking Raft's assumptions. All replicas must be
   * intact, not only the voters, because the reconciler may promote any learner at any time.
   */
  mayLose(host: Host): boolean {
    const { machines, directory } = this.#world;
    if (host.node?.identity.membership?.isReplaceable !== true) return false;
    const isIntact = (each: Host, partition: number): boolean =>
      !each.doubtful &&
      directory.on(partition, each.number) !== undefined &&
      each.group(partition)?.raft.configuration.voters.length === this.voters;
    return directory.partitions.every(
      (id) => machines.every((each) => isIntact(each, id)) && this.#toleratesLoss(id, host),
    );
  }

  /**
   * True if no membership change is pending and, if the host votes, at least two other intact
   * voters remain.
   */
  #toleratesLoss(partition: number, host: Host): boolean {
    const { machines, directory } = this.#world;
    const raft = this.#world.leader(partition)?.raft;
    if (raft === undefined || !raft.hasCommittedInTerm || raft.isChanging) return false;
    if (machines.some((each) => (each.group(partition)?.raft.term ?? 0) > raft.term)) return false;
    const { configuration } = raft;
    const { changedAt } = must(this.#configurations.get(partition));
    const voters = configuration.voters.map((id) => must(directory.copy(partition, id)));
    if (configuration.outgoing.length > 0) return false;
    if (voters.some(({ state }) => state !== "alive")) return false;
    // A replica that forgets the configuration in a restart uses the previous one, and may need
    // its members.
    const knowing = voters.filter(
      (voter) => durableCommit(must(machines[voter.host]?.node), partition) >= changedAt,
    );
    if (2 * knowing.length <= voters.length) return false;
    return voters.length >= 3 || voters.every((voter) => voter.host !== host.number);
  }

  #noteConfiguration(partition: number, group: RaftGroup | undefined): void {
    const known = this.#configurations.get(partition);
    if (group === undefined || group.raft.configurationIndex <= (known?.index ?? -1)) return;
    const { configuration, configurationIndex: index } = group.raft;
    const { voters } = configuration;
    // A sole voter passes its vote to the leader of partition 0 by promoting that node first.
    const mayHandOver = this.#hadFactorOne && partition > 0 && voters.length === 2;
    if (voters.length > 0 && voters.length % 2 === 0 && !mayHandOver)
      throw new Violation(partition, `the voters are even in number: ${voters.join(" ")}`);
    const text = JSON.stringify(configuration);
    const changedAt = text === known?.text ? known.changedAt : index;
    this.#configurations.set(partition, { text, index, changedAt });
  }

  #mirror(roster: Roster): void {
    const { directory, trace } = this.#world;
    const before = this.#roster;
    this.#roster = roster;
    this.#hadFactorOne ||= roster.factor === 1;
    const members = roster.members.map(({ name, replicas }) => `${name} r${replicas.join(",")}`);
    trace.say(
      "members",
      -1,
      `roster ${roster.version}, factor ${roster.factor}: ${members.join("; ")}`,
    );
    for (const { node, replicas } of before?.members ?? []) {
      if (memberOf(roster, node) !== undefined) continue;
      for (const [partition, replica] of replicas.entries())
        must(directory.copy(partition, replica)).state = "removed";
    }
    for (const { node, replicas } of roster.members) {
      const { host, disk } = must(this.#places.get(node));
      for (const [partition, replica] of replicas.entries()) {
        if (directory.copy(partition, replica) !== undefined) continue;
        if (disk === host.disks && directory.on(partition, host.number) !== undefined)
          throw new Violation(
            partition,
            `h${host.number} gets r${replica} although it has an intact replica`,
          );
        const state = disk === host.disks ? "alive" : "lost";
        directory.add({ partition, replica, host: host.number, state, doubtful: host.doubtful });
      }
    }
  }

  /** Measures silence by the clock, whereas the production code counts ticks. */
  #watchSilence({ peers }: Node): void {
    const { time, swarm } = this.#world;
    const heard = peers.heard.bind(peers);
    const sinceMs = new Map<number, number>();
    peers.heard = (other) => {
      const isHeard = heard(other);
      if (isHeard) sinceMs.delete(other);
      else if (!sinceMs.has(other)) sinceMs.set(other, time.monotonicMs());
      const silentMs = time.monotonicMs() - (sinceMs.get(other) ?? Infinity);
      // The first tick accounts for the second before it.
      if (silentMs + 1_100 >= swarm.deadAfterMs)
        this.#world.suspected(must(this.#places.get(other)).host.number);
      return isHeard;
    };
  }

  #cut(): void {
    const { random, machines, network } = this.#world;
    const name = (): string => addressOf(randomBelow(random, machines.length)).host;
    if (chance(random, network.weather.loss)) this.#streams.cut(name(), name());
  }

  #transferLeadership(): void {
    const { random, machines, directory } = this.#world;
    const host = pick(random, machines);
    const partition = pick(random, directory.partitions);
    host.arrive(() => {
      const group = host.group(partition);
      if (group?.raft.isVoter === true) group.transferLeadership(group.replica);
    });
  }

  #changeFactor(): void {
    const { random, machines } = this.#world;
    const host = pick(random, machines);
    const factor = 1 + randomBelow(random, 5);
    host.arrive(() => void host.node?.cluster.setReplicationFactor(factor).catch(() => {}));
  }

  #every(meanMs: number, task: () => void): void {
    const { time, random } = this.#world;
    time.after(drawInterval(random, meanMs), () => {
      if (this.#isCalm) return;
      task();
      this.#every(meanMs, task);
    });
  }
}

/** The highest index that a node's disk shows as committed: in the log, or by a checkpoint. */
function durableCommit(node: Node, partition: number): number {
  const commit = node.wal.group(partition).hardState?.commit ?? 0;
  return Math.max(commit, node.partitions[partition]?.checkpointer.position ?? 0);
}
