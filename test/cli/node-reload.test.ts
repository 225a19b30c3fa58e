/** Reloading the files: which changes apply, which need a restart, and which are rejected. */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { after, suite, test } from "node:test";
import { type TLSSocket, createServer } from "node:tls";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { clusterOptions } from "../../src/cli/config/cluster-options.ts";
import { type LoadedConfiguration, loadConfiguration } from "../../src/cli/config/configuration.ts";
import { NodeCredentials } from "../../src/cli/node-credentials.ts";
import { reloadNode } from "../../src/cli/node-reload.ts";
import { Certificates, countTlsContexts, noOpenssl } from "../support/certificates.ts";
import { closedPort, listenLocally } from "../support/resources.ts";
import { tokenOf } from "../server/ports.ts";
import { load } from "./config/configuration-fixture.ts";

// @inputs none

type Settings = Readonly<Record<string, unknown>>;
type Files = Readonly<Record<string, string>>;

/** Every secret in these tests contains this word. */
const word = "SECRET";
const whsec = (letter: string): string => `whsec_${word}${letter.repeat(38)}`;
const boss = tokenOf("boss", "admin");

function nodeWith(settings: Settings, files: Files = {}, membersCount = 1) {
  const loadWith = (changes: Settings, others: Files) =>
    load({ file: JSON.stringify({ ...settings, ...changes }), others: { ...files, ...others } });
  const first = loadWith({}, {});
  assert.deepEqual(first.problems, []);
  const credentials = new NodeCredentials(first);
  const applied: LoadedConfiguration[] = [];
  const logged: object[] = [];
  const note = (fields: object): void => void logged.push(fields);
  const parts = {
    node: { name: "n1", membersCount },
    environment: { clock: new SystemClock(), logger: { ...silentLogger, info: note, warn: note } },
    credentials,
    apply: (next: LoadedConfiguration) => void applied.push(next),
  };
  const reload = (changes: Settings = {}, others: Files = {}) => {
    try {
      return reloadNode({ ...parts, load: () => loadWith(changes, others) });
    } finally {
      assert.doesNotMatch(JSON.stringify(logged), new RegExp(word));
    }
  };
  const refuses = (changes: Settings, others: Files, message: RegExp): void => {
    const { loaded } = credentials;
    const count = applied.length;
    assert.throws(() => reload(changes, others), { code: "BADCONFIG", message });
    assert.deepEqual([credentials.loaded === loaded, applied.length], [true, count]);
  };
  return { parts, credentials, applied, reload, refuses };
}

