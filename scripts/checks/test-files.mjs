/** The test files, by their paths below test/, and the tier and engine that each runs in. */
import { readFileSync, readdirSync } from "node:fs";
import path from "node:path";

// @inputs test/

const folder = path.join(import.meta.dirname, "..", "..", "test");

/**
 * The files whose path has one of the words, or all of them without words.
 * @param {readonly string[]} words
 */
export function testFiles(words = []) {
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

/**
 * Whether the file does more with `TEST_ROUND=long`, judging by its imports.
 * @param {string} file
 */
export function hasLongRound(file) {
  return /\/(round|run-length|chromium)\.ts";/.test(readFileSync(path.join(folder, file), "utf8"));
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
  client/workflows/ways client/http/reclaim delivery/attempts client/failures client/queues/keys
`);

/** The quick tier's process suites: one or two cheap ones for each surface and engine. */
export const quickProcessSuites = filesOf(`
  processes/server/clients processes/console/console-queues processes/directory/crash processes/documents/documents-partition
  processes/server/http processes/cluster/placement processes/postgres/postgres-inbox-status processes/library/readme
  processes/work/tasks
`);

/**
 * The quick tier leaves out most unit files that take three seconds of CPU time or more. `npm test`
 * prints each file's time.
 */
export const slowUnitFiles = filesOf(`
  cli/commands/member-removal cli/repl/routing client/attempts client/clocks
  client/documents/document-reconnect client/documents/documents client/lost-partition client/reclaim
  client/queues/failures client/queues/tasks client/queues/workers client/reconnect
  client/resp/routing client/sessions/session-signals client/workflows/inferred-types
  client/workflows/spread client/workflows/versions client/workflows/ways cluster/member-changes
  cluster/last-copy documents/documents-damage node/backup/recover-damage node/damage-table
  machines/item-memory values/derived cluster/full-majority cluster/stuck-replicas
  cluster/old-copy cluster/spread cluster/upgrade delivery/attempts docs-api documents/departures
  documents/documents-crash documents/restored-member machines/queues/queue-cost node/backup/recover
  node/backup/restored-members node/backup/split node/backup/spread-backup node/crash-points
  node/install node/large-writes node/linear-cost node/memory-limit node/replicated node/retired
  node/routing/forwarding node/routing/gateway-work node/database/database-checkpoints partition/equals
  postgres/connecting postgres/slow-line runner server/resp/bounds server/resp/bursts server/follower
  server/forwarding server/gateway server/http/access server/http/api-page server/http/events
  client/http/reclaim client/queues/keys server/status/health
  server/members server/resp/redis-habits server/status/spread-status server/resp/takes server/transcripts
  simulator/cluster simulator/documents simulator/handlers simulator/database simulator/workload
  simulator/workflows
  state/checkpoint-store-crash stored values/cluster values/compaction wal/crash-points wal/retire
`);
