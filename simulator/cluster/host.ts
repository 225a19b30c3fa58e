/**
 * One machine of a simulated cluster: a persistent disk, and a process that runs the production
 * node. Each crash is reported to the cluster, which decides when to restart the process.
 */
import { AssertionError, assert, must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import type { Environment } from "../../src/base/environment.ts";
import { TrubaError, errorText, systemErrorCode } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { Random } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { OwnPort } from "../../src/cluster/cluster-parts.ts";
import type { RaftGroup } from "../../src/log/raft/raft-group.ts";
import { Node, type NodeOptions } from "../../src/node/node.ts";
import type { PeerSender } from "../../src/raft/peer-sender.ts";
import type { Message } from "../../src/raft/vocabulary.ts";
import { type Operation, operationNumbers } from "../disk-faults.ts";
import { SimulationError } from "../node-state.ts";
import { type DiskClock, SimulatedFileSystem } from "../simulated-file-system.ts";
import { type SimulatedHost, SimulatedNetwork } from "../simulated-network.ts";
import { auditValues, damageReport } from "../values/value-audit.ts";
import type { Directory } from "./directory.ts";
import { HostClock } from "./host-clock.ts";
import type { Paths } from "./network/paths.ts";
import { type StreamNetwork, addressOf } from "./network/stream-network.ts";
import type { Swarm } from "./swarm.ts";
import type { Trace } from "./trace.ts";
import { UnreliableSender } from "./network/unreliable-sender.ts";

export const dataDirectory = "/srv/data";
export const diskBytes = 2 ** 40;

/** How a process ends. A power loss also discards unsynced writes. */
export type Death = "kill" | "power loss";

/** The cluster, as a host needs it. */
export interface HostWorld {
  readonly time: Clock & { elapse(ms: number): void };
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: Swarm;
  readonly directory: Directory;
  readonly network: Paths;
  readonly streams: StreamNetwork;
  readonly keepsNames: boolean;
  readonly upgrades: { maxLevelOf(host: Host): number } | undefined;
  /** A task of the process has run. */
  ranTask(host: Host): void;
  opened(host: Host): void;
  /** Called just before the process ends, while its state can still be inspected. */
  dies(host: Host, how: Death): void;
  died(host: Host): void;
  /** The host's disk was replaced with an empty one. */
  diskReplaced(host: Host): void;
  /** A replica is sending a message. */
  sent(host: Host, partition: number, message: Message): void;
  /** Reports a violated invariant. */
  violate(error: SimulationError): void;
}

export class Host {
  readonly number: number;
  /** Number of disks this host has had. */
  disks = 0;
  files: SimulatedFileSystem;
  /** The factor by which disk latency is temporarily multiplied. */
  slowness = 1;
  /** Duration of the next log sync; 0 means the usual latency. */
  stallMs = 0;
  /** Number of times its disk was corrupted. */
  rots = 0;
  /** The value of `rots` when the process started. Recovery has found those that matter. */
  rotsAtStart = 0;
  /** Its disk was damaged since the node opened: any replica may be retired, even a newer one. */
  doubtful = false;
  /**
   * The partitions whose damaged replica was still on its disk when it last ran. A damaged log
   * does not prove its replica's id, so a successor that the roster already names is retired too.
   */
  damagedPartitions: readonly number[] = [];
  /** A disk fault was injected into this process, so it is allowed to stop itself. */
  troubled = false;
  readonly #world: HostWorld;
  #state: "down" | "opening" | "up" = "down";
  #incarnation = 0;
  #clock: HostClock | undefined;
  /** The total adjustment of the machine's wall clock, kept across restarts. */
  #wallAdjustmentMs = 0;
  #node: Node | undefined;
  #sockets: SimulatedHost | undefined;
  readonly #pathNumbers = new Map<string, number>();

  constructor(number: number, world: HostWorld) {
    this.number = number;
    this.#world = world;
    this.files = this.#newDisk();
  }

  /** The node, once it has opened and until its process ends. */
  get node(): Node | undefined {
    return this.#state === "up" ? this.#node : undefined;
  }

  get state(): "down" | "opening" | "up" {
    return this.#state;
  }

  /** The clock of the process, if one runs. */
  get clock(): HostClock | undefined {
    return this.#clock;
  }

  /** This host's replica of a partition, once it has started. */
  group(partition: number): RaftGroup | undefined {
    const group = this.node?.raftGroups[partition];
    return group?.started === true ? group : undefined;
  }

  /** Moves the machine's wall clock forward or back; the change survives restarts. */
  setClock(ms: number): void {
    this.#wallAdjustmentMs += ms;
    this.#clock?.jumpWall(ms);
  }

  /** Starts a process, whose node opens as time passes. */
  start(): void {
    assert(this.#state === "down", "a host runs one process at a time");
    const { time, random, streams, trace, swarm } = this.#world;
    const { wallOffsetMaxMs } = swarm;
    const incarnation = ++this.#incarnation;
    this.#state = "opening";
    this.troubled = this.files.capacityBytes < diskBytes;
    this.rotsAtStart = this.rots;
    if (!this.files.alive) this.files.restart();
    const clock = new HostClock(time, {
      wallOffsetMs:
        this.#wallAdjustmentMs + randomBelow(random, 2 * wallOffsetMaxMs + 1) - wallOffsetMaxMs,
      onTask: () => this.#ranTask(incarnation),
      turnMs: swarm.turnMs,
    });
    this.#clock = clock;
    const sockets = streams.host(addressOf(this.number).host, clock);
    this.#sockets = sockets;
    trace.say("host", -1, `h${this.number} starts`);
    const environment: Environment = {
      clock,
      random: new SeededRandom(random.u32()),
      files: this.files,
      network: new SimulatedNetwork({ clock, random: new SeededRandom(1) }),
      logger: { ...silentLogger, error: (_, text) => this.#complained(incarnation, text) },
    };
    Node.open(environment, {
      dataDirectory,
      partitions: swarm.partitions,
      name: `h${this.number}.${this.#world.keepsNames ? 1 : this.disks}`,
      walSegmentBytes: swarm.segmentBytes,
      // More than the nemesis leaves free, so at times only operations that free space are
      // accepted.
      diskReserveBytes: 2 ** 25,
      kinds: swarm.kinds,
      maxLevel: this.#world.upgrades?.maxLevelOf(this),
      ...this.#clusterOptions(sockets),
    }).then(
      (node) => this.#opened(incarnation, node),
      (error: unknown) => this.#failedToOpen(incarnation, error),
    );
  }

  /**
   * Ends the process without warning. A power loss discards unsynced writes even if no process is
   * running.
   */
  die(how: Death): void {
    const { random, trace } = this.#world;
    if (this.#state === "down") {
      if (how === "power loss") this.files.crash(new SeededRandom(random.u32()));
      return;
    }
    this.#world.dies(this, how);
    this.#clock?.kill();
    if (how === "kill") this.files.kill();
    else this.files.crash(new SeededRandom(random.u32()));
    if (how === "kill") this.#sockets?.kill();
    else this.#sockets?.powerOff();
    this.#state = "down";
    this.#incarnation++;
    this.#node = undefined;
    this.#clock = undefined;
    this.files.clearFaults();
    trace.say("host", -1, `h${this.number} down: ${how}`);
    this.#world.died(this);
  }

  /** Removes all faults injected into this machine. */
  heal(): void {
    this.files.clearFaults();
    this.files.failAfter(Infinity);
    this.files.capacityBytes = diskBytes;
    this.slowness = 1;
    this.stallMs = 0;
    this.#clock?.resume();
  }

  /** The machine comes back with an empty disk. */
  replaceDisk(): void {
    assert(this.#state === "down", "a disk is replaced while the machine is off");
    this.files = this.#newDisk();
    this.#world.diskReplaced(this);
  }

  /** See `ClusterPort.arrive`. */
  arrive(task: () => void): void {
    if (this.#clock === undefined) task();
    else this.#clock.soon(task);
  }

  #clusterOptions(network: SimulatedHost): Partial<NodeOptions> {
    const { replicationFactor, deadAfterMs, hosts } = this.#world.swarm;
    const advertised = addressOf(this.number);
    const port: OwnPort = { advertised, listen: (accept) => network.listen(advertised, accept) };
    const credentials = { version: "1", secret: undefined, admits: () => true };
    const cluster = { ...credentials, deadAfterMs, network, port };
    if (this.number === 0 && this.disks === 1)
      return { replicationFactor, cluster: { ...cluster, join: [] } };
    const others = Array.from({ length: hosts - 1 }, (_, at) => (this.number + 1 + at) % hosts);
    const isNew = !this.files.paths().includes(`${dataDirectory}/node.json`);
    return { cluster: { ...cluster, join: isNew ? others.map(addressOf) : [] } };
  }

  /**
   * Starts the node's links. The simulator sees each Raft message as it is sent, before any fault.
   */
  #listen({ peers }: Node, sockets: SimulatedHost): void {
    const shipped = { send: peers.send.bind(peers), flush: () => peers.flush() };
    const sender = this.#world.swarm.network === "datagrams" ? this.#unreliable(shipped) : shipped;
    peers.send = (partition, messages) => {
      for (const message of messages) this.#world.sent(this, partition, message);
      sender.send(partition, messages);
    };
    const address = addressOf(this.number);
    void sockets.listen(address, (connection) => connection.bind(peers.accept(connection)));
    this.arrive(() => peers.start({ address, http: undefined }));
  }

  #unreliable(shipped: Required<PeerSender>): PeerSender {
    const { random, network: paths, directory } = this.#world;
    return new UnreliableSender(shipped, {
      clock: must(this.#clock),
      random,
      paths,
      isBlocked: (partition, { to }) => {
        const host = directory.copy(partition, to)?.host ?? this.number;
        return paths.isBlocked(this.number, host) && !this.#isRelayed(partition, to);
      },
    });
  }

  /** Whether messages to a replica take the paths of a relay instead of the direct one. */
  #isRelayed(partition: number, replica: number): boolean {
    const members = this.node?.identity.membership?.roster.members;
    const holder = members?.find(({ replicas }) => replicas[partition] === replica);
    return holder !== undefined && this.node?.peers.isRelayed(holder.node) === true;
  }

  #opened(incarnation: number, node: Node): void {
    if (incarnation !== this.#incarnation) return;
    if (!this.files.alive) {
      this.#ranTask(incarnation);
      return;
    }
    this.#node = node;
    this.#state = "up";
    this.#listen(node, must(this.#sockets));
    node.onFatal((error) => this.#stoppedItself(incarnation, error));
    this.#world.trace.say("host", -1, `h${this.number} open`);
    this.#world.opened(this);
    // A value that cannot be read is logged.
    auditValues(node).catch(() => {});
  }

  #complained(incarnation: number, text: string): void {
    if (incarnation !== this.#incarnation || !this.files.alive || this.rots > 0) return;
    if (damageReport.test(text))
      this.#world.violate(new SimulationError(`P7: the sound host ${this.number} says: ${text}`));
  }

  #failedToOpen(incarnation: number, error: unknown): void {
    if (incarnation !== this.#incarnation) return;
    if (!this.files.alive) {
      this.die("power loss");
      return;
    }
    this.#world.trace.say("host", -1, `h${this.number} does not open: ${errorText(error)}`);
    if (error instanceof TrubaError && error.code === "DATADAMAGED" && this.#giveUpDoubtful()) {
      this.die("kill");
      this.replaceDisk();
      return;
    }
    this.#requireDiskFault(error, "does not open");
    this.die("kill");
  }

  #stoppedItself(incarnation: number, error: Error): void {
    if (incarnation !== this.#incarnation) return;
    this.#world.trace.say("host", -1, `h${this.number} stops itself: ${errorText(error)}`);
    if (this.files.alive) this.#requireDiskFault(error, "stopped itself");
    this.die(this.files.alive ? "kill" : "power loss");
  }

  /** A node may stop itself only because its disk failed. */
  #requireDiskFault(error: unknown, what: string): void {
    const code = systemErrorCode(error);
    const ofDisk = code === "EIO" || code === "ENOSPC" || error instanceof TrubaError;
    if (this.troubled && ofDisk && !(error instanceof AssertionError)) return;
    const text = `node on host ${this.number} ${what}: ${errorText(error)}`;
    this.#world.violate(new SimulationError(text, { cause: error }));
  }

  /** Marks possibly damaged replicas as lost, and returns whether there were any. */
  #giveUpDoubtful(): boolean {
    const { directory, swarm } = this.#world;
    let doubtful = false;
    for (let partition = 0; partition < swarm.partitions; partition++) {
      const copy = directory.on(partition, this.number);
      if (copy?.doubtful !== true) continue;
      doubtful = true;
      copy.state = "lost";
    }
    return doubtful;
  }

  #ranTask(incarnation: number): void {
    if (incarnation !== this.#incarnation) return;
    if (!this.files.alive) {
      this.die("power loss");
      return;
    }
    this.#world.ranTask(this);
  }

  #newDisk(): SimulatedFileSystem {
    const { time } = this.#world;
    this.disks++;
    // Delegates to the clock of the current process.
    const clock: DiskClock = {
      wallMs: () => time.wallMs(),
      monotonicMs: () => (this.#clock ?? time).monotonicMs(),
      after: (delayMs, task) => (this.#clock ?? time).after(delayMs, task),
      soon: (task) => (this.#clock ?? time).soon(task),
      elapse: (ms) => this.#clock?.elapse(ms),
    };
    const files = new SimulatedFileSystem({
      clock,
      capacityBytes: diskBytes,
      directories: ["/srv"],
      latencyMs: (operation) => this.#latencyMs(operation),
    });
    files.onOperation = (operation) => this.#note(operation);
    return files;
  }

  #latencyMs({ kind, path }: Operation): number {
    const { swarm, random } = this.#world;
    const { stallMs } = this;
    if (stallMs > 0 && kind === "sync" && path.endsWith(".wal")) {
      this.stallMs = 0;
      return stallMs;
    }
    const meanMs = Math.max(swarm.diskMs, this.slowness > 1 ? 1 : 0) * this.slowness;
    if (meanMs === 0) return 0;
    if (kind === "read" || kind === "write") return meanMs / 16;
    if (kind !== "sync" && kind !== "syncDirectory") return 0;
    const unlucky = chance(random, 0.02) ? 10 : 1;
    return (meanMs * unlucky * (1 + randomBelow(random, 8))) / 4;
  }

  #note({ kind, path, position, length }: Operation): void {
    const { trace } = this.#world;
    const number = this.#pathNumbers.getOrInsert(path, this.#pathNumbers.size);
    trace.mix("disk", operationNumbers[kind] * 8 + this.number, number, position ?? 0, length ?? 0);
    if (trace.verbose)
      trace.tell("disk", -1, `h${this.number} ${kind} ${path} ${position ?? ""} ${length ?? ""}`);
  }
}
