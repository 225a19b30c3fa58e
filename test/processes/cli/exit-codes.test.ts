/** The exit codes of every command that connects to a node (docs/reference/shell.md). */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { closedPort, TemporaryDirectory } from "../../support/resources.ts";
import { notBuilt, run, ServerProcess } from "../../support/processes/program.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";

const adminCommands = ["set replication-factor 1", "reload", "upgrade finish", "backup -"];
const commands = [
  ...adminCommands,
  "status",
  "where key",
  "member list",
  "member remove other",
  "bench -c 1",
  "doc get notes",
  "queue list",
  "repl -c PING",
];

async function assertExit(line: string, expected: number, message: RegExp): Promise<void> {
  const { code, stdout, stderr } = await run(line.split(" "));
  assert.deepEqual({ line, code, stdout }, { line, code: expected, stdout: "" });
  assert.match(stderr, message);
}

suite("the exit codes of commands that connect to a node", { skip: notBuilt }, () => {
  test("every command exits with 3 if no node responds", async () => {
    const address = `127.0.0.1:${await closedPort()}`;
    for (const command of commands)
      await assertExit(`${command} -a ${address}`, 3, /^truba: cannot reach a node at /);
  });

  test("a refused connection exits with 3, and a rejected request with 1", async () => {
    using directory = new TemporaryDirectory();
    const config = join(directory.path, "truba.yaml");
    writeFileSync(config, tokensYaml(tokenOf("read", "reader")));
    await using server = await ServerProcess.start({ flags: ["--config", config] });
    for (const command of commands)
      await assertExit(`${command} -a ${server.address}`, 3, /refused the connection: auth/);
    for (const command of adminCommands)
      await assertExit(`${command} -a ${server.address} --token reader`, 1, /required role/);
  });
});
