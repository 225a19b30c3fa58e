/** The socket of a shared directory, with the commands and the context that its owner gives it. */
import { silentLogger } from "../../src/base/logger.ts";
import type { Connection, Network } from "../../src/base/network/network.ts";
import { SharedDirectory } from "../../src/base/ownership/shared-directory.ts";
import type { Random } from "../../src/base/random.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import { ProcessHold } from "../../src/base/time/process-hold.ts";
import { version } from "../../src/base/version.ts";
import { SharedChannel } from "../../src/embedded/shared-channel.ts";
import type { Node } from "../../src/node/node.ts";
import { type Ownership, SharedFolder } from "../../src/node/shared-folder.ts";
import type { Channel } from "../../src/protocol/channel.ts";
import { ClientPort } from "../../src/server/resp/client-port.ts";
import { CommandIndex } from "../../src/server/resp/command-index.ts";
import { commandTable } from "../../src/server/resp/command-table.ts";
import { runningWorkCommand } from "../../src/server/running-command.ts";
import { ServerContext } from "../../src/server/server-context.ts";
import { SimulatedNetwork } from "../simulated-network.ts";

const address = { host: "owner", port: 1 };

export class DirectorySocket extends SimulatedNetwork {
  readonly #ownership: Ownership;
  readonly #ownerClock: Clock;

  constructor(time: Clock, random: Random, { node, clock }: { node: Node; clock: Clock }) {
    // A client sends its process id, so splitting its bytes would make a seed depend on that.
    super({ clock: time, random, splitProbability: 0, latencyMs: { min: 0.05, max: 0.05 } });
    const parts = { node, clock, advertised: address, logger: silentLogger, version };
    const context = new ServerContext(parts);
    context.isOfDirectory = true;
    const commands = new CommandIndex([...commandTable(), runningWorkCommand(context)]);
    const port = new ClientPort(context, commands);
    // This measurement uses a real timer.
    void port
      .listen(this.host(address.host, clock), address)
      .then(() => context.eventLoopDelay.stop());
    this.#ownerClock = clock;
    this.#ownership = { node, connect: () => port.connect(), stop: () => Promise.resolve() };
  }

  /** The channel of a process. With the node's clock, that process is the owner. */
  channel(name: string, clock: Clock, random: Random): Channel {
    const isOwner = clock === this.#ownerClock;
    const folder = new SharedFolder({
      directory: new SimulatedDirectory(isOwner ? undefined : this.host(name, clock)),
      clock,
      logger: silentLogger,
      own: isOwner ? () => Promise.resolve(this.#ownership) : undefined,
    });
    const hold = new ProcessHold();
    // It would keep the simulator's own process alive.
    hold.end();
    return new SharedChannel(folder, { clock, random, logger: silentLogger, hold }, 30_000);
  }
}

class SimulatedDirectory extends SharedDirectory {
  readonly #network: Network | undefined;

  /** Without a network nobody listens, so the process becomes the owner. */
  constructor(network: Network | undefined) {
    super("/srv/data");
    this.#network = network;
  }

  override get ownerText(): string {
    return "a simulated process";
  }

  override async maybeConnect(): Promise<Connection | undefined> {
    return this.#network?.connect(address);
  }
}
