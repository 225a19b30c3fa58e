/** The errors of `truba recover`, and repeating an interrupted run. */
import * as fs from "node:fs";
import { createConnection, createServer } from "node:net";
import { join } from "node:path";
import { suite, test } from "node:test";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { ends } from "../../support/processes/command-end.ts";
import { ServerProcess, notBuilt } from "../../support/processes/program.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";
import { freePort } from "../../support/resources.ts";

/**
 * A node accepts plain text from its own machine. This proxy on `port` requires TLS, as if the node
 * were remote.
 */
function asFromAfar(port: number, node: ServerProcess): Disposable {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (first: Buffer) => {
      const isTls = first[0] === 0x16;
      if (!isTls) {
        socket.end("-NOTSUPPORTED this node requires TLS\r\n");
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
  test("recover rejects unsuitable directories, and repeats an interrupted run", async () => {
    await using node = await ServerProcess.start();
    const to = `${node.data}-new`;
    const words = ["recover", "--data", node.data, "--to", to, "--accept-data-loss"];
    await ends(words, 1, /is in use by .*; stop that node first/);
    await node.kill();
    await ends([...words, "--to", join(node.data, "new")], 2, /must not be modified/);
    await ends([...words, "--with", node.data], 2, /is given twice/);
    await ends([...words, "--with", `${to}.backup`], 1, /^truba: ENOENT.*\.backup/);
    await ends(words, 0, /Recovered into/);
    await ends(words, 1, /is not empty/);
    // Recreate the state that a kill before the last step leaves.
    fs.renameSync(join(to, "node.json"), join(to, "node.json.restoring"));
    await ends(words, 0, /Recovered into/);
    await node.start({ data: to });
  });

  test(
    "recover does not assume that a member is dead when TLS or a token blocks the probe",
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
      await ends(words, 1, /may still be running at [^]*Add --tls/);
      await ends([...words, "--tls"], 1, /may still be running at [^]*Pass the --ca/);
      await ends(trust, 1, /may still be running at [^]*--cert and --key/);
      await ends(shown, 1, /may still be running at [^]*TRUBA_TOKEN/);
      await ends([...shown, "--token", "reader"], 1, /is ready/);
    },
  );
});
