/**
 * Runs every test file below test/ in this one process, except those in test/processes/.
 *
 *   node --import tsx test/all.ts                            all
 *   node --import tsx test/all.ts --processes                those in test/processes/ instead
 *   node --import tsx test/all.ts wal cli/                   files whose path has one of the words
 *   node --import tsx --test-name-pattern=P7 test/all.ts     tests whose title matches
 *   TRUBA_TEST_PART=2/4 node --import tsx test/all.ts        every fourth file, from the second on
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { dirname, sep } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import fc from "fast-check";

// Properties are checked with the same values in each run.
fc.configureGlobal({ seed: 1 });

const folder = dirname(fileURLToPath(import.meta.url));
const withProcesses = process.argv.includes("--processes");
const words = process.argv.slice(2).filter((word) => word !== "--processes");
const [part = 1, parts = 1] = (process.env["TRUBA_TEST_PART"] ?? "1/1").split("/").map(Number);
// Child processes would reject it as an unknown option of Truba.
delete process.env["TRUBA_TEST_PART"];

const named = readdirSync(folder, { recursive: true, encoding: "utf8" })
  .map((file) => file.split(sep).join("/"))
  .filter((file) => file.endsWith(".test.ts") && !file.startsWith("processes/long/"))
  .filter((file) => file.startsWith("processes/") === withProcesses)
  .filter((file) => words.length === 0 || words.some((word) => file.includes(word)))
  .sort();
const files = named.filter((_, index) => index % parts === part - 1);

if (named.length === 0) {
  console.error(`No test file has ${words.join(" or ")} in its path.`);
  process.exitCode = 1;
}

// Loading a file blocks the event loop, at times for seconds, and would break tests in real time.
// This test comes first and so holds the others back.
const loading = loadAll();
test("the test files load", async () => assert.deepEqual(await loading, []));

/** Gives the files that did not load. Such a file does not keep the others from running. */
async function loadAll(): Promise<string[]> {
  const broken: string[] = [];
  for (const file of files) {
    try {
      await import(`./${file}`);
    } catch (error) {
      console.error(`test/${file} does not load:`, error);
      broken.push(file);
      // A name pattern may skip the test above.
      process.exitCode = 1;
    }
  }
  return broken;
}
