/** A node serves although its output goes to a full device, or a closed pipe or descriptor. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { main } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { Client, textOf } from "../../support/processes/client.ts";
import { notBuilt, runTool } from "../../support/processes/program.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

const skip = notBuilt === false && !existsSync("/dev/full") ? "there is no /dev/full" : notBuilt;

function shell(command: string) {
  return spawn("sh", ["-c", command], { stdio: "ignore", detached: true });
}

suite("unwritable output", { skip }, () => {
  const places = ["2>/dev/full", ">/dev/full 2>&1", ">&- 2>&-", "| head -n 1", "2>&1 | true"];
  for (const where of places)
    test(`the node serves requests with its output redirected by ${where}`, async () => {
      using directory = new TemporaryDirectory();
      const port = await freePort();
      const serve = `${process.execPath} ${main} serve --log-level debug --http off`;
      const data = join(directory.path, "data");
      const child = shell(`${serve} --data ${data} --listen 127.0.0.1:${port} ${where}`);
      const ended = once(child, "exit");
      try {
        const answers = (): Promise<boolean> =>
          Client.connect(port).then(
            (client) => {
              client[Symbol.dispose]();
              return true;
            },
            () => false,
          );
        await eventually(answers, () => "the node does not listen");
        // By then the node has tried to print its greeting.
        await sleep(300);
        using client = await Client.connect(port);
        assert.equal(textOf(await client.call("PING")), "PONG");
      } finally {
        // Kill the shell and its children.
        if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
        await ended;
      }
    });

  test("a command that cannot write its output reports that in one line and exits with 1", async () => {
    const { code, stderr } = await runTool("sh", [
      "-c",
      `${process.execPath} ${main} token >/dev/full`,
    ]);
    assert.equal(code, 1);
    assert.match(stderr, /^truba: standard output: ENOSPC[^\n]*\n$/);
  });
});
