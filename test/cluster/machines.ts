/** Production nodes that form clusters on simulated disks, clocks and TCP. */
import assert from "node:assert/strict";
import { type PlainOperation, encodeOperation } from "../../simulator/node-operations.ts";
import { ProcessClock } from "../../simulator/process-clock.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import {
  SimulatedNetwork,
  type SimulatedNetworkOptions,
} from "../../simulator/simulated-network.ts";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { Address } from "../../src/base/network/network.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { ClusterOptions, OwnPort } from "../../src/cluster/cluster-parts.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { Node, type NodeOptions } from "../../src/node/node.ts";
import type { Partition } from "../../src/partition/partition.ts";

export const dataDirectory = "/srv/data";

type Options = Partial<Omit<NodeOptions, "cluster">> & {
  cluster?: Partial<ClusterOptions>;
  /** How long the start waits for the node to serve. */
  settleMs?: number;
};

/** The responses to one operation. */
export interface Asked {
  readonly answers: Outcome[];
}

export class Machine {
  address: Address;
  files: SimulatedFileSystem;
  clock: ProcessClock;
  syncMs = 0;
  /** How long it takes to read a block of a checkpoint. */
  checkpointReadMs = 0;
  logger = silentLogger;
  /** The hosts that this machine dialed, and when. */
  readonly dialed: { host: string; atMs: number }[] = [];
  /** The error with which the node stopped itself. */
  fatal: Error | undefined;
  readonly #world: Machines;
  #node: Node | undefined;
  /** The options of the last start. */
  #options: Options = {};
  #isCutOff = false;

  constructor(world: Machines, host: string) {
    this.#world = world;
    this.address = { host, port: 1 };
    this.clock = new ProcessClock(world.time);
    this.files = new SimulatedFileSystem({
      clock: world.time,
      directories: ["/srv"],
      latencyMs: ({ kind, path }) => {
        if (kind === "read" && /\d\/\d+\.run$/.test(path)) return this.checkpointReadMs;
        return kind === "sync" ? this.syncMs : 0;
      },
    });
  }

