/** Shipped nodes that join each other, on simulated disks, clocks and TCP. */
import assert from "node:assert/strict";
import { ProcessClock } from "../../simulator/process-clock.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { SimulatedNetwork } from "../../simulator/simulated-network.ts";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { Address } from "../../src/base/network.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { ClusterOptions } from "../../src/cluster/cluster-parts.ts";
import { Node, type NodeOptions } from "../../src/node/node.ts";

type Options = Partial<Omit<NodeOptions, "cluster">> & { cluster?: Partial<ClusterOptions> };

export class Machine {
  address: Address;
  files: SimulatedFileSystem;
  clock: ProcessClock;
  syncMs = 0;
  /** When it dialed which host. */
  readonly dialed: { host: string; atMs: number }[] = [];
  readonly #world: Machines;
  #node: Node | undefined;

  constructor(world: Machines, host: string) {
    this.#world = world;
    this.address = { host, port: 1 };
    this.clock = new ProcessClock(world.time);
    this.files = new SimulatedFileSystem({
      clock: world.time,
      directories: ["/srv"],
      latencyMs: ({ kind }) => (kind === "sync" ? this.syncMs : 0),
    });
  }

  get node(): Node {
    return must(this.#node);
  }

  get leads(): boolean {
    return this.#node?.partitions.every(({ ledTerm }) => ledTerm > 0) === true;
  }

  /** The hosts that vote, as this node knows. */
  get voters(): string {
    const voters = this.node.cluster.nodes().filter(({ votes }) => votes);
    return voters.map(({ address }) => address?.host).join("");
  }

  /** As `truba serve` does. A node that is refused leaves no process. */
  async start(options: Options = {}): Promise<this> {
    try {
      await this.#world.time.drive(this.#start(options));
    } catch (error) {
      this.kill();
      throw error;
    }
    return this;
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

  async #start(options: Options): Promise<void> {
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
      { clock, files, random, network, logger: silentLogger },
      { dataDirectory: "/srv/data", partitions: 2, walSegmentBytes: 65_536, ...options, cluster },
    );
    this.#node = node;
    await sockets.listen(address, (connection) => connection.bind(node.peers.accept(connection)));
    node.peers.start({ address, http: undefined });
    await node.peers.settled(3_000);
  }
}

export class Machines {
  readonly time = new SimulatedClock();
  readonly random = new SeededRandom(1);
  readonly network = new SimulatedNetwork({ clock: this.time, random: this.random });

  machine(host: string): Machine {
    return new Machine(this, host);
  }

  /** A new node that joins by the host `a`. */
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
}

/** Three voters that hold the record `key`; `a` leads. */
export async function threeNodes(options: Options = {}) {
  const world = new Machines();
  const a = await world.machine("a").start(options);
  await a.set("key", "first");
  const [b, c] = [await world.join("b"), await world.join("c")];
  await world.pass(1_000);
  return { world, a, b, c };
}