suite("reloading tokens and secrets", () => {
  const tokens = [boss, tokenOf("a", "write"), tokenOf("b", "write"), tokenOf("c", "read")];

  test("a reload reports a changed token once, and other changed settings until the restart", () => {
    const { reload, credentials } = nodeWith({ tokens });
    const changes = {
      tokens: [boss, tokenOf("b", "read"), tokenOf("c", "read", "new"), tokenOf("d", "peer")],
      "log-level": "warn",
      sessions: { job: { number: 1 } },
    };
    const needsRestart = ["log-level", "sessions"];
    const changed = [
      "token a: removed",
      "token b: role read instead of write",
      "token c: new secret",
      "token d: added with the role peer",
    ];
    assert.deepEqual(reload(changes), { node: "n1", changed, needsRestart });
    assert.deepEqual(reload(changes), { node: "n1", changed: [], needsRestart });
    assert.equal(credentials.access.grantOf(Buffer.from("a")), undefined);
    assert.equal(credentials.admitsPeer("d"), true);
  });

  test("a reload applies no token if any file is invalid, and names that file", () => {
    const { refuses, credentials } = nodeWith({ tokens, "peer-token-file": "p" }, { p: word });
    const fewer = { tokens: [boss] };
    refuses(fewer, { p: "" }, /truba\.yaml:1: p must contain only the token's secret/);
    refuses(fewer, { p: `${word} 1` }, /p must contain only the token's secret/);
    refuses(fewer, { p: `${word}1\n${word}2\n${word}3` }, /p has 3 lines/);
    refuses({ ...fewer, "peer-token-file": "q" }, {}, /q does not exist/);
    refuses({ "peer-token-file": `truba_${word.padEnd(43, "x")}` }, {}, /token instead of a path/);
    refuses({ tokens: [{ ...boss, sha256: word }] }, {}, /sha256 of the token is invalid/);
    refuses(fewer, { "truba.yaml": "tokens: [" }, /truba\.yaml:1: is not valid YAML/);
    assert.equal(credentials.access.grantOf(Buffer.from("a"))?.role, "write");
  });

  test("a reload refuses to turn authentication off or to lock out operators or members", () => {
    const { refuses } = nodeWith({ tokens, "peer-token-file": "p" }, { p: word });
    refuses({ tokens: [] }, {}, /has no tokens, and only a restart/);
    refuses({ "peer-token-file": undefined }, {}, /peer-token-file was removed/);
    refuses({ tokens: tokens.slice(1) }, {}, /no token has the admin role/);
    nodeWith({}, {}, 3).refuses({ tokens }, {}, /in a cluster requires peer-token-file/);
    assert.equal(nodeWith({}).reload({ tokens }).changed[0], "tokens are now required");
  });

  test("a reload rotates the cluster secret without requiring tokens from clients", () => {
    const [old, fresh] = [`${word}-old`, `${word}-new`];
    const { reload, credentials } = nodeWith({ "peer-token-file": "p" }, { p: old });
    const peers = clusterOptions(must(credentials.loaded.values), credentials, { version: "" });
    const step = (p: string) => {
      reload({}, { p });
      assert.equal(credentials.access.required, false);
      return [peers.secret, peers.admits(old), peers.admits(fresh)];
    };
    assert.deepEqual(step(old), [old, true, false]);
    assert.deepEqual(step(`${old}\r\n${fresh}\r\n`), [old, true, true]);
    assert.deepEqual(step(`${fresh}\n${old}\n`), [fresh, true, true]);
    assert.deepEqual(step(fresh), [fresh, false, true]);
  });

  test("a reload rejects a configuration path that is not a regular file", () => {
    const flags = { config: import.meta.dirname };
    const { parts } = nodeWith({});
    assert.throws(
      () =>
        reloadNode({
          ...parts,
          load: (files) => loadConfiguration({ flags, environment: {}, files }),
        }),
      /cannot be read: it is not a regular file/,
    );
  });
});

suite("reloading handlers", () => {
  const mails = { handler: "http://a/mail", "secret-file": "s", "headers-file": "h" };
  const files = { s: whsec("a"), h: `Authorization: ${word}1` };
  const others = { s: whsec("b"), h: `Authorization: ${word}2` };
  const title = 'handler of queue "mails"';

  test("a reload replaces handler secrets; other handler settings need a restart", () => {
    const { reload, applied } = nodeWith({ queues: { mails } }, files);
    const queues = { mails: { ...mails, concurrency: 1 }, more: mails };
    const { changed, needsRestart } = reload({ queues }, others);
    assert.deepEqual(changed, [`${title}: secret-file`, `${title}: headers-file`]);
    assert.deepEqual(needsRestart, ['handler of queue "more"', title]);
    const handlers = applied[0]?.sections.handlers.map((it) => [it.headers, it.concurrency]);
    assert.deepEqual(handlers, [[{ authorization: `${word}2` }, 16]]);
  });

  test("a reload never sends the secrets for a new handler URL to the old URL", () => {
    const { reload, applied } = nodeWith({ queues: { mails } }, files);
    const report = reload({ queues: { mails: { ...mails, handler: "http://b/mail" } } }, others);
    assert.deepEqual([report.changed, report.needsRestart], [[], [title]]);
    assert.deepEqual(applied[0]?.sections.handlers[0]?.headers, { authorization: `${word}1` });
  });

  test("a reload rejects an invalid signing secret, or its removal", () => {
    const { refuses } = nodeWith({ queues: { mails } }, files);
    refuses({}, { s: `whsec_${word}` }, /s line 1 must be whsec_/);
    const unsigned = { mails: { ...mails, "secret-file": undefined } };
    refuses({ queues: unsigned }, {}, /secret-file was removed/);
  });
});

suite("reloading certificates", { skip: noOpenssl }, () => {
  const certificates = new Certificates();
  after(() => certificates[Symbol.dispose]());
  const { server, client, authority, stranger } = certificates;
  const tls = { "tls-cert": "crt", "tls-key": "key" };
  const mutual = { ...tls, "tls-client-ca": "ca" };
  const files = { crt: server.certificate, key: server.key, ca: authority.certificate };

  test("a reload reports a new certificate and new authorities", () => {
    const others = { crt: client.certificate, key: client.key, ca: stranger.certificate };
    const { changed } = nodeWith(mutual, files).reload({}, others);
    assert.match(
      changed.join("; "),
      /^tls-cert: new .* until 20.*; tls-client-ca: new CA certificates$/,
    );
  });

  test("after a reload, peer connections use the new certificate and the new authority", async () => {
    const { strangeClient: successor } = certificates;
    const { reload, credentials } = nodeWith(mutual, files);
    const { network } = credentials;
    const { certificate: cert, key } = successor;
    const peer = createServer({ cert, key, ca: stranger.certificate, requestCert: true });
    await once(peer.listen(0, "127.0.0.1").unref(), "listening");
    const address = { host: "127.0.0.1", port: (peer.address() as AddressInfo).port };
    await assert.rejects(network.connect(address), /certificate/);
    reload({}, { crt: cert, key, ca: stranger.certificate });
    const [[socket], connection] = await Promise.all([
      once(peer, "secureConnection") as Promise<[TLSSocket]>,
      network.connect(address),
    ]);
    const { subject } = socket.getPeerCertificate();
    connection.destroy();
    socket.destroy();
    peer.close();
    assert.equal(subject.CN, "strange-client");
  });

  test("a dial to a member whose certificate is not trusted names the remedy", async () => {
    const { network } = nodeWith(tls, files).credentials;
    for (const { certificate: cert, key } of [stranger, server]) {
      const peer = createServer({ cert, key }).unref();
      const address = { host: "127.0.0.1", port: await listenLocally(peer) };
      const message = /certificate; add .* tls-client-ca or NODE_EXTRA_CA_CERTS$/;
      await assert.rejects(network.connect(address), { message });
      peer.close();
    }
  });

  test("all dials of a node share one TLS context, until a reload changes a file", async (t) => {
    const { reload, credentials } = nodeWith(mutual, files);
    const { network, dialers } = credentials;
    const peer = {
      host: "127.0.0.1",
      port: await closedPort(),
      tls: true,
      document: "a",
      text: "",
    };
    const contexts = countTlsContexts(t);
    const builtByDials = async (): Promise<number> => {
      const before = contexts();
      const refused = { code: "ECONNREFUSED" };
      await assert.rejects(network.connect(peer), refused);
      for (const dialer of [dialers.members, dialers.peers])
        await assert.rejects(dialer.dial(peer, new Map(), new AbortController().signal), refused);
      return contexts() - before;
    };
    assert.deepEqual([await builtByDials(), await builtByDials()], [1, 0]);
    reload({}, { ca: stranger.certificate });
    assert.deepEqual([await builtByDials(), await builtByDials()], [1, 0]);
  });

  test("a reload rejects a truncated file, a mismatched key, and turning TLS off", () => {
    const { refuses } = nodeWith(mutual, files);
    refuses({}, { crt: server.certificate.slice(0, 200) }, /crt is truncated/);
    refuses({}, { ca: files.ca + stranger.certificate.slice(0, 200) }, /ca is truncated/);
    refuses({}, { key: client.key }, /key is not the private key for crt/);
    refuses({ "tls-client-ca": undefined }, {}, /turn client certificate verification off/);
    refuses({}, { "truba.yaml": "" }, /turn TLS off/);
  });

  test("a reload rejects a new expired certificate but tolerates the one in use", () => {
    const { certificate: crt, key } = certificates.expired();
    nodeWith(tls, files).refuses(
      {},
      { crt, key },
      /tls-cert contains a certificate that expired at/,
    );
    assert.deepEqual(nodeWith(tls, { crt, key }).reload().changed, []);
  });

  test("turning on TLS or client certificates needs a restart", () => {
    const plain = nodeWith({}, files);
    assert.deepEqual(plain.reload(tls).needsRestart, ["tls-cert, to turn TLS on"]);
    assert.equal(plain.credentials.loaded.tls, undefined);
    const open = nodeWith(tls, files);
    assert.match(open.reload(mutual).needsRestart.join(), /^tls-client-ca/);
    assert.equal(open.credentials.loaded.tls?.clientAuthorities, undefined);
  });
});
