/** TLS on a port that also accepts plain connections (docs/operations/security.md#tls). */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectSocket, createServer } from "node:net";
import type { Socket } from "node:net";
import { after, suite, test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import type { ConnectionOptions } from "node:tls";
import { must } from "../../../src/base/assert.ts";
import type {
  Address,
  Connection,
  Listener,
  Network,
  TlsTrust,
} from "../../../src/base/network/network.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { NodeTlsNetwork } from "../../../src/base/network/node-tls-network.ts";
import { NodeTls } from "../../../src/base/network/node-tls.ts";
import { Certificates, countTlsContexts, noOpenssl } from "../../support/certificates.ts";
import type { Issued } from "../../support/certificates.ts";
import { networkContract, RecordingEnd } from "../../contract/network.ts";
import { closedPort, listenLocally } from "../../support/resources.ts";

/** Accepts plain connections and starts TLS on the first bytes, as the client port does. */
class EncryptedNetwork implements Network {
  readonly #plain = new NodeNetwork();
  readonly #encryption: NodeTls;
  readonly #outward: NodeTlsNetwork;

  constructor(parts: { server: Issued; clients?: Issued; trust: TlsTrust }) {
    this.#encryption = new NodeTls({
      certificate: parts.server.certificate,
      key: parts.server.key,
      clientAuthorities: parts.clients?.certificate,
    });
    this.#outward = new NodeTlsNetwork(parts.trust);
  }

  listen(address: Address, accept: (connection: Connection) => void): Promise<Listener> {
    return this.#plain.listen(address, (connection) => {
      connection.bind({
        data: (first) => accept(this.#encryption.accept(connection, Buffer.from(first))),
        drained() {},
        ended: () => connection.destroy(),
        closed() {},
      });
    });
  }

  connect(address: Address): Promise<Connection> {
    return this.#outward.connect(address);
  }
}

/** Records everything that arrives on the connection. */
function record(connection: Connection): RecordingEnd {
  return new RecordingEnd(connection);
}

