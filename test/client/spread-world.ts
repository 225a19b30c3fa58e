/** A spread cluster with client ports, in virtual time. It records the commands of each node. */
import assert from "node:assert/strict";
import { ProcessClock } from "../../simulator/process-clock.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedNetwork } from "../../simulator/simulated-network.ts";
import { must } from "../../src/base/assert.ts";
import { type Clock, delay } from "../../src/base/time/clock.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import type { Address, Encryption, Network } from "../../src/base/network/network.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { RespChannel, type RespChannelOptions } from "../../src/client/resp/resp-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import type { Node } from "../../src/node/node.ts";
import type { TokenSettings } from "../../src/server/access.ts";
import type { Call } from "../../src/server/resp/call.ts";
import { ClientPort } from "../../src/server/resp/client-port.ts";
import { CommandIndex } from "../../src/server/resp/command-index.ts";
import { commandTable } from "../../src/server/resp/command-table.ts";
import type { Command } from "../../src/server/resp/command.ts";
import type { ServerContext } from "../../src/server/server-context.ts";
import { type NodeSetup, openNode, stopNode } from "../support/node-builder.ts";
import { serverContext } from "../server/ports.ts";
import { nameInPartition } from "../support/numbered.ts";

export const partitions = [0, 1, 2, 3];

/** Returns a key or queue name that hashes to the partition. */
export function nameOn(partition: number, stem = "q"): string {
  return nameInPartition(stem, { partition, partitions: partitions.length });
}

class RecordingIndex extends CommandIndex {
  readonly names: string[] = [];

  override find(call: Call): Command | undefined {
    const command = super.find(call);
    this.names.push(command?.name ?? "");
    return command;
  }
}

export interface Member {
  readonly node: Node;
  readonly context: ServerContext;
  readonly port: ClientPort;
  /** The names of the commands that clients have sent. */
  readonly got: string[];
}

interface MemberSetup extends NodeSetup {
  readonly clock: Clock;
  readonly network: Network;
  readonly address: Address;
  readonly join: readonly Address[];
  readonly tokens?: readonly TokenSettings[];
  readonly encryption?: Encryption;
}

/** Starts a node as `truba serve --placement spread` does. */
export async function startMember(setup: MemberSetup): Promise<Member> {
  const { address, join, tokens = [], encryption, ...options } = setup;
  const { clock, network } = options;
  const credentials = { version: "1.0", secret: undefined, admits: () => true };
  const times = { deadAfterMs: 10_000, rebalanceAfterMs: 300 };
  const cluster = { ...credentials, ...times, join, network };
  const node = await openNode({
    placement: "spread",
    walSegmentBytes: 65_536,
    ...options,
    cluster,
  });
  const context = serverContext(node, clock, {
    advertised: address,
    tokens,
    version: credentials.version,
  });
  const index = new RecordingIndex(commandTable());
  const port = new ClientPort(context, index, encryption);
  await port.listen(network, address);
  node.peers.start({ address, http: undefined });
  await node.peers.settled(3_000);
  return { node, context, port, got: index.names };
}

type WorldSetup = Pick<MemberSetup, "placement" | "tokens" | "kinds" | "maxLevel">;

/** The lock of a killed process ends with it. */
class UnlockedFileSystem extends MemoryFileSystem {
  override async lock(): Promise<{ release(): void }> {
    return { release() {} };
  }
}

export class SpreadWorld {
  readonly clock = new SimulatedClock();
  readonly random = new SeededRandom(1);
  readonly network = new SimulatedNetwork({ clock: this.clock, random: this.random });
  readonly #setup: WorldSetup;
  readonly #disks = new Map<string, MemoryFileSystem>();
  readonly #members = new Map<string, Member & { readonly clock: ProcessClock }>();

  private constructor(setup: WorldSetup) {
    this.#setup = setup;
  }

  /**
   * Runs `body` in virtual time. Each letter of `hosts` is a node; the first founds the cluster.
   */
  static async run(
    hosts: string,
    body: (world: SpreadWorld) => Promise<void>,
    { maxMs = 120_000, ...setup }: WorldSetup & { readonly maxMs?: number } = {},
  ): Promise<void> {
    const world = new SpreadWorld(setup);
    try {
      await world.clock.drive(
        world.grow(hosts).then(() => body(world)),
        { maxMs },
      );
    } finally {
      for (const host of world.hosts) world.kill(host);
    }
  }

