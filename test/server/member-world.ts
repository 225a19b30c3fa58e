/** Named members in virtual time, each reached through its own client port. */
import { must } from "../../src/base/assert.ts";
import { CommandFailure } from "../../src/cli/command-failure.ts";
import type { RespReply } from "../../src/protocol/resp/resp-reply.ts";
import { RespReplyDecoder } from "../../src/protocol/resp/resp-reply-decoder.ts";
import type { ServerContext } from "../../src/server/server-context.ts";
import { type Machine, Machines } from "../cluster/machines.ts";
import { clientPort, serverContext } from "./ports.ts";
import { Wire, WireNetwork, request } from "./test-server.ts";

export type StartOptions = NonNullable<Parameters<Machine["start"]>[0]>;

interface Running {
  readonly machine: Machine;
  readonly context: ServerContext;
}

export class MemberWorld extends Machines {
  /** Keyed by host, which is also the member's name unless {@link add} was given another name. */
  readonly #running = new Map<string, Running>();

  /** Starts a cluster. The first host founds it and becomes the leader. */
  static async of(...hosts: readonly string[]): Promise<MemberWorld> {
    const world = new MemberWorld();
    for (const [at, host] of hosts.entries()) await world.add(host, { founds: at === 0 });
    await world.pass(2_000);
    return world;
  }

  async add(
    host: string,
    { name = host, founds = false, ...more }: StartOptions & { founds?: boolean } = {},
  ): Promise<void> {
    const options = { name, ...more };
    const machine = await (founds ? this.machine(host).start(options) : this.join(host, options));
    const context = serverContext(machine.node, machine.clock, { advertised: machine.address });
    this.#running.set(host, { machine, context });
  }

  context(host: string): ServerContext {
    return must(this.#running.get(host)).context;
  }

  /** Returns the member names that this host knows, concatenated. */
  names(host: string): string {
    const members = this.context(host).node.cluster.nodes();
    return members.map(({ name }) => name).join("");
  }

  kill(host: string): void {
    must(this.#running.get(host)).machine.kill();
    this.#running.delete(host);
  }

  /** Sends commands to `HOST` or `HOST:1`, like the command line's `askNode`. */
  async command(address: string, commands: readonly (readonly string[])[]): Promise<RespReply[]> {
    const running = this.#running.get(address.replace(":1", ""));
    if (running === undefined) throw new CommandFailure(`no node answers at ${address}`);
    const { machine, context } = running;
    const [port, network] = [clientPort(context), new WireNetwork()];
    await port.listen(network, machine.address);
    const wire = new Wire(machine.address, this.time);
    must(network.accept)(wire);
    wire.send(commands.map((command) => request(...command)).join(""));
    const decoder = new RespReplyDecoder();
    const replies: RespReply[] = [];
    await this.within(10_000, () => {
      decoder.push(Buffer.from(wire.take(), "latin1"));
      while (decoder.next() !== "none") replies.push(decoder.value);
      return replies.length === commands.length;
    });
    wire.hangUp();
    await port.close();
    return replies;
  }
}
