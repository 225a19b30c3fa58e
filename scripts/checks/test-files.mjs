/** The test files, by their paths below test/, and the tier and engine that each runs in. */
import { readdirSync } from "node:fs";
import path from "node:path";

/**
 * The files whose path has one of the words, or all of them without words.
 * @param {readonly string[]} words
 */
export function testFiles(words = []) {
  const folder = path.join(import.meta.dirname, "..", "..", "test");
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((file) => file.replaceAll(path.sep, "/"))
    .filter((file) => file.endsWith(".test.ts"))
    .filter((file) => words.length === 0 || words.some((word) => `test/${file}`.includes(word)))
    .sort();
}

/** @param {string} file */
export function isProcessSuite(file) {
  return file.startsWith("processes/");
}

/**
 * Whether `npm test` runs the file without `--all`.
 * @param {string} file
 */
export function isQuick(file) {
  return isProcessSuite(file) ? quickProcessSuites.includes(file) : !slowUnitFiles.includes(file);
}

/** @param {string} names Separated by white space, and without `.test.ts`. */
function filesOf(names) {
  return names
    .trim()
    .split(/\s+/)
    .map((name) => `${name}.test.ts`);
}

/** The library's suites, which run a second time with their log in PostgreSQL. */
export const postgresFiles = filesOf(`
  client/atomic client/attempts client/metrics client/placement client/records client/refusals
  client/schedules client/queues/failures client/queues/queues client/queues/tasks
  client/queues/workers client/sessions/lifecycle client/sessions/session-signals
  client/sessions/session-turns client/sessions/sessions client/workflows/schedules
  client/workflows/ways delivery/attempts
`);

/** The process suites of the quick tier. */
export const quickProcessSuites = filesOf(`
  processes/crash processes/cluster processes/placement processes/postgres-inbox processes/console
  processes/package
`);

/** The costliest unit files, which the quick tier leaves out. `npm test` prints each file's cost. */
export const slowUnitFiles = filesOf(`
  simulator/cluster
`);