  get hosts(): string[] {
    return [...this.#members.keys()];
  }

  member(host: string): Member {
    return must(this.#members.get(host));
  }

  /** Adds nodes, and waits until replicas and leaders have stopped moving. */
  async grow(hosts: string): Promise<void> {
    for (const host of hosts) await this.start(host, this.hosts.slice(0, 1));
    const { cluster } = this.member(must(this.hosts[0])).node;
    for (let version = -1; version !== cluster.placementVersion; await this.pass(1_500))
      version = cluster.placementVersion;
  }

  /** Starts a node. Without `join`, the node founds a new cluster. */
  start(host: string, join: readonly string[] = []): Promise<void> {
    this.#disks.set(host, new UnlockedFileSystem());
    return this.resume(host, join);
  }

  /** Ends a node's process, and starts it again after `downMs`. */
  async restart(host: string, how: "stop" | "kill", downMs: number): Promise<void> {
    const { node, port } = this.member(host);
    if (how === "stop") {
      await node.peers.transferLeadership();
      await node.finishWork(500);
      await stopNode(node, port);
    }
    this.kill(host);
    await this.pass(downMs);
    await this.resume(host);
  }

  /** Starts a node on the disk that it had before. */
  async resume(host: string, join: readonly string[] = []): Promise<void> {
    const clock = new ProcessClock(this.clock);
    const member = await startMember({
      ...this.#setup,
      files: must(this.#disks.get(host)),
      clock,
      network: this.network.host(host, clock),
      random: new SeededRandom(this.random.u32()),
      name: host,
      replicationFactor: 3,
      address: { host, port: 1 },
      join: join.map((other) => ({ host: other, port: 1 })),
    });
    this.#members.set(host, { ...member, clock });
  }

  kill(host: string): void {
    const { clock, context } = must(this.#members.get(host));
    this.network.host(host).kill();
    clock.kill();
    context.eventLoopDelay.stop();
    this.#members.delete(host);
  }

  /** Cuts a host off from the other replicas of a partition, or from all nodes. */
  cutOff(host: string, partition?: number): void {
    for (const [other, { node }] of this.#members) {
      const isSpared = partition !== undefined && must(node.partitions[partition]).isAbsent;
      if (other !== host && !isSpared) this.network.partition(host, other);
    }
  }

  /** Returns the host that considers itself the partition's leader. */
  leaderOf(partition: number): string {
    const leads = (host: string): boolean =>
      must(this.member(host).node.partitions[partition]).ledTerm > 0;
    return this.hosts.find(leads) ?? "";
  }

  /** A partition that none of these hosts leads. */
  ledElsewhere(...hosts: readonly string[]): number {
    return must(partitions.find((partition) => !hosts.includes(this.leaderOf(partition))));
  }

  /** Returns one host letter for each receipt of `command` since the last call for that command. */
  whoGot(command: string): string {
    let hosts = "";
    for (const [host, { got }] of this.#members) {
      const others = got.filter((name) => name !== command);
      hosts += host.repeat(got.length - others.length);
      got.splice(0, got.length, ...others);
    }
    return hosts;
  }

  /** The hosts that the client is connected to, a letter for each connection. */
  get connections(): string {
    const client = this.network.host("client");
    return this.hosts.map((host) => host.repeat(client.connectionsTo(host).length)).join("");
  }

  clientOptions(host: string) {
    const { clock, random } = this;
    return { network: this.network.host("client"), clock, random, addresses: [{ host, port: 1 }] };
  }

  /** Connects a client. `refresh` forces a heartbeat, which updates the placement table. */
  async connect(host: string, options: Partial<RespChannelOptions> = {}) {
    const channel = new RespChannel({ ...this.clientOptions(host), timeoutMs: 30_000, ...options });
    const db = new Truba(channel, this);
    await channel.ready();
    const refresh = (): Promise<void> => channel.askTime().then(() => this.pass(50));
    return { db, refresh };
  }

  pass(ms: number): Promise<void> {
    return delay(this.clock, ms);
  }

  async until(holds: () => boolean): Promise<void> {
    for (let ms = 0; !holds(); ms += 10) {
      assert.ok(ms < 20_000, `waited in vain for ${String(holds)}`);
      await this.pass(10);
    }
  }
}