suite("TLS", { skip: noOpenssl }, () => {
  const certificates = noOpenssl === false ? new Certificates() : undefined;
  after(() => certificates?.[Symbol.dispose]());
  if (certificates === undefined) return;
  const { authority, stranger, server, client, strangeClient } = certificates;
  const trust = { authorities: authority.certificate };

  networkContract("NodeTls and NodeTlsNetwork", () => ({
    network: new EncryptedNetwork({ server, trust }),
    run: (promise) => promise,
    pass: (ms) => wait(ms),
  }));

  suite("a TLS listener", () => {
    let listener: Listener;
    let accepted: RecordingEnd[];

    const listen = async (clients?: Issued) => {
      accepted = [];
      const network = new EncryptedNetwork({ server, trust, ...(clients && { clients }) });
      listener = await network.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
        accepted.push(new RecordingEnd(connection));
      });
      return { [Symbol.asyncDispose]: () => listener.close() };
    };
    /** Connects and sends "hello". Returns the client's error and the text the server received. */
    const attempt = async (options: ConnectionOptions) => {
      const socket = connectTls({ host: "127.0.0.1", port: listener.address.port, ...options });
      let error = "";
      socket.on(
        "error",
        (reason: Error & { code?: string }) => (error = reason.code ?? reason.message),
      );
      socket.once("secureConnect", () => socket.end("hello"));
      await new Promise((resolve) => socket.once("close", resolve));
      await must(accepted[0]).untilTold("closed");
      return { error, heard: must(accepted[0]).text };
    };

    test("accepts a client that trusts the server's certificate authority", async () => {
      await using _ = await listen();
      const { error, heard } = await attempt({ ca: authority.certificate });
      assert.deepEqual({ error, heard }, { error: "", heard: "hello" });
    });

    test("reports closed when the client does not trust the server's certificate", async () => {
      await using _ = await listen();
      const { error, heard } = await attempt({ ca: stranger.certificate });
      assert.equal(error, "UNABLE_TO_VERIFY_LEAF_SIGNATURE");
      assert.equal(heard, "");
      assert.deepEqual(must(accepted[0]).told.slice(-1), ["closed"]);
    });

    test("accepts TLS 1.2 and 1.3 and rejects older versions", async () => {
      for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
        await using _ = await listen();
        const { heard } = await attempt({ ca: authority.certificate, maxVersion: version });
        assert.equal(heard, "hello", version);
      }
      await using _old = await listen();
      // OpenSSL's default security level disables the older versions.
      const old = {
        minVersion: "TLSv1",
        maxVersion: "TLSv1.1",
        ciphers: "ALL:@SECLEVEL=0",
      } as const;
      const { error, heard } = await attempt({ ca: authority.certificate, ...old });
      assert.match(error, /PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL|ECONNRESET/);
      assert.equal(heard, "");
    });

    test("with a client authority set, rejects untrusted and missing client certificates", async () => {
      const shown = [
        { of: client, heard: "hello" },
        { of: strangeClient, heard: "" },
        { of: undefined, heard: "" },
      ];
      for (const { of, heard } of shown) {
        await using _ = await listen(authority);
        const own = of === undefined ? {} : { cert: of.certificate, key: of.key };
        const result = await attempt({ ca: authority.certificate, ...own });
        assert.equal(result.heard, heard);
        assert.equal(must(accepted[0]).told.includes("ended"), heard !== "");
      }
    });

    test("completes a handshake that arrives one byte at a time", async () => {
      await using _ = await listen();
      const slow = await slowRelay(listener.address.port);
      const socket = connectTls({ host: "127.0.0.1", port: slow.port, ca: authority.certificate });
      await once(socket, "secureConnect");
      socket.write("hello");
      await must(accepted[0]).untilReceived("hello");
      socket.destroy();
      await slow.close();
    });

    test("reports only closed for an invalid or truncated handshake", async () => {
      for (const bytes of [
        Buffer.from([0x16]),
        Buffer.from("\x16 no handshake at all, I am afraid", "latin1"),
      ]) {
        await using _ = await listen();
        const socket = connectSocket(listener.address.port, "127.0.0.1");
        socket.on("error", () => {});
        socket.end(bytes);
        while (accepted.length === 0) await wait(1);
        await must(accepted[0]).untilTold("closed");
        assert.deepEqual(must(accepted[0]).told, ["closed"]);
      }
    });

    test("closes the socket when the connection is destroyed during the handshake", async () => {
      await using _ = await listen();
      const socket = connectSocket(listener.address.port, "127.0.0.1");
      socket.on("error", () => {});
      const closed = new Promise((resolve) => socket.once("close", resolve));
      socket.write(Buffer.from([0x16]));
      while (accepted.length === 0) await wait(1);
      must(accepted[0]).connection.destroy();
      await closed;
      await must(accepted[0]).untilTold("closed");
    });
  });

  suite("an outgoing TLS connection", () => {
    test("reuses its TLS context until the caller changes the trust", async (t) => {
      const own = { ...trust, certificate: client.certificate, key: client.key };
      const network = new NodeTlsNetwork(own);
      const address = { host: "127.0.0.1", port: await closedPort() };
      const contexts = countTlsContexts(t);
      for (let attempt = 0; attempt < 3; attempt++)
        await assert.rejects(network.connect(address), { code: "ECONNREFUSED" });
      assert.equal(contexts(), 1);
      own.key = server.key;
      await assert.rejects(network.connect(address), /key values mismatch/);
    });

    test("rejects a server certificate that is untrusted or issued for another host", async () => {
      const listening = new EncryptedNetwork({ server, trust });
      const listener = await listening.listen({ host: "127.0.0.1", port: 0 }, record);
      const nobody = new NodeTlsNetwork({ authorities: stranger.certificate });
      await assert.rejects(nobody.connect(listener.address), {
        code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
      });
      const elsewhere = { host: "127.0.0.2", port: listener.address.port };
      const everywhere = await listening.listen(
        { host: "127.0.0.2", port: elsewhere.port },
        record,
      );
      await assert.rejects(new NodeTlsNetwork(trust).connect(elsewhere), {
        code: "ERR_TLS_CERT_ALTNAME_INVALID",
      });
      await listener.close();
      await everywhere.close();
    });
  });
});

/** Relays traffic in both directions, and one byte at a time towards the server. */
async function slowRelay(port: number): Promise<{ port: number; close(): Promise<void> }> {
  const sockets: Socket[] = [];
  const relay = createServer((inward) => {
    const outward = connectSocket({ host: "127.0.0.1", port, noDelay: true });
    sockets.push(inward, outward);
    for (const socket of [inward, outward]) socket.on("error", () => {});
    outward.pipe(inward);
    let sending = Promise.resolve();
    inward.on("data", (chunk: Buffer) => {
      sending = sending.then(async () => {
        for (const byte of chunk) {
          outward.write(Buffer.of(byte));
          await new Promise((resolve) => setImmediate(resolve));
        }
      });
    });
  });
  return {
    port: await listenLocally(relay),
    close: () => {
      for (const socket of sockets) socket.destroy();
      return new Promise((resolve) => relay.close(() => resolve()));
    },
  };
}