  get node(): Node {
    return must(this.#node);
  }

  get isUp(): boolean {
    return this.#node !== undefined;
  }

  /** Checkpoints of other nodes that this process has installed. */
  get installed(): number {
    return this.node.peers.checkpoints.installed;
  }

  get cutOff(): boolean {
    return this.#isCutOff;
  }

  /** Isolates the machine from all others. Data sent during the isolation is lost. */
  set cutOff(isCutOff: boolean) {
    if (isCutOff === this.#isCutOff) return;
    this.#isCutOff = isCutOff;
    const { network } = this.#world;
    for (const other of this.#world.others(this)) {
      const hosts = [this.address.host, other.address.host] as const;
      if (isCutOff) network.partition(...hosts);
      else if (!other.cutOff) {
        network.cut(...hosts);
        network.heal(...hosts);
      }
    }
  }

  get leads(): boolean {
    return this.#node?.partitions.every(({ ledTerm }) => ledTerm > 0) === true;
  }

  /** The hosts that vote, according to this node. */
  get voters(): string {
    const voters = this.node.cluster.nodes().filter(({ votes }) => votes);
    return voters.map(({ address }) => address?.host).join("");
  }

  partition(id = 0): Partition {
    return must(this.node.partitions[id]);
  }

  /** Starts the node as `truba serve` does. Kills the process if the start fails. */
  async start(options: Options = {}): Promise<this> {
    this.#options = options;
    try {
      await this.#world.time.drive(this.#start(options));
    } catch (error) {
      this.kill();
      throw error;
    }
    return this;
  }

  /**
   * Starts a node that listens while it waits for others. Does not advance the clock. Resolves with
   * the error if the start fails.
   */
  async launch(options: Options = {}): Promise<unknown> {
    const sockets = this.#world.network.host(this.address.host, this.clock);
    const listen: OwnPort["listen"] = (accept) => sockets.listen(this.address, accept);
    const port = { advertised: this.address, listen };
    this.#options = options;
    return await this.#start({ ...options, cluster: { port, ...options.cluster } }).catch(
      (error: unknown) => error,
    );
  }

  /** Starts with the options of the last start. */
  startAgain(): Promise<this> {
    return this.start(this.#options);
  }

  /** Stops the node gracefully, then ends the process. */
  async stop(): Promise<void> {
    await this.#world.time.drive(this.node.stop());
    this.kill();
  }

  async restart(how: "stop" | "kill"): Promise<void> {
    await this[how]();
    await this.#world.pass(5);
    await this.startAgain();
  }

  /** The seed chooses the unsynced data that survives. */
  async losePower(seed: number): Promise<void> {
    this.kill();
    this.files.crash(new SeededRandom(seed));
    await this.#world.pass(5);
    this.files.restart();
  }

  kill(how: "kill" | "powerOff" = "kill"): void {
    this.#world.network.host(this.address.host)[how]();
    this.clock.kill();
    this.clock = new ProcessClock(this.#world.time);
    this.files.kill();
    this.files.restart();
    this.#node = undefined;
  }

  async set(key: string, value: string): Promise<void> {
    const { requests } = this.node;
    const request = { key, value: Buffer.from(value) };
    await this.#world.time.drive(
      requests.call("record.set", request, { owner: requests.openOwner() }),
    );
  }

  async get(key: string): Promise<string> {
    const { requests } = this.node;
    const call = requests.call("record.get", { key }, { owner: requests.openOwner() });
    return Buffer.from((await this.#world.time.drive(call)).value ?? []).toString();
  }

  /** Submits an operation to a partition without advancing the clock. */
  ask(operation: PlainOperation, id = 0): Asked {
    const partition = this.partition(id);
    const refusal = partition.admission.admit();
    if (refusal !== undefined) return { answers: [refusal] };
    const answers: Outcome[] = [];
    encodeOperation(partition.open(), operation, undefined);
    partition.enqueue({ settle: (_tag, outcome) => answers.push(outcome) }, 0);
    return { answers };
  }

  async #start({ settleMs = 3_000, ...options }: Options): Promise<void> {
    const { clock, files, address } = this;
    const sockets = this.#world.network.host(address.host, clock);
    const network = {
      listen: sockets.listen.bind(sockets),
      connect: (to: Address) => {
        this.dialed.push({ host: to.host, atMs: clock.monotonicMs() });
        return sockets.connect(to);
      },
    };
    const random = new SeededRandom(this.#world.random.u32());
    const credentials = { version: "1.0", secret: undefined, admits: () => true };
    const cluster = { ...credentials, join: [], deadAfterMs: 10_000, network, ...options.cluster };
    const node = await Node.open(
      { clock, files, random, network, logger: this.logger },
      { dataDirectory, partitions: 2, walSegmentBytes: 65_536, ...options, cluster },
    );
    this.#node = node;
    this.fatal = undefined;
    node.onFatal((error) => (this.fatal = error));
    await sockets.listen(address, (connection) => connection.bind(node.peers.accept(connection)));
    node.peers.start({ address, http: undefined });
    await node.peers.settled(settleMs);
  }
}

export class Machines {
  readonly time = new SimulatedClock();
  readonly random = new SeededRandom(1);
  readonly network: SimulatedNetwork;
  /** All machines, in order of creation. */
  readonly all: Machine[] = [];

  constructor(network: Partial<SimulatedNetworkOptions> = {}) {
    this.network = new SimulatedNetwork({ clock: this.time, random: this.random, ...network });
  }

  machine(host: string): Machine {
    const machine = new Machine(this, host);
    this.all.push(machine);
    return machine;
  }

  others(machine: Machine): Machine[] {
    return this.all.filter((other) => other !== machine);
  }

  /** Starts a new node that joins through host `a`. */
  join(host: string, options: Options = {}): Promise<Machine> {
    const cluster = { join: [{ host: "a", port: 1 }], ...options.cluster };
    return this.machine(host).start({ ...options, cluster });
  }

  pass(ms: number): Promise<void> {
    return this.time.advanceSettled(ms);
  }

  async within(maxMs: number, holds: () => boolean): Promise<void> {
    const endMs = this.time.monotonicMs() + maxMs;
    while (!holds() && this.time.monotonicMs() < endMs) await this.pass(10);
    assert.ok(holds(), `not within ${maxMs} ms: ${holds.toString()}`);
  }

  /** Waits for a leader of the partition that is not cut off. */
  async leader(id = 0): Promise<Machine> {
    const leads = (each: Machine): boolean =>
      each.isUp && !each.cutOff && each.partition(id).ledTerm > 0;
    await this.within(10_000, () => this.all.some(leads));
    return must(this.all.find(leads));
  }

  /** Submits an operation to the leader and waits for its outcome. */
  async ask(operation: PlainOperation, id = 0): Promise<Outcome> {
    const { answers } = (await this.leader(id)).ask(operation, id);
    await this.within(10_000, () => answers.length > 0);
    return must(answers[0]);
  }

  /** Asserts that the machines have the leader's state of a partition. */
  async expectEqual(id = 0, machines: readonly Machine[] = this.all): Promise<void> {
    const wanted = summaryOf((await this.leader(id)).partition(id));
    for (const each of machines)
      assert.equal(summaryOf(each.partition(id)), wanted, `${each.address.host}, partition ${id}`);
  }

  /** Writes until the first partition's log is trimmed, so isolated nodes need a checkpoint. */
  async outgrowLog(operation: PlainOperation): Promise<void> {
    const linked = this.all.filter(({ cutOff }) => !cutOff);
    const behind = Math.max(...linked.map((each) => each.partition().position));
    const holds = (each: Machine): boolean =>
      must(each.node.raftGroups[0]).raft.baseIndex <= behind;
    for (let count = 0; linked.some(holds); count++) {
      assert.ok(count < 100, "the log is never trimmed");
      await this.ask(operation);
    }
  }

  async stop(): Promise<void> {
    for (const machine of this.all) if (machine.isUp) await machine.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** Three voters that hold the record `key`; `a` leads. */
export async function threeNodes(options: Options = {}, world = new Machines()) {
  const a = await world.machine("a").start(options);
  await a.set("key", "first");
  const [b, c] = [await world.join("b"), await world.join("c")];
  await world.pass(1_000);
  return { world, a, b, c };
}

/**
 * Starts three voters without records, by default with one partition. `optionsOf` receives each
 * node's position in the join order.
 */
export async function emptyCluster(
  optionsOf: Options | ((order: number) => Options) = {},
): Promise<Machines> {
  const world = new Machines();
  for (const [order, host] of ["a", "b", "c"].entries()) {
    const own = typeof optionsOf === "function" ? optionsOf(order) : optionsOf;
    const options = { partitions: 1, ...own };
    await (order === 0 ? world.machine(host).start(options) : world.join(host, options));
  }
  await world.within(2_000, () => world.all.every(({ voters }) => voters === "abc"));
  return world;
}

/** Summarizes a partition's state. Equal states have equal summaries. */
export function summaryOf(partition: Partition): string {
  const { position, number, timestamp, state } = partition;
  return `${position} ${number} ${timestamp} ${state.rows} ${state.digest}`;
}
