/**
 * Injects a run's faults, each kind at its own random times. No fault may void a guarantee: a disk
 * is lost or damaged only while the other voters are intact (`JoinedNodes.mayLose`). The cluster
 * must tolerate any number of the other faults.
 */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { Random } from "../../src/base/random.ts";
import { roles } from "../../src/raft/vocabulary.ts";
import { segmentHeaderBytes } from "../../src/wal/format.ts";
import { readLog } from "../../src/wal/recovery.ts";
import { segmentFile } from "../../src/wal/segment.ts";
import { pick } from "../draws.ts";
import { dataDirectory, diskBytes } from "./host.ts";
import type { Host } from "./host.ts";
import type { Paths } from "./network/paths.ts";
import { submitProbe } from "./workloads/probe.ts";
import { drawInterval, faultNames } from "./swarm.ts";
import type { FaultName, Swarm } from "./swarm.ts";
import type { Trace } from "./trace.ts";

/** Long enough for the others to elect a leader, and for that one to append entries. */
const strandedMs = 1_500;

export interface NemesisWorld {
  readonly time: Clock;
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: Swarm;
  readonly hosts: readonly Host[];
  readonly network: Paths;
  /** Whether the host can lose its disk without breaking Raft's assumptions. */
  mayLose(host: Host): boolean;
  /** Marks the replicas on a host: their disk is gone, or may be damaged. */
  loseReplicas(host: Host): void;
  doubtReplicas(host: Host): void;
}

export class Nemesis {
  /** How often each fault has happened. */
  readonly counts = new Map<FaultName, number>();
  readonly #world: NemesisWorld;
  readonly #faults: Readonly<Record<FaultName, () => boolean>>;
  /** Hosts with flipped bits that were not killed yet. Only a restart detects the damage. */
  readonly #damaged = new Set<Host>();
  #stopped = false;
  /** Set to silence the leader of the next joint configuration. */
  #awaitsJoint = false;

