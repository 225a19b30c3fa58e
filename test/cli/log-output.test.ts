/** Log lines that cannot be written are dropped without affecting the node (P7). */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { createLogger } from "../../src/cli/log.ts";
import { LogOutput } from "../../src/cli/log-output.ts";

const skip = process.platform === "linux" ? false : "needs /dev/full and named pipes of Linux";

suite("log output", { skip }, () => {
  test("logging to a full device or a closed descriptor does not throw", () => {
    const full = openSync("/dev/full", "w");
    const logger = createLogger("info", new LogOutput(full));
    for (let i = 0; i < 3; i++) logger.error({ i }, "nowhere to go");
    closeSync(full);
    logger.error({}, "nowhere at all");
  });

  test("logging to a full or closed pipe never blocks, and dropped lines are reported later", () => {
    const directory = mkdtempSync(join(tmpdir(), "truba-log-"));
    const path = join(directory, "pipe");
    execFileSync("mkfifo", [path]);
    const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const writer = openSync(path, "w");
    try {
      const output = new LogOutput(writer);
      const line = `${"x".repeat(9_999)}\n`;
      for (let i = 0; i < 20; i++) output.write(line);
      const read = Buffer.alloc(1_000_000);
      const first = readSync(reader, read);
      output.write("again\n");
      const text = read.toString("latin1", 0, first + readSync(reader, read, first, 65_536, null));
      const lines = text.trimEnd().split("\n");
      const whole = lines.filter((each) => each.length === 9_999).length;
      assert.equal(lines.at(-1), "again");
      assert.equal(JSON.parse(lines.at(-2) ?? "").lost, 20 - whole);
      closeSync(reader);
      output.write("nobody\n");
    } finally {
      closeSync(writer);
      rmSync(directory, { recursive: true });
    }
  });

  test("logging fields that cannot be serialized does not throw", () => {
    const lines: string[] = [];
    const logger = createLogger("info", { write: (line) => void lines.push(line) });
    const bad = {
      get error(): Error {
        throw new Error("bad getter");
      },
    };
    logger.error(bad, "lost");
    logger.error({ bytes: 5n }, "written");
    assert.match(lines.join(""), /written/);
  });
});
