/** Connects the library to a simulated cluster over RESP. Faults between the hosts spare it. */
import { silentLogger } from "../../../src/base/logger.ts";
import type { Random } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { RespChannel } from "../../../src/client/resp/resp-channel.ts";
import { Truba } from "../../../src/client/truba.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Channel } from "../../../src/protocol/channel.ts";
import { ClientPort } from "../../../src/server/resp/client-port.ts";
import { CommandIndex } from "../../../src/server/resp/command-index.ts";
import { commandTable } from "../../../src/server/resp/command-table.ts";
import { ServerContext } from "../../../src/server/server-context.ts";
import { pick } from "../../draws.ts";
import { SimulatedNetwork } from "../../simulated-network.ts";
import type { HostClock } from "../host-clock.ts";
import { addressOf } from "./stream-network.ts";

/** A cluster on either engine. */
export interface ServingCluster {
  readonly time: Clock;
  readonly hosts: readonly number[];
  readonly machines: readonly {
    readonly number: number;
    readonly node: Node | undefined;
    readonly clock: HostClock | undefined;
  }[];
  onHostDown(listener: (host: number) => void): void;
}

export class ClientNetwork extends SimulatedNetwork {
  readonly #cluster: ServingCluster;
  readonly #commands = new CommandIndex(commandTable());
  readonly #listening = new Set<number>();

  constructor(cluster: ServingCluster, random: Random) {
    super({ clock: cluster.time, random, splitProbability: 0.05 });
    this.#cluster = cluster;
    cluster.onHostDown((host) => {
      if (this.#listening.delete(host)) this.host(addressOf(host).host).kill();
    });
  }

  /** Opens the client port of each node that has started since the last call. */
  openPorts(): void {
    for (const { number, node, clock } of this.#cluster.machines) {
      if (node === undefined || clock === undefined || this.#listening.has(number)) continue;
      this.#listening.add(number);
      const advertised = addressOf(number);
      const context = new ServerContext({
        node,
        clock,
        advertised,
        logger: silentLogger,
        version: "1",
      });
      const port = new ClientPort(context, this.#commands);
      // This measurement uses a real timer.
      void port
        .listen(this.host(advertised.host, clock), advertised)
        .then(() => context.eventLoopDelay.stop());
    }
  }

  /** A client on the host `name`. It tries a random node first. */
  client(name: string, clock: Clock): Truba {
    const random = new SeededRandom(this.random.u32());
    return new Truba(this.channel(name, clock, random), { clock, random, logger: silentLogger });
  }

  channel(name: string, clock: Clock, random: Random): Channel {
    const { hosts } = this.#cluster;
    const first = pick(this.random, hosts);
    const addresses = hosts.map((host) => addressOf((first + host) % hosts.length));
    const network = this.host(name, clock);
    return new RespChannel({ clock, random, network, addresses, timeoutMs: 30_000 });
  }

  /** Whether all nodes refuse new connections, as while a proxy restarts. */
  refuseAll(isRefused: boolean): void {
    for (const host of this.#cluster.hosts) this.refuse(addressOf(host).host, isRefused);
  }

  /** Breaks all connections of a client. */
  disconnect(name: string): void {
    for (const host of this.#cluster.hosts) this.cut(name, addressOf(host).host);
  }
}