  constructor(world: NemesisWorld) {
    this.#world = world;
    this.#faults = {
      partition: () => this.#partition(),
      clog: () => this.#clog(),
      pause: () => this.#pause(),
      wallJump: () => this.#wallJump(),
      drift: () => this.#drift(),
      setClock: () => this.#setClock(),
      kill: () => this.#end("kill"),
      powerLoss: () => this.#end("power loss"),
      powerLossAtWrite: () => this.#powerLossAtWrite(),
      rot: () => this.rot(this.#anyRunning()),
      slowDisk: () => this.#slowDisk(),
      fullDisk: () => this.#fullDisk(),
      syncError: () => this.#diskError("sync", "EIO"),
      writeError: () => this.#diskError("write", pick(this.#world.random, ["EIO", "ENOSPC"])),
      wipe: () => this.wipe(pick(this.#world.random, this.#world.hosts)),
      checkpoint: () => this.#checkpoint(),
      restart: () => this.#restartAll(),
      strandLeader: () => this.#strandLeader(),
      cutJoint: () => (this.#awaitsJoint = true),
    };
  }

  start(): void {
    for (const name of faultNames) {
      const everyMs = this.#world.swarm.faultEveryMs[name];
      if (everyMs !== undefined) this.#plan(name, everyMs);
    }
  }

  /** No more faults; the caller heals the ongoing ones. */
  stop(): void {
    this.#stopped = true;
    for (const host of this.#damaged) host.die("kill");
    this.#damaged.clear();
  }

  /** Called after a host's node may have changed. */
  look(host: Host): void {
    if (!this.#awaitsJoint || this.#stopped) return;
    const { hosts, swarm } = this.#world;
    for (let partition = 0; partition < swarm.partitions; partition++) {
      const raft = host.group(partition)?.raft;
      if (raft?.role !== roles.follower || raft.configuration.outgoing.length === 0) continue;
      const leader = hosts.find((each) => each.group(partition)?.replica === raft.leader);
      if (leader === undefined) continue;
      // A joint configuration lasts one round trip, so a randomly timed fault rarely hits it.
      this.#awaitsJoint = false;
      this.#silence(leader);
      this.#say(`h${leader.number} is not heard, in a joint configuration`);
      return;
    }
  }

  #plan(name: FaultName, everyMs: number): void {
    const { time, random } = this.#world;
    time.after(drawInterval(random, everyMs), () => {
      if (this.#stopped) return;
      if (this.#faults[name]()) this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
      this.#plan(name, everyMs);
    });
  }

  #say(text: string): true {
    this.#world.trace.say("fault", -1, text);
    return true;
  }

  /** Schedules the end of an ongoing fault, unless everything is healed first. */
  #later(meanMs: number, end: () => void): void {
    const { time, random } = this.#world;
    time.after(drawInterval(random, meanMs), () => {
      if (!this.#stopped) end();
    });
  }

  #partition(): boolean {
    const { hosts, network, random } = this.#world;
    if (hosts.length < 2) return false;
    network.unblockAll();
    const side = this.#drawSide();
    const oneWay = chance(random, 0.3);
    for (const from of hosts) {
      for (const to of hosts) {
        if (side.has(from.number) === side.has(to.number)) continue;
        if (!oneWay || side.has(from.number)) network.block(from.number, to.number);
      }
    }
    this.#later(1_500, () => network.unblockAll());
    return this.#say(`partition: h${[...side].join(" h")} | rest${oneWay ? ", one way" : ""}`);
  }

  /** Temporarily blocks the host's outgoing messages. It still receives from the others. */
  #silence({ number }: Host): void {
    const { hosts, network, time } = this.#world;
    for (const other of hosts) if (other.number !== number) network.block(number, other.number);
    time.after(strandedMs, () => {
      if (!this.#stopped) network.unblockAll();
    });
  }

  /**
   * Stalls a leader's disk while its outgoing messages are blocked. Its successor then replaces
   * entries whose writes are still in flight.
   */
  #strandLeader(): boolean {
    const { hosts, random, swarm } = this.#world;
    const id = randomBelow(random, swarm.partitions);
    const host = hosts.find((each) => each.group(id)?.raft.role === roles.leader);
    if (host === undefined || hosts.length < 3) return false;
    const write = (): void => {
      const partition = host.node?.partitions[id];
      if (partition !== undefined && partition.admission.admit() === undefined)
        submitProbe(partition, () => {});
    };
    // After some slow syncs the node writes in the background, and reads messages meanwhile.
    this.#slowDown(host, 50);
    host.arrive(write);
    host.clock?.after(100, () => {
      if (this.#stopped) return;
      this.#silence(host);
      host.stallMs = strandedMs;
      write();
    });
    return this.#say(`h${host.number} leads partition ${id} unheard, on a stalled disk`);
  }

  /** Draws one side of a network partition: a single host, a random subset, or a minority. */
  #drawSide(): Set<number> {
    const { hosts, random } = this.#world;
    const style = randomBelow(random, 3);
    if (style === 0) return new Set([pick(random, hosts).number]);
    if (style === 1)
      return new Set(hosts.filter(() => chance(random, 0.5)).map(({ number }) => number));
    const first = randomBelow(random, hosts.length);
    const count = Math.floor((hosts.length - 1) / 2) || 1;
    return new Set(Array.from({ length: count }, (_, at) => (first + at) % hosts.length));
  }

  #clog(): boolean {
    const { hosts, network, random } = this.#world;
    const [from, to] = [pick(random, hosts).number, pick(random, hosts).number];
    const ms = drawInterval(random, 500);
    network.clog(from, to, ms);
    return this.#say(`clog: h${from}>h${to} for ${Math.round(ms)} ms`);
  }

  #pause(): boolean {
    const host = this.#anyRunning();
    const clock = host?.clock;
    if (host === undefined || clock === undefined) return false;
    clock.pause();
    this.#later(800, () => clock.resume());
    return this.#say(`pause: h${host.number}`);
  }

  #wallJump(): boolean {
    const { random } = this.#world;
    const host = this.#anyRunning();
    const ms = randomBelow(random, 20_001) - 10_000;
    host?.clock?.jumpWall(ms);
    return host !== undefined && this.#say(`wall clock of h${host.number} jumps by ${ms} ms`);
  }

