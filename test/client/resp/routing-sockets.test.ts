/** A routing client on real sockets: TLS, and cancelling a connection attempt. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { NodeTls } from "../../../src/base/network/node-tls.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { until } from "../../support/checks.ts";
import { keepAlive, stopNode } from "../../support/node-builder.ts";
import { closedPort } from "../../support/resources.ts";
import { type Member, nameOn, partitions, startMember } from "../spread-world.ts";
import { Deadline } from "../../support/durations.ts";

suite("a routing client over TLS", { skip: noOpenssl }, () => {
  test("a routing client reaches a leader over TLS, and close aborts a hanging handshake", async (t) => {
    using _ = keepAlive();
    using certificates = new Certificates();
    const addresses = [await closedPort(), await closedPort()].map((port) => ({
      host: "127.0.0.1",
      port,
    }));
    const members: Member[] = [];
    t.after(async () => {
      for (const { node, port } of members) await stopNode(node, port);
    });
    for (const [at, address] of addresses.entries()) {
      const world = {
        clock: new SystemClock(),
        network: new NodeNetwork(),
        random: new SeededRandom(at),
      };
      const place = { address, join: addresses.slice(0, at), replicationFactor: 1 };
      members.push(
        await startMember({
          ...world,
          ...place,
          encryption: new NodeTls({ ...certificates.server, clientAuthorities: undefined }),
        }),
      );
    }
    const [first, second] = [must(members[0]), must(members[1])];
    const isMoved = (at: number): boolean => {
      const { replicas } = must(first.node.cluster.places()[at]);
      return (
        replicas.length === 1 &&
        replicas[0]?.role === "leader" &&
        replicas[0].node === second.node.identity.nodeId
      );
    };
    await until(() => partitions.some(isMoved), "a partition has moved", 20_000);
    const key = nameOn(must(partitions.find(isMoved)));
    const address = `127.0.0.1:${addresses[0]?.port}`;
    const tls = { authorities: certificates.authority.certificate };

    const gotSet = (): boolean[] => members.map(({ got }) => got.includes("RECORD.SET"));

    const direct = await connect(address, { tls });
    await direct.records().set(key, "v");
    await direct.close();
    assert.deepEqual(gotSet(), [false, true]);

    // The node keeps its peer links, but a server that never responds takes over its client port.
    await second.port.close();
    const silent = createServer().listen(must(addresses[1]));
    t.after(() => void silent.close());
    const accepted = once(silent, "connection") as Promise<[Socket]>;
    const db = await connect(address, { tls });
    await db.records().set(key, "w");
    assert.deepEqual(gotSet(), [true, true]);
    const [socket] = await accepted;
    t.after(() => void socket.destroy());
    using deadline = new Deadline(2_000);
    const ended = once(socket.resume(), "close", { signal: deadline.signal });
    await db.close();
    await ended;
  });
});
