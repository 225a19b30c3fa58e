/**
 * `truba reload` with real nodes: certificates, tokens, handler secrets and the cluster's secret.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type IncomingHttpHeaders, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { suite, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { Webhook } from "standardwebhooks";
import { connect } from "../../../src/embedded/connect.ts";
import { Certificates, type Issued, noOpenssl } from "../../support/certificates.ts";
import { eventually } from "../../support/checks.ts";
import { textOf } from "../../support/processes/client.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";

const admin = tokenOf("admin", "admin-secret");
const environment = { TRUBA_TOKEN: admin.secret };
const tlsYaml = "tls-cert: node.crt\ntls-key: node.key\ntls-client-ca: node.ca\n";

const whsec = (letter: string): string => `whsec_${letter.repeat(44)}`;

function install(certificates: Certificates, own: Issued, ...authorities: Issued[]): void {
  certificates.file("node.crt", own.certificate);
  certificates.file("node.key", own.key);
  certificates.file("node.ca", authorities.map(({ certificate }) => certificate).join(""));
}

/** Sends a command as the admin over a plain loopback connection. */
async function call(node: ServerProcess, ...words: string[]) {
  using client = await node.connect();
  await client.call("AUTH", admin.secret);
  return await client.call(...words);
}

suite("truba reload", { skip: notBuilt || noOpenssl }, () => {
  test("reload renews an expired certificate and a handler's secrets, and revokes a token", async () => {
    using certificates = new Certificates();
    const { authority, server, client, directory } = certificates;
    const posts: { headers: IncomingHttpHeaders; body: string }[] = [];
    const handler = createServer((request, response) => {
      void request.toArray().then((chunks) => {
        posts.push({ headers: request.headers, body: chunks.join("") });
        response.writeHead(204, { connection: "close" }).end();
      });
    }).unref();
    await once(handler.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(handler.address() as AddressInfo).port}`;
    const queues = `queues:\n  mails: { handler: "${url}", secret-file: whsec, headers-file: headers }\n`;
    const writeSecrets = (letter: string): void => {
      certificates.file("whsec", whsec(letter));
      certificates.file("headers", `X-Key: key-${letter}`);
    };
    install(certificates, certificates.expired(), authority);
    writeSecrets("a");
    const settings = tlsYaml + queues + tokensYaml(admin, tokenOf("write", "app-secret"));
    await using node = await ServerProcess.start({ directory, settings, http: anyPort });
    using app = await node.connect();
    await app.call("AUTH", "app-secret");
    const reload = (...flags: string[]) =>
      run(["reload", "-a", node.address, ...flags], { environment });
    const tls = [
      "--ca",
      authority.certificateFile,
      "--cert",
      client.certificateFile,
      "--key",
      client.keyFile,
    ];
    assert.match((await reload(...tls)).stderr, /has expired.*without TLS flags: truba reload/);

    certificates.file("truba.yaml", `${tlsYaml}${queues}log-level: warn\n${tokensYaml(admin)}`);
    certificates.file("node.crt", server.certificate);
    writeSecrets("b");
    const refused = await reload();
    assert.match(
      refused.stderr,
      /old settings remain in effect: truba\.yaml:2: node\.key is not the private key for node\.crt/,
    );
    assert.deepEqual([refused.code, await app.call("PING")], [1, "PONG"]);

    install(certificates, server, authority);
    const { stdout } = await reload();
    assert.match(
      stdout,
      /token write: removed\n.*tls-cert: new.*secret-file.*restart:\n {2}log-level\n$/s,
    );
    await eventually(() => app.closed);
    for (const port of [node.port, Number(new URL(node.url).port)]) {
      const own = { cert: client.certificate, key: client.key, ca: authority.certificate };
      const socket = connectTls({ host: "127.0.0.1", port, ...own });
      await once(socket, "secureConnect");
      const { serialNumber } = socket.getPeerCertificate();
      socket.destroy();
      assert.equal(serialNumber, new X509Certificate(server.certificate).serialNumber);
    }
    await call(node, "QUEUE.CREATE", "mails");
    await call(node, "QUEUE.PUSH", "mails", "hello");
    await eventually(() => posts.length > 0);
    handler.close();
    for (const { headers, body } of posts) {
      assert.equal(headers["x-key"], "key-b");
      new Webhook(whsec("b")).verify(body, headers as Record<string, string>);
    }
    assert.doesNotMatch(stdout + node.stderr, /-secret\b|whsec_|key-[ab]|PRIVATE/);
  });

  test("reload rotates a cluster's secret and CA node by node while writes continue", async () => {
    using certificates = new Certificates();
    const {
      authority,
      server,
      stranger,
      strangeClient: successor,
      client,
      directory,
    } = certificates;
    install(certificates, server, authority);
    certificates.file("secret", "old");
    certificates.file("truba.yaml", `${tlsYaml}peer-token-file: secret\n${tokensYaml(admin)}`);
    await using cluster = new ProcessCluster();
    const first = await cluster.add({ directory });
    const second = await cluster.add({ directory });
    const trust = (own: Issued) => ({
      token: admin.secret,
      tls: {
        authorities: authority.certificate + stranger.certificate,
        certificate: own.certificate,
        key: own.key,
      },
    });
    await using db = await connect(second.address, trust(client));
    const steps = [
      ["old\nnew", server, authority, stranger],
      ["new\nold", successor, authority, stranger],
      ["new", successor, stranger],
    ] as const;
    for (const [secrets, own, ...authorities] of steps) {
      certificates.file("secret", secrets);
      install(certificates, own, ...authorities);
      for (const node of cluster.nodes) {
        assert.ok(Array.isArray(await call(node, "TRUBA.RELOAD")));
        await db.queue("default").push(secrets);
      }
    }
    // Only links made with the new secret and certificates can carry this change.
    await db.document("notes").put({ a: 1 }, { until: "final" });
    await assert.rejects(connect(first.address, { ...trust(client), timeout: 500 }));

    await second.kill();
    await second.start();
    assert.equal(await call(second, "SET", "step", "restarted"), "OK");
    assert.equal(textOf(await call(first, "GET", "step")), "restarted");
  });
});
