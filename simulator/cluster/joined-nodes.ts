/**
 * The seeds in which the shipped cluster runs itself: nodes join at random moments, and the keeper
 * chooses the voters. The simulator only mirrors the roster into its directory, checks it, breaks
 * connections, and changes the replication factor for no reason.
 */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/clock.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { type Roster, votersWanted } from "../../src/cluster/roster.ts";
import type { Node } from "../../src/node/node.ts";
import type { Directory } from "./directory.ts";
import type { Host } from "./host.ts";
import type { MessageNetwork } from "./message-network.ts";
import { type StreamNetwork, addressOf } from "./stream-network.ts";
import { type Swarm, drawInterval, pick } from "./swarm.ts";
import type { Trace } from "./trace.ts";
import type { Packet } from "./transport.ts";
import { Violation } from "./violation.ts";

export interface JoinedWorld {
  readonly time: Clock;
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: Swarm;
  readonly directory: Directory;
  readonly machines: readonly Host[];
  readonly network: MessageNetwork<Packet>;
  /** A leader has not heard the process on this host for `dead-after`. */
  suspected(host: number): void;
}

const cutEveryMs = 200;

export class JoinedNodes {
  readonly #world: JoinedWorld;
  readonly #streams: StreamNetwork;
  /** By node id. */
  readonly #places = new Map<number, { readonly host: Host; readonly disk: number }>();
  #roster: Roster | undefined;
  #isCalm = false;

  constructor(world: JoinedWorld, streams: StreamNetwork) {
    this.#world = world;
    this.#streams = streams;
  }

  /** Voters of a partition when nothing is left to do. */
  get voters(): number {
    const wanted = this.#roster === undefined ? 1 : votersWanted(this.#roster);
    return Math.min(wanted, (this.#world.machines.length - 1) | 1);
  }

  start(): void {
    const { changeEveryMs, faultEveryMs, weather } = this.#world.swarm;
    if (weather.loss > 0) this.#every(cutEveryMs, () => this.#cut());
    // A disk must not be lost while the voters become fewer.
    if (changeEveryMs > 0 && faultEveryMs.rot === undefined && faultEveryMs.wipe === undefined)
      this.#every(changeEveryMs, () => this.#changeFactor());
  }

  calm(): void {
    this.#isCalm = true;
  }

  opened(host: Host, node: Node): void {
    this.#places.set(node.identity.nodeId, { host, disk: host.disks });
    this.#watchSilence(node);
  }

  /** The node may have changed. Throws Violation. */
  look(host: Host, node: Node): void {
    const { membership } = node.identity;
    if (membership === undefined) return;
    if (
      membership.isReplaceable &&
      host.group(0)?.raft.isAlone === true &&
      node.partitions[0]?.ledTerm
    )
      throw new Violation(0, `P7: h${host.number} is the only voter, and would retire its copy`);
    if (membership.roster.version > (this.#roster?.version ?? 0)) this.#mirror(membership.roster);
  }

  /** Beyond Raft's own conditions: the keeper may give a vote to any learner at any time. */
  mayLose(host: Host): boolean {
    const { machines, directory } = this.#world;
    if (host.node?.identity.membership?.isReplaceable !== true) return false;
    const isWhole = (each: Host, partition: number): boolean =>
      !each.doubtful &&
      directory.on(partition, each.number) !== undefined &&
      each.group(partition)?.raft.configuration.voters.length === this.voters;
    return machines.every((each) => directory.partitions.every((id) => isWhole(each, id)));
  }

  #mirror(roster: Roster): void {
    const { directory, trace } = this.#world;
    this.#roster = roster;
    const members = roster.members.map(({ name, replicas }) => `${name} r${replicas.join(",")}`);
    trace.say(
      "members",
      -1,
      `roster ${roster.version}, factor ${roster.factor}: ${members.join("; ")}`,
    );
    for (const { node, replicas } of roster.members) {
      const { host, disk } = must(this.#places.get(node));
      for (const [partition, replica] of replicas.entries()) {
        if (directory.copy(partition, replica) !== undefined) continue;
        if (disk === host.disks && directory.on(partition, host.number) !== undefined)
          throw new Violation(partition, `h${host.number} gets r${replica} beside a sound copy`);
        directory.add(partition, host.number, replica).doubtful = host.doubtful;
      }
    }
  }

  /** Measures by the clock, where the shipped code counts looks. */
  #watchSilence({ peers }: Node): void {
    const { time, swarm } = this.#world;
    const heard = peers.heard.bind(peers);
    const sinceMs = new Map<number, number>();
    peers.heard = (other) => {
      const isHeard = heard(other);
      if (isHeard) sinceMs.delete(other);
      else if (!sinceMs.has(other)) sinceMs.set(other, time.monotonicMs());
      const silentMs = time.monotonicMs() - (sinceMs.get(other) ?? Infinity);
      // The first look stands for the second before it.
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
