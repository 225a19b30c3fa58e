import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { suite, test } from "node:test";
import { descriptorsOf } from "./sampling.ts";
import { must } from "../../../src/base/assert.ts";
import { sortedFileName } from "../../../src/state/sorted-file-format.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const skip = !existsSync("/proc/self/fd") && "the soak needs Linux";

/** A shell with three standard streams and two checkpoint files. A line of input closes the files. */
async function merging() {
  const directory = new TemporaryDirectory();
  const opening = `exec 3>${sortedFileName(1)} 4>${sortedFileName(2)}`;
  const script = `${opening}; echo; read line; exec 3>&- 4>&-; read line`;
  const shell = spawn("sh", ["-c", script], { cwd: directory.path });
  await once(shell.stdout, "data");
  return {
    pid: must(shell.pid),
    endMerge: () => shell.stdin.write("\n"),
    async [Symbol.asyncDispose]() {
      shell.stdin.end();
      await once(shell, "close");
      directory[Symbol.dispose]();
    },
  };
}

suite("the soak's count of descriptors", { skip }, () => {
  test("the count includes checkpoint files that stay open, and waits for those of a merge", async () => {
    await using shell = await merging();
    const withFiles = await descriptorsOf(shell.pid, 50);
    const counting = descriptorsOf(shell.pid, 3_600_000);
    shell.endMerge();
    assert.equal(await counting, withFiles - 2);
  });
});
