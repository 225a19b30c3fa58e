/** `truba recover` as an operator meets it. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { createConnection, createServer } from "node:net";
import { join } from "node:path";
import { suite, test } from "node:test";
import { connect } from "../../src/index.ts";
import { Certificates, noOpenssl } from "../certificates.ts";
import { ProcessCluster } from "./fixtures/cluster.ts";
import { fingerprint } from "./fixtures/log-damage.ts";
import { ServerProcess, freePort, notBuilt, run } from "./fixtures/program.ts";
import { tokenOf, tokensYaml } from "./fixtures/tokens.ts";

async function ends(words: readonly string[], exitCode: number, output: RegExp): Promise<void> {
  const { code, stdout, stderr } = await run(words);
  assert.match(stderr + stdout, output);
  assert.equal(code, exitCode, stderr);
}

/** A node takes plain text from its own machine. On `port` it seems to be on another one. */
function asFromAfar(port: number, node: ServerProcess): Disposable {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (first: Buffer) => {
      const isTls = first[0] === 0x16;
      if (!isTls) {
        socket.end("-NOTSUPPORTED this node takes TLS only\r\n");
        return;
      }
      const onward = createConnection(node.port, "127.0.0.1").on("error", () => socket.destroy());
      onward.write(first);
      socket.pipe(onward).pipe(socket);
    });
  }).listen(port, "127.0.0.1");
  return { [Symbol.dispose]: () => void server.close() };
}

suite("truba recover", { skip: notBuilt }, () => {
  test("makes a cluster of the survivors, which starts with the old --join list", async () => {
    await using old = await ProcessCluster.start();
    const [first, left, other] = [old.node(0), old.node(1), old.node(2)];
    const place = (name: string): string => join(old.directory.path, name);
    const words = ["recover", "--data", left.data, "--to", place("new")];
    await ends(words, 1, /is in use by .*; stop that node first/);
    await left.end("SIGTERM");
    {
      await using db = await connect(other.address);
      await db.records().set("order", "paid");
      await db.document("notes").patch([{ op: "add", path: "/a", value: 1 }]);
    }
    await ends([...words, "--accept-data-loss"], 1, /the member n[13] at \S+ is ready/);
    await Promise.all([first.kill(), other.kill()]);
    await ends(["backup", place("n3.backup"), "--data", other.data], 0, /backed up/);
    words.push("--with", place("n3.backup"));
    const before = fingerprint(left.data);
    await ends([...words, "--to", join(left.data, "new")], 2, /must not change/);
    await ends([...words, "--to", other.data], 1, /is not empty/);
    await ends(words, 0, /Z +\S+n3\.backup\n[^]*1 document\n[^]*dry run[^]*--accept-data-loss/);
    assert.equal(fs.existsSync(place("new")), false);

    await ends([...words, "--accept-data-loss"], 0, /Recovered into/);
    // What a kill before the last step leaves.
    fs.renameSync(place("new/node.json"), place("new/node.json.restoring"));
    await ends([...words, "--accept-data-loss"], 0, /Recovered into/);
    assert.equal(fingerprint(left.data), before);

    const shared = ["--join", old.nodes.map(({ address }) => address).join(",")];
    const start = (node: ServerProcess, name: string, data = name): Promise<void> =>
      node.start({ data: place(data), flags: [...shared, "--name", name] });
    await Promise.all([start(left, "n2", "new"), start(first, "n1"), start(other, "n3")]);
    await old.whole();
    await using db = await connect(first.address);
    assert.equal(Buffer.from((await db.records().get("order"))?.value ?? "").toString(), "paid");
    await using heir = await connect(left.address);
    assert.deepEqual((await heir.document("notes").get()).value, { a: 1 });
  });

  test(
    "does not take a member that it cannot ask for a dead one",
    { skip: noOpenssl },
    async () => {
      using certificates = new Certificates();
      const { authority, server, client } = certificates;
      const flags = [
        ["--config", certificates.file("truba.yaml", tokensYaml(tokenOf("read", "reader")))],
        ["--peer-token-file", certificates.file("peer-token", "secret-of-the-peers")],
        ["--tls-cert", server.certificateFile, "--tls-key", server.keyFile],
        ["--tls-client-ca", authority.certificateFile],
      ].flat();
      const port = await freePort();
      const advertised = ["--advertise", `127.0.0.1:${port}`];
      await using voter = await ServerProcess.start({ flags: [...flags, ...advertised] });
      using _ = asFromAfar(port, voter);
      await using left = await ServerProcess.start({ flags: [...flags, "--join", voter.address] });
      await left.end("SIGTERM");
      const words = ["recover", "--data", left.data, "--to", `${left.data}-new`];
      const trust = [...words, "--ca", authority.certificateFile];
      const shown = [...trust, "--cert", client.certificateFile, "--key", client.keyFile];
      await ends(words, 1, /may still serve at [^]*Add --tls/);
      await ends([...words, "--tls"], 1, /may still serve at [^]*Give the --ca/);
      await ends(trust, 1, /may still serve at [^]*--cert and --key/);
      await ends(shown, 1, /may still serve at [^]*TRUBA_TOKEN/);
      await ends([...shown, "--token", "reader"], 1, /is ready/);
    },
  );
});
