/** Connections to the client ports of a cluster's members, in virtual time. */
import { must } from "../../src/base/assert.ts";
import type { ClientPort } from "../../src/server/resp/client-port.ts";
import type { ServerContext } from "../../src/server/server-context.ts";
import { type Machine, type Machines, emptyCluster } from "../cluster/machines.ts";
import { advertised, clientPort, serverContext } from "./ports.ts";
import { Wire, WireNetwork, request } from "./test-server.ts";

export interface MemberClient {
  readonly host: Machine;
  readonly context: ServerContext;
  readonly port: ClientPort;
  readonly wire: Wire;
  /**
   * Pipelines the commands, separated by `; `. Returns the replies that arrive in `ms` as one line.
   */
  ask(commands: string, ms?: number): Promise<string>;
}

/** Disposing of this object stops the ports and the cluster. */
export class MemberClients implements AsyncDisposable {
  readonly cluster: Machines;
  readonly #ports: ClientPort[] = [];

  constructor(cluster: Machines) {
    this.cluster = cluster;
  }

  async connect(host: Machine): Promise<MemberClient> {
    const { cluster } = this;
    const context = serverContext(host.node, cluster.time);
    const port = clientPort(context);
    this.#ports.push(port);
    const network = new WireNetwork();
    await port.listen(network, advertised);
    const wire = new Wire(advertised, cluster.time);
    must(network.accept)(wire);
    const ask = async (commands: string, ms = 100): Promise<string> => {
      const requests = commands.split("; ").map((each) => request(...each.split(" ")));
      wire.send(requests.join(""));
      await cluster.pass(ms);
      return oneLine(wire.take());
    };
    return { host, context, port, wire, ask };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { cluster } = this;
    for (const port of this.#ports) await cluster.time.drive(port.close().then(() => port.stop()));
    await cluster.stop();
  }
}

/** Connects to a follower and to the leader of a three-node cluster. */
export async function withFollower(
  run: (world: {
    follower: MemberClient;
    leader: MemberClient;
    cluster: Machines;
  }) => Promise<void>,
): Promise<void> {
  const cluster = await emptyCluster({ partitions: 2 });
  const leading = await cluster.leader();
  await cluster.pass(2_000);
  await using clients = new MemberClients(cluster);
  const follower = await clients.connect(must(cluster.others(leading).at(-1)));
  await run({ follower, leader: await clients.connect(leading), cluster });
}

/** Joins RESP replies into one line, without the lengths of bulk strings. */
export function oneLine(answers: string): string {
  return answers
    .replaceAll(/\$\d+\r\n/g, "")
    .replaceAll("\r\n", " ")
    .trim();
}
