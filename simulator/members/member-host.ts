/** A machine that runs a node as `truba serve` does, under a service manager. */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import type { Environment } from "../../src/base/environment.ts";
import { TrubaError, errorText } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { Address } from "../../src/base/network/network.ts";
import { type Random, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { ClusterOptions } from "../../src/cluster/cluster-parts.ts";
import { Node, type NodeOptions } from "../../src/node/node.ts";
import { readinessError } from "../../src/node/readiness.ts";
import { addressOf as linkAddressOf } from "../cluster/network/link-network.ts";
import type { Trace } from "../cluster/trace.ts";
import { ProcessClock } from "../process-clock.ts";
import { SimulatedFileSystem } from "../simulated-file-system.ts";
import type { SimulatedNetwork } from "../simulated-network.ts";
import { damageReport } from "../values/value-audit.ts";

const usualDirectory = "/srv/data";
export const walSegmentBytes = 65_536;

export interface HostWorld {
  readonly time: Clock;
  readonly random: Random;
  readonly trace: Trace;
  readonly network: SimulatedNetwork;
  /** The node has opened and is about to connect to its peers. */
  opened(host: MemberHost, node: Node, environment: Environment): void;
  /** The database that holds the log of a new process. Default: the nodes use Raft. */
  logOf?(clock: Clock): NodeOptions["log"];
  /** Opens the node's port. Default: it accepts only peers. */
  listen?(host: MemberHost, node: Node, environment: Environment): Promise<void>;
  stops(host: MemberHost): void;
  ended(host: MemberHost, how: Ending): void;
  /** The process has ended with an error that no configuration explains. */
  failed(host: MemberHost, error: unknown): void;
}

export type Ending = "kill" | "powerLoss";

/** The flags of its command line. */
export type HostOptions = Partial<Omit<NodeOptions, "cluster">> & {
  readonly cluster?: Partial<ClusterOptions>;
};

interface Process {
  readonly clock: ProcessClock;
  node?: Node;
  isStopping?: true;
}

export class MemberHost {
  readonly number: number;
  readonly name: string;
  address: Address;
  options: HostOptions = {};
  files: SimulatedFileSystem;
  dataDirectory = usualDirectory;
  /** The longest that a read or a sync of its disk takes. */
  diskMaxMs = 0;
  /** Whether its value files were damaged on purpose. */
  hasDamage = false;
  /** Why the last process exited with code 2. */
  refusal: string | undefined;
  /** The last process stopped because its node was removed. */
  wasRemoved = false;
  /**
   * The last process stopped gracefully, without warning of document changes that only it holds.
   */
  hasHandedOver = false;
  /** The warnings of all its processes. */
  readonly warnings: string[] = [];
  readonly #world: HostWorld;
  #process: Process | undefined;

  constructor(world: HostWorld, number: number) {
    this.#world = world;
    this.number = number;
    this.name = `h${number}`;
    this.address = { host: this.name, port: 8_765 };
    this.files = this.#newDisk();
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** It got SIGTERM, or its node is leaving the cluster and has begun to give back its work. */
  get isStopping(): boolean {
    return this.#process?.isStopping ?? this.node?.requests.owners.isStopping === true;
  }

  get node(): Node | undefined {
    return this.#process?.node;
  }

  get clock(): ProcessClock | undefined {
    return this.#process?.clock;
  }

  /** Same as `/health/ready`. */
  get isReady(): boolean {
    const { node } = this;
    return node !== undefined && readinessError(node) === undefined;
  }

  /** Does nothing while a process runs. */
  start(): void {
    if (this.#process !== undefined) return;
    const process: Process = { clock: new ProcessClock(this.#world.time) };
    this.#process = process;
    this.refusal = undefined;
    this.wasRemoved = false;
    this.hasHandedOver = false;
    this.#say("starts");
    this.#serve(process).catch((error: unknown) => this.#exit(process, error));
  }

  /** Stops the process as SIGTERM would. */
  stop(): void {
    const process = this.#process;
    if (process?.node === undefined) this.end("kill");
    else if (process.isStopping === undefined) {
      const { node, clock } = process;
      process.isStopping = true;
      this.#say("stops in order");
      this.#world.stops(this);
      const exit = (error?: unknown): void => this.#exit(process, error);
      const earlier = this.warnings.length;
      const stopped = (): void => {
        if (this.#process !== process) return;
        this.hasHandedOver = !this.warnings.slice(earlier).join().includes("only on this node");
        exit();
      };
      clock.soon(() => void stopInOrder(node).then(stopped, exit));
    }
  }

  end(how: Ending): void {
    const process = this.#process;
    if (process === undefined) return;
    const { network, random } = this.#world;
    this.#say(`ends: ${how}`);
    network.host(this.address.host, process.clock)[how === "kill" ? "kill" : "powerOff"]();
    process.clock.kill();
    this.#process = undefined;
    if (how === "kill") this.files.kill();
    else this.files.crash(new SeededRandom(random.u32()));
    // In-flight calls of the old process must not reach the next process's disk.
    this.files = this.files.clone();
    this.#world.ended(this, how);
  }

  /** The process must have ended. */
  wipe(): void {
    this.#say("is wiped");
    this.files = this.#newDisk();
    this.dataDirectory = usualDirectory;
  }

  async #serve(process: Process): Promise<void> {
    const { clock } = process;
    const { address, files, name, dataDirectory } = this;
    const network = this.#world.network.host(address.host, clock);
    const warn = (fields: object, text: string): void => {
      if (this.#process !== process) return;
      this.warnings.push(`${text} ${JSON.stringify(fields)}`);
      this.#say(must(this.warnings.at(-1)));
      if (damageReport.test(text) && !this.hasDamage)
        this.#world.failed(this, this.warnings.at(-1));
    };
    const random = new SeededRandom(this.#world.random.u32());
    const logger = { ...silentLogger, warn, error: warn };
    const environment = { clock, files, network, random, logger };
    const cluster: ClusterOptions = {
      version: "1",
      secret: undefined,
      admits: () => true,
      join: [],
      deadAfterMs: 2_000,
      network,
      port: { advertised: address, listen: (accept) => network.listen(address, accept) },
      ...this.options.cluster,
    };
    const log = this.#world.logOf?.(clock);
    const engine = log === undefined ? { cluster } : { log, cluster: undefined };
    const options = { dataDirectory, name, walSegmentBytes, ...this.options, ...engine };
    const node = await Node.open(environment, options);
    if (this.#process !== process) return;
    process.node = node;
    node.onFatal((error) => this.#exit(process, error));
    node.peers.own.departure = {
      finishWork: () => node.finishWork(0),
      removed: () => {
        this.wasRemoved = true;
        this.stop();
      },
    };
    this.#world.opened(this, node, environment);
    await (this.#world.listen?.(this, node, environment) ??
      network.listen(address, (connection) => connection.bind(node.peers.accept(connection))));
    const { host, port } = linkAddressOf(this.number);
    if (log === undefined) node.peers.start({ address, http: { host, port } });
  }

  #exit(process: Process, error: unknown): void {
    if (this.#process !== process) return;
    this.end("kill");
    if (error === undefined) return;
    this.#say(`exits: ${errorText(error)}`);
    if (error instanceof TrubaError && error.code === "BADCONFIG") this.refusal = error.message;
    else if (errorText(error).endsWith("start the node again")) this.start();
    else this.#world.failed(this, error);
  }

  #newDisk(): SimulatedFileSystem {
    const { time, random } = this.#world;
    const present = (): Clock => this.#process?.clock ?? time;
    return new SimulatedFileSystem({
      clock: {
        wallMs: () => time.wallMs(),
        monotonicMs: () => time.monotonicMs(),
        after: (delayMs, task) => present().after(delayMs, task),
        soon: (task) => present().soon(task),
        elapse: () => {},
      },
      directories: ["/srv"],
      latencyMs: ({ kind }) =>
        this.diskMaxMs > 0 && /^(read|sync)/.test(kind)
          ? randomBelow(random, this.diskMaxMs + 1)
          : 0,
    });
  }

  #say(text: string): void {
    this.#world.trace.say("host", -1, `${this.name} ${text}`);
  }
}

async function stopInOrder(node: Node): Promise<void> {
  await node.peers.transferLeadership();
  await node.peers.own.handOverDocuments();
  await node.drain();
  await node.stop();
}
