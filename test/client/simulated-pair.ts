/** A server and its client in a simulated network, with seeded time and randomness. */
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import { clientPort } from "../server/ports.ts";
import { TestServer, type TestServerOptions } from "../server/test-server.ts";

interface PairOptions {
  readonly timeout?: number;
  /** The hosts that the client tries. The server is at `node`. */
  readonly hosts?: readonly string[];
  readonly kinds?: TestServerOptions["kinds"];
}

export async function simulatedPair(seed: number, setup: PairOptions = {}) {
  const { hosts = ["node"], kinds = [], ...options } = setup;
  const server = await TestServer.start({ seed, kinds });
  const random = new SeededRandom(seed + 1);
  const { clock, network } = server;
  const port = clientPort(server.context);
  await clock.drive(port.listen(network.host("node"), { host: "node", port: 8_765 }));
  const addresses = hosts.map((host) => ({ host, port: 8_765 }));
  const channel = new RespChannel({ network: network.host("client"), clock, random, addresses });
  const db = new Truba(channel, { clock, random }, options);
  return {
    server,
    port,
    db,
    clock,
    network,
    random,
    /** Breaks all connections of the client. */
    cut: () => network.cut("client", "node"),
    /** Creates the queue `jobs`. */
    async jobs() {
      await clock.drive(db.queue("jobs").create());
      return db.queue("jobs");
    },
    async [Symbol.asyncDispose]() {
      await clock.drive(db.close(), { maxMs: 60_000 });
      await clock.drive(port.close());
      await server.stop();
    },
  };
}
