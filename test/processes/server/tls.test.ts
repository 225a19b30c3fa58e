/** TLS with real programs: both ports, client certificates and invalid files. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { connect as connectTls } from "node:tls";
import type { ConnectionOptions } from "node:tls";
import { Redis as Redis6 } from "ioredis6";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { eventually } from "../../support/checks.ts";
import { keyOf } from "../../support/numbered.ts";
import {
  noNamespaces,
  onWildcard,
  outerAddress,
  pingInside,
} from "../../support/processes/namespaces.ts";
import {
  notBuilt,
  run,
  anyPort,
  missing,
  runServe,
  runTool,
  ServerProcess,
} from "../../support/processes/program.ts";
import { makeToken, tokensYaml } from "../../support/processes/tokens.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** Returns the reply to a PING, or the error code. */
async function ping(port: number, options: ConnectionOptions): Promise<string> {
  const socket = connectTls({ host: "127.0.0.1", port, servername: "localhost", ...options });
  socket.write("*1\r\n$4\r\nPING\r\n");
  return new Promise((resolve) => {
    socket.once("data", (bytes: Buffer) => {
      resolve(bytes.toString("latin1"));
      socket.destroy();
    });
    socket.once("error", (error: Error & { code?: string }) =>
      resolve(error.code ?? error.message),
    );
    socket.once("close", () => resolve("closed"));
  });
}

