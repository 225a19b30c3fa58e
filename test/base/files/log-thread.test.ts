/** The thread that writes the log, on real files. Two devices of Linux make its calls fail. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { constants, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, suite, test } from "node:test";
import { buildSync } from "esbuild";
import { logWriteMaxBytes } from "../../../src/base/files/log-file.ts";
import { LogThread } from "../../../src/base/files/log-thread.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs src/base/

const skip = process.platform !== "linux" && "needs the devices of Linux";

const isRejected = (call: Promise<unknown>) => assert.rejects(call, /thread was stopped/);

async function threadWith(t: TestContext, path: string) {
  const thread = await LogThread.start();
  t.after(() => thread.stop());
  const descriptor = Number(await thread.call("open", path, constants.O_RDWR | constants.O_CREAT));
  const write = (position: number, texts: string[], syncs = false) =>
    thread.write(descriptor, { parts: texts.map((text) => Buffer.from(text)), position, syncs });
  return { thread, descriptor, write };
}

suite("the log's thread", () => {
  test("writes the parts as one range, up to the longest write", async (t) => {
    using folder = new TemporaryDirectory();
    const path = join(folder.path, "log");
    const { write } = await threadWith(t, path);
    const long = "x".repeat(logWriteMaxBytes - 1);
    await write(0, [long, "y"]);
    await write(2, ["ab", "", "c"], true);
    assert.ok(readFileSync(path, "latin1") === `xxabc${long.slice(5)}y`);
  });

  test("performs overlapping calls in order, each with its own bytes", async (t) => {
    using folder = new TemporaryDirectory();
    const [path, renamed] = [join(folder.path, "spare"), join(folder.path, "segment")];
    const { thread, descriptor, write } = await threadWith(t, path);
    const letters = "abcdefghijklmnopqrstuvwxyz";
    await Promise.all([
      // Each write replaces the second byte of the one before it.
      ...letters.split("").map((letter, at) => write(at, [letter, "."])),
      thread.call("close", descriptor),
      thread.call("rename", path, renamed),
    ]);
    assert.equal(readFileSync(renamed, "utf8"), `${letters}.`);
    await thread.call("unlink", renamed);
    assert.equal(existsSync(renamed), false);
  });

  test(
    "syncs a write only if asked, and reports a failed sync as fdatasync",
    { skip },
    async (t) => {
      // This device accepts writes, but no sync.
      const { write } = await threadWith(t, "/dev/null");
      await write(0, ["a"]);
      await assert.rejects(write(0, ["a"], true), { code: "EINVAL", syscall: "fdatasync" });
    },
  );

  test("reports a failed write as a write, also if a sync was to follow", { skip }, async (t) => {
    const { write } = await threadWith(t, "/dev/full");
    await assert.rejects(write(0, ["a"], true), { code: "ENOSPC", syscall: "write" });
  });

  test("rejects only the call that has failed, and names its path", async (t) => {
    using folder = new TemporaryDirectory();
    const [path, missing] = [join(folder.path, "log"), join(folder.path, "missing")];
    const { thread, write } = await threadWith(t, path);
    const failure = { code: "ENOENT", syscall: "unlink", path: missing, message: /ENOENT/ };
    await Promise.all([assert.rejects(thread.call("unlink", missing), failure), write(0, ["a"])]);
    assert.equal(readFileSync(path, "utf8"), "a");
  });

  test("rejects pending and later calls at a stop, and starts none of them", async (t) => {
    using folder = new TemporaryDirectory();
    const path = join(folder.path, "log");
    const { thread, write } = await threadWith(t, path);
    const pending = [write(0, ["a"]), write(1, ["b"])].map(isRejected);
    await Promise.all([thread.stop(), ...pending]);
    await isRejected(write(2, ["c"]));
    // The thread had the first write already.
    assert.match(readFileSync(path, "utf8"), /^a?$/);
  });

  test("keeps its process alive only while a call is pending, and loads none of its preloads", () => {
    using folder = new TemporaryDirectory();
    const [program, preload] = [join(folder.path, "main.mjs"), join(folder.path, "preload.cjs")];
    const contents = `import { LogThread } from "./src/base/files/log-thread.ts";
      const thread = await LogThread.start();
      await thread.call("rename", "loads", "renamed");`;
    const stdin = { contents, resolveDir: repository };
    buildSync({ stdin, outfile: program, bundle: true, format: "esm", platform: "node" });
    writeFileSync(preload, `require("node:fs").appendFileSync("loads", "once");`);
    const options = { cwd: folder.path, timeout: 60_000, encoding: "utf8" } as const;
    const { status, stderr } = spawnSync(process.execPath, ["-r", preload, program], options);
    assert.equal(status, 0, stderr);
    assert.equal(readFileSync(join(folder.path, "renamed"), "utf8"), "once");
  });
});
