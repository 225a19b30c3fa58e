/** The client port of a follower among three nodes, in virtual time. */
import { must } from "../../src/base/assert.ts";
import type { ClientPort } from "../../src/server/client-port.ts";
import type { ServerContext } from "../../src/server/server-context.ts";
import { type Machine, type Machines, emptyCluster } from "../cluster/machines.ts";
import { advertised, clientPort, serverContext } from "./ports.ts";
import { Wire, WireNetwork, request } from "./test-server.ts";

interface Client {
  readonly host: Machine;
  readonly context: ServerContext;
  readonly wire: Wire;
  /** Sends commands, separated by `; `, at once. Gives the answers of the next `ms` as one line. */
  ask(commands: string, ms?: number): Promise<string>;
}

export async function withFollower(
  run: (clients: { follower: Client; leader: Client; cluster: Machines }) => Promise<void>,
): Promise<void> {
  const cluster = await emptyCluster({ partitions: 2 });
  const clock = cluster.time;
  const leading = await cluster.leader();
  await cluster.pass(2_000);
  const ports: ClientPort[] = [];
  const connect = async (host: Machine): Promise<Client> => {
    const context = serverContext(host.node, clock);
    const port = clientPort(context);
    ports.push(port);
    const network = new WireNetwork();
    await port.listen(network, advertised);
    const wire = new Wire(advertised, clock);
    must(network.accept)(wire);
    const ask = async (commands: string, ms = 100): Promise<string> => {
      const requests = commands.split("; ").map((each) => request(...each.split(" ")));
      wire.send(requests.join(""));
      await cluster.pass(ms);
      return wire
        .take()
        .replaceAll(/\$\d+\r\n/g, "")
        .replaceAll("\r\n", " ")
        .trim();
    };
    return { host, context, wire, ask };
  };
  try {
    const follower = await connect(must(cluster.others(leading).at(-1)));
    await run({ follower, leader: await connect(leading), cluster });
  } finally {
    for (const port of ports) await clock.drive(port.close().then(() => port.stop()));
    await cluster.stop();
  }
}