suite("TLS", { skip: notBuilt === false ? noOpenssl : notBuilt }, () => {
  let certificates: Certificates;
  before(() => {
    if (noOpenssl === false) certificates = new Certificates();
  });
  after(() => certificates?.[Symbol.dispose]());

  const tlsFlags = (): string[] => [
    "--tls-cert",
    certificates.server.certificateFile,
    "--tls-key",
    certificates.server.keyFile,
  ];
  const cli = (port: number, ...args: readonly string[]) =>
    runTool("redis-cli", [
      "-p",
      String(port),
      "--tls",
      "--cacert",
      certificates.authority.certificateFile,
      ...args,
    ]);

  test("the client port accepts TLS and local plain text, and the HTTP port serves HTTPS", async () => {
    await using server = await ServerProcess.start({ flags: tlsFlags(), http: anyPort });
    const { authority, stranger } = certificates;
    if (missing("redis-cli") === false) {
      const key = keyOf(1);
      assert.equal((await cli(server.port, "SET", key, "x")).stdout, "OK\n");
      assert.equal(
        (await runTool("redis-cli", ["-p", String(server.port), "GET", key])).stdout,
        "x\n",
      );
    }
    assert.equal(await ping(server.port, { ca: authority.certificate }), "+PONG\r\n");
    assert.equal(
      await ping(server.port, { ca: stranger.certificate }),
      "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
    );
    const client = new Redis6({ port: server.port, tls: { ca: authority.certificate } });
    assert.equal(await client.set(keyOf(2), "x".repeat(1_000_000)), "OK");
    assert.equal((await client.get(keyOf(2)))?.length, 1_000_000);
    client.disconnect();
    assert.match(server.url, /^https:/);
    const status = ["status", "--address", `localhost:${server.port}`];
    assert.equal((await run([...status, "--ca", authority.certificateFile])).code, 0);
    assert.equal((await run([...status, "--ca", stranger.certificateFile])).code, 3);
    const curl = ["-sS", "--cacert", authority.certificateFile, `${server.url}/health/live`];
    if (missing("curl") === false) assert.equal((await runTool("curl", curl)).code, 0);
    const ended = await server.end("SIGTERM");
    assert.equal(ended.code, 0, ended.stderr);
  });

  test("--tls-client-ca admits only clients with a certificate from that CA", async () => {
    const { authority, client, strangeClient } = certificates;
    const flags = [...tlsFlags(), "--tls-client-ca", authority.certificateFile];
    await using server = await ServerProcess.start({ flags });
    const ca = authority.certificate;
    assert.equal(
      await ping(server.port, { ca, cert: client.certificate, key: client.key }),
      "+PONG\r\n",
    );
    for (const own of [{}, { cert: strangeClient.certificate, key: strangeClient.key }]) {
      assert.notEqual(await ping(server.port, { ca, ...own }), "+PONG\r\n");
    }
    if (missing("redis-cli") !== false) return;
    const shown = ["--cert", client.certificateFile, "--key", client.keyFile];
    assert.equal((await cli(server.port, ...shown, "PING")).stdout, "PONG\n");
    assert.notEqual((await cli(server.port, "PING")).code, 0);
  });

  test("both nodes name the cause if one refuses the other's certificate", async () => {
    const { authority, strangeClient } = certificates;
    const trust = ["--tls-client-ca", authority.certificateFile];
    await using server = await ServerProcess.start({
      flags: [...tlsFlags(), ...trust],
      http: anyPort,
    });
    const own = ["--tls-cert", strangeClient.certificateFile, "--tls-key", strangeClient.keyFile];
    const flags = [...own, ...trust, "--join", server.address];
    await using joiner = new ServerProcess({ flags, systemPorts: true });
    joiner.start().catch(() => {});
    const refusals = () => server.stderr.match(/"reason":"\w+".*refused a TLS connection/g) ?? [];
    await eventually(() => /valid for clients.*that node's tls-client-ca/.test(joiner.stderr));
    await ping(server.port, {
      ca: authority.certificate,
      cert: strangeClient.certificate,
      key: strangeClient.key,
    });
    await ping(Number(new URL(server.url).port), { ca: authority.certificate });
    await eventually(() => refusals().length >= 2);
    assert.deepEqual(
      refusals().map((line) => line.split('"')[3]),
      ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE"],
    );
  });

  test("remote clients must use TLS, and plain text gets a clear error", async (t) => {
    if (noNamespaces !== false) return t.skip(noNamespaces);
    const settings = tokensYaml(await makeToken("app", "write"));
    await using server = await ServerProcess.start({ flags: tlsFlags(), settings, ...onWildcard });
    const ca = certificates.authority.certificate;
    assert.match(await pingInside(server, outerAddress, ca), /^-NOAUTH/);
    const plain = await pingInside(server, outerAddress);
    assert.equal(plain, "-NOTSUPPORTED this node requires TLS for remote connections\r\n");
    assert.match(await pingInside(server), /^-NOAUTH/);
  });

  test("invalid TLS files are reported by name as configuration problems, with exit code 2", async () => {
    const { server, client } = certificates;
    using directory = new TemporaryDirectory();
    const junk = certificates.file("junk.pem", "no certificate");
    const half = certificates.file(
      "half.pem",
      readFileSync(server.certificateFile, "latin1").slice(0, 200),
    );
    const wrong: readonly (readonly [flags: readonly string[], said: RegExp])[] = [
      [
        ["--tls-cert", "/none.crt", "--tls-key", server.keyFile],
        /--tls-cert: \/none\.crt does not exist/,
      ],
      [["--tls-cert", junk, "--tls-key", server.keyFile], /junk\.pem contains no PEM data/],
      [["--tls-cert", half, "--tls-key", server.keyFile], /half\.pem is truncated/],
      [
        ["--tls-cert", server.certificateFile, "--tls-key", client.keyFile],
        /--tls-key: .*client\.key is not the private key for .*server\.crt/,
      ],
      [["--tls-cert", server.certificateFile], /--tls-cert: tls-cert requires tls-key/],
      [
        [...tlsFlags(), "--tls-client-ca", server.keyFile],
        /--tls-client-ca: .*server\.key contains no certificate/,
      ],
    ];
    for (const [flags, said] of wrong) {
      const data = join(directory.path, "data");
      const ended = await runServe({ data, flags });
      assert.equal(ended.code, 2, ended.stderr);
      assert.match(ended.stderr, said);
      assert.ok(!ended.stderr.includes("PRIVATE KEY"));
      assert.equal(existsSync(data), false);
    }
  });
});
