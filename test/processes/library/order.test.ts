/** Runs the saga in examples/order.ts as its first line instructs. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { suite, test } from "node:test";
import { promisify } from "node:util";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs examples/order.ts

const example = join(repository, "examples/order.ts");
const command = [example];

async function printed(cwd: string, ...words: string[]): Promise<string[]> {
  const options = { cwd, timeout: 300_000 };
  const { stdout } = await promisify(execFile)(process.execPath, [...command, ...words], options);
  return stdout.trimEnd().split("\n");
}

suite("examples/order.ts", () => {
  test("the order example ships an approved order", async () => {
    using folder = new TemporaryDirectory();
    assert.deepEqual(await printed(folder.path, "order-1", "ann"), [
      "charged 120 cents",
      "reserved a pear",
      "shipped a pear",
      "order-1 completed",
    ]);
  });

  test("the order example resumes after kill -9, charges once and undoes an unapproved order", async () => {
    using folder = new TemporaryDirectory();
    const child = spawn(process.execPath, command, { cwd: folder.path, timeout: 300_000 });
    const ended = once(child, "exit");
    for await (const line of createInterface(child.stdout))
      if (line === "reserved a pear") child.kill("SIGKILL");
    await ended;
    // The kill may come before the reservation is recorded. In that case the step runs again.
    assert.deepEqual(
      (await printed(folder.path)).filter((line) => line !== "reserved a pear"),
      ["released a pear", "refunded 120 cents", "order-7 rolled back (Error: nobody approved it)"],
    );
  });
});
