/** Runs test files one after the other in this process, and marks where each of them ends. */
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * After the tests of each file comes the test `end of test/FILE`. It fails if the file did not
 * load, and reports the file's CPU time. scripts/checks/reporter.mjs relies on both.
 */
export function runInSequence(files: readonly string[], load: (file: string) => unknown): void {
  let usedMs = 0;
  let running: string | undefined;
  // `node:test` would wait for ever. The runner starts the later files again.
  process.prependListener("beforeExit", () => {
    if (running === undefined) return;
    console.error(`A test of test/${running} waits, but nothing keeps the process alive.`);
    process.exit(1);
  });
  const loading = loadAll();
  // Loading a file blocks the event loop, and would disturb tests that run in real time. This test
  // comes first, and so holds the others back.
  test("the test files load", async () => {
    await loading;
    usedMs = cpuMs();
  });

  async function loadAll(): Promise<void> {
    await nextTurn();
    for (const file of files) {
      // Lets the report of the previous file out, so that a crash is not blamed on that file.
      test(`start of test/${file}`, () => {
        running = file;
        return nextTurn();
      });
      let failure: unknown;
      try {
        await load(file);
      } catch (error) {
        failure = error;
        console.error(`test/${file} does not load: ${String(error)}`);
        // A name pattern may skip the test below.
        process.exitCode = 1;
      }
      test(`end of test/${file}`, (t) => {
        running = undefined;
        const beforeMs = usedMs;
        usedMs = cpuMs();
        t.diagnostic(`${Math.round(usedMs - beforeMs)} ms of CPU`);
        if (failure !== undefined) throw failure;
      });
    }
  }
}

/** The CPU time of this process and, on Linux, of its children that have exited. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  const ownMs = (user + system) / 1_000;
  if (!existsSync("/proc/self/stat")) return ownMs;
  const stat = readFileSync("/proc/self/stat", "latin1");
  const [childUser, childSystem] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(14);
  // Linux counts in hundredths of a second.
  return ownMs + 10 * (Number(childUser) + Number(childSystem));
}