  /**
   * Moves the wall clock of one machine or of all by hours, as after a suspend, a clock correction
   * or a paused hypervisor. A process cannot tell these apart: the wall clock jumps and monotonic
   * time does not.
   */
  #setClock(): boolean {
    const { random, hosts } = this.#world;
    const ms = pick(random, [3_600_000, 28_800_000, 86_400_000]) * pick(random, [1, 1, -1]);
    const one = this.#anyRunning();
    const set = chance(random, 0.5) ? hosts : hosts.filter((host) => host === one);
    for (const host of set) host.setClock(ms);
    const names = set.map(({ number }) => `h${number}`).join(" ");
    return set.length > 0 && this.#say(`wall clocks of ${names} jump by ${ms / 3_600_000} hours`);
  }

  #drift(): boolean {
    const { random } = this.#world;
    const host = this.#anyRunning();
    const ratio = (randomBelow(random, 2_001) - 1_000) / 10_000;
    host?.clock?.driftWall(ratio);
    return host !== undefined && this.#say(`wall clock of h${host.number} drifts by ${ratio}`);
  }

  #end(how: "kill" | "power loss"): boolean {
    const host = this.#anyRunning();
    if (host === undefined) return false;
    this.#say(`${how}: h${host.number}`);
    host.die(how);
    return true;
  }

  /** Schedules a power loss at an upcoming write, sync or directory change. */
  #powerLossAtWrite(): boolean {
    const host = this.#anyRunning();
    if (host === undefined) return false;
    const operations = randomBelow(this.#world.random, 60);
    host.files.failAfter(operations);
    return this.#say(`power loss: h${host.number}, ${operations} disk operations from now`);
  }

  /** Crashes all hosts together, so that only on-disk state survives. */
  #restartAll(): boolean {
    const { hosts, random } = this.#world;
    const how = chance(random, 0.5) ? "kill" : "power loss";
    this.#say(`${how}: all hosts`);
    for (const host of hosts) host.die(how);
    return true;
  }

  #slowDisk(): boolean {
    const { random, hosts } = this.#world;
    return this.#slowDown(pick(random, hosts), pick(random, [20, 100, 500]));
  }

  #slowDown(host: Host, slowness: number): boolean {
    host.slowness = slowness;
    this.#later(2_000, () => {
      host.slowness = 1;
    });
    return this.#say(`disk of h${host.number} is ${host.slowness} times slower`);
  }

  #fullDisk(): boolean {
    const host = this.#anyRunning();
    if (host === undefined || !host.files.alive) return false;
    const { files } = host;
    const room = chance(this.#world.random, 0.5)
      ? randomBelow(this.#world.random, 100_000)
      : 2 ** 24;
    host.troubled = true;
    files.capacityBytes += room - files.freeBytesSync("/srv");
    this.#later(1_500, () => {
      files.capacityBytes = diskBytes;
    });
    return this.#say(`disk of h${host.number} has ${room} bytes left`);
  }

  #diskError(on: "sync" | "write", code: string): boolean {
    const host = this.#anyRunning();
    if (host === undefined) return false;
    const { random } = this.#world;
    const path = pick(random, [/\/wal\//, /\/wal\//, /\.run$/, /manifest/]);
    host.troubled = true;
    host.files.fail({ on, path, code, skip: randomBelow(random, 8) });
    return this.#say(`${on} error ${code} at ${path.source} on h${host.number}`);
  }

  /** Restarts the host with an empty disk, unless the cluster needs its data. */
  wipe(host: Host): boolean {
    if (!this.#world.mayLose(host)) return false;
    this.#say(`h${host.number} loses its disk`);
    host.die("kill");
    host.replaceDisk();
    this.#world.loseReplicas(host);
    return true;
  }

  /**
   * Flips bits in the host's older data, unless the cluster needs it. The process is killed soon
   * after, and the next one must detect the damage.
   */
  rot(host: Host | undefined): boolean {
    const { random } = this.#world;
    if (host === undefined || !this.#world.mayLose(host)) return false;
    const path = this.#pickFileToCorrupt(host);
    if (path === undefined) return false;
    const { from, to } = corruptibleRange(host, path);
    if (to <= from) return false;
    this.#world.doubtReplicas(host);
    host.troubled = true;
    const flips = 1 + randomBelow(random, 8);
    for (let flip = 0; flip < flips; flip++)
      host.files.flipBit(path, from + randomBelow(random, to - from), randomBelow(random, 8));
    if (!this.#stopped) this.#damaged.add(host);
    this.#later(300, () => {
      this.#damaged.delete(host);
      host.die("kill");
    });
    return this.#say(`rot on h${host.number}: ${flips} bits in ${path}`);
  }

  #pickFileToCorrupt(host: Host): string | undefined {
    const paths = host.files.paths().filter((path) => path.startsWith(dataDirectory));
    const segments = paths.filter((path) => isSegment.test(path));
    const runs = paths.filter((path) => path.endsWith(".run"));
    const manifests = paths.filter((path) => path.endsWith("/manifest"));
    const kinds = [segments, segments, runs, manifests].filter(({ length }) => length > 0);
    if (kinds.length === 0) return undefined;
    return pick(this.#world.random, pick(this.#world.random, kinds));
  }

  #checkpoint(): boolean {
    const host = this.#anyRunning();
    if (host === undefined) return false;
    host.arrive(() => void host.node?.checkpoint().catch(() => undefined));
    return this.#say(`checkpoint on h${host.number}`);
  }

  #anyRunning(): Host | undefined {
    const { hosts, random } = this.#world;
    const first = randomBelow(random, hosts.length);
    for (let at = 0; at < hosts.length; at++) {
      const host = must(hosts[(first + at) % hosts.length]);
      if (host.state === "up") return host;
    }
    return undefined;
  }
}

const isSegment = /\/wal\/[0-9a-f]{16}\.wal$/;

/**
 * The byte range that may be corrupted. In the newest log segment, this is the first half of the
 * written part, because damage at the end looks like a torn write. Headers are excluded, because a
 * log without a readable header needs an operator. (A recycled segment has stale bytes after its
 * end.)
 */
function corruptibleRange(host: Host, path: string): { from: number; to: number } {
  const { length } = host.files.contents(path);
  if (!isSegment.test(path)) return { from: 0, to: length };
  // Read a clone of the disk, so that this does not count as the node's I/O.
  const nodeId = host.node?.identity.nodeId ?? 0;
  const { segments, position } = readLog(
    host.files.clone(),
    `${dataDirectory}/wal`,
    nodeId,
    "retire",
  );
  const names = segments.map(({ id }) => `${dataDirectory}/wal/${segmentFile(id)}`);
  const at = names.indexOf(path);
  if (at < 0) return { from: 0, to: 0 };
  const newest = at === names.length - 1;
  return { from: segmentHeaderBytes, to: newest ? Math.floor(position / 2) : length };
}
