/** What an embedded node prints without a logger. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SharedDirectory } from "../../src/base/ownership/shared-directory.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { defaultLogger } from "../../src/embedded/default-logger.ts";
import { SharedFolder } from "../../src/node/shared-folder.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { nodeStoppedText, routineWarnings } from "../../src/base/routine-warnings.ts";

// @inputs src/

function recorded(clock = new VirtualClock()) {
  const lines: object[] = [];
  const write = (fields: object, message: string): void => void lines.push({ ...fields, message });
  const logger = defaultLogger(clock, { ...silentLogger, info: write, warn: write, error: write });
  return { clock, lines, logger };
}

suite("the default logger", () => {
  test("limits the repeats of a message, and counts the omitted ones", async () => {
    const { clock, lines, logger } = recorded();
    for (let bytes = 0; bytes < 100; bytes++) logger.warn({}, `${bytes} bytes are free`);
    await clock.advance(limits.defaultLogPeriodMs);
    logger.warn({}, "7 bytes are free");
    assert.deepEqual(lines.slice(3), [{ message: "7 bytes are free", omittedLines: 97 }]);
  });

  test("prints an error after a flood of different warnings", () => {
    const { lines, logger } = recorded();
    for (let length = 1; length < 100; length++) logger.warn({}, "w".repeat(length));
    logger.error({}, "failed");
    assert.deepEqual(lines.slice(limits.defaultLogMessagesMaxCount), [{ message: "failed" }]);
  });

  test("omits the routine warnings, each of which the node can log", () => {
    const { lines, logger } = recorded();
    const source = readdirSync("src", { recursive: true, encoding: "utf8" })
      .filter((path) => /^(node|documents)\b.*\.ts$/.test(path))
      .map((path) => readFileSync(`src/${path}`, "utf8"))
      .join();
    for (const [name, text] of Object.entries(routineWarnings)) {
      assert.ok(source.includes(`routineWarnings.${name}`), text);
      logger.warn({}, text);
    }
    logger.warn({ error: nodeStoppedText }, "a checkpoint failed");
    logger.info({}, "recovered");
    assert.deepEqual(lines, []);
  });

  test("gets one warning for a long absence of the owner, and none for a slow takeover", async (t) => {
    const { lines, logger } = recorded();
    const clock = new SimulatedClock();
    const directory = new SharedDirectory("data");
    t.mock.method(directory, "maybeConnect", async () => undefined);
    const folder = new SharedFolder({ directory, clock, logger, own: undefined });
    const counts = [];
    for (let round = 0; round < 7; round++) {
      await assert.rejects(clock.drive(folder.connect()), { code: "NOCONNECTION" });
      counts.push(lines.length);
    }
    assert.deepEqual([counts[2], counts[6]], [0, 1]);
  });
});
