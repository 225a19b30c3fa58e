/** Document exchange between nodes that require tokens and TLS (docs/operations/security.md). */
import assert from "node:assert/strict";
import { request } from "node:https";
import { basename } from "node:path";
import { suite, test } from "node:test";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { eventually } from "../../support/checks.ts";
import { notBuilt, anyPort, ServerProcess } from "../../support/processes/program.ts";
import { type Token, makeToken, tokensYaml } from "../../support/processes/tokens.ts";

interface Asked {
  readonly port: number;
  readonly path: string;
  readonly secret: string;
  readonly body?: object;
}

const portOf = ({ url }: ServerProcess): number => Number(new URL(url).port);

function ask(
  { port, path, secret, body }: Asked,
  ca: string,
): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? "GET" : "POST";
    const headers = { authorization: `Bearer ${secret}` };
    const asking = request({ host: "localhost", port, path, method, headers, ca }, (answer) => {
      let text = "";
      answer.setEncoding("utf8");
      answer.on("data", (piece: string) => (text += piece));
      answer.on("end", () => resolve({ status: answer.statusCode ?? 0, text }));
    });
    asking.on("error", reject);
    asking.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

suite("documents between secured nodes", { skip: notBuilt || noOpenssl }, () => {
  test("nodes link over wss with a peer token, and report the rejection of another role", async () => {
    using certificates = new Certificates();
    const [app, node] = [await makeToken("app", "write"), await makeToken("node", "peer")];
    const start = (name: string, { secret }: Token, peer?: ServerProcess) => {
      const file = certificates.file(name, `${secret}\n`);
      const peers = peer === undefined ? "" : `  peers:\n    - wss://localhost:${portOf(peer)}\n`;
      const { certificateFile, keyFile } = certificates.server;
      return ServerProcess.start({
        directory: certificates.directory,
        data: `data-${name}`,
        settings: `${tokensYaml(app, node)}documents:\n  peer-token-file: ${basename(file)}\n${peers}`,
        http: anyPort,
        environment: { NODE_EXTRA_CA_CERTS: certificates.authority.certificateFile },
        flags: ["--name", name, "--tls-cert", certificateFile, "--tls-key", keyFile],
      });
    };
    const ca = certificates.authority.certificate;
    await using a = await start("a", node);
    await using b = await start("b", node, a);
    await using c = await start("c", app, a);
    const { secret } = app;
    const body = [{ op: "add", path: "/x", value: 1 }];
    const made = await ask({ port: portOf(a), path: "/replace", secret, body }, ca);
    assert.equal(made.status, 200, made.text);
    await eventually(
      async () => (await ask({ port: portOf(b), path: "/get", secret }, ca)).text === '{"x":1}',
      () => `the change did not arrive: ${b.stderr}`,
    );
    await eventually(
      async () => {
        const { text } = await ask({ port: portOf(c), path: "/v1/document-links", secret }, ca);
        return /403 NOPERM: .*links between nodes require peer/.test(text);
      },
      () => "the rejection is not reported",
    );
    const nothing = await ask({ port: portOf(c), path: "/get", secret }, ca);
    assert.equal(nothing.text, "{}");
    for (const server of [a, b, c])
      assert.ok(!server.stderr.includes(node.secret), "the secret is in the log");
  });
});
