/** The test files, by their paths below test/, and the tier, process and engine that each runs in. */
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

/**
 * The folders whose unit files share a process, so that few processes load the sources. The files
 * directly in test/ have one too, and so have all other folders together.
 */
const unitGroups = [
  ["client/workflows/"],
  ["client/", "bullmq/", "delivery/"],
  ["simulator/"],
  ["node/"],
  ["cluster/"],
  ["server/", "web/"],
  ["embedded/", "cli/"],
  ["machines/", "partition/", "documents/"],
];

/**
 * Divides files among processes, with the shortest groups last. Each process suite has its own.
 * @param {readonly string[]} files
 */
export function inProcesses(files) {
  /** @param {string} file */
  const groupOf = (file) =>
    unitGroups.find((folders) => folders.some((name) => file.startsWith(name))) ??
    (file.includes("/") ? "other folders" : "no folder");
  const units = files.filter((file) => !isProcessSuite(file));
  const groups = ["no folder", "other folders", ...unitGroups]
    .map((group) => units.filter((file) => groupOf(file) === group))
    .filter((group) => group.length > 0);
  return [...groups, ...files.filter(isProcessSuite).map((file) => [file])];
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
  client/atomic client/attempts client/failures client/http/reclaim client/metrics client/placement
  client/queues/failures client/queues/keys client/queues/queues client/queues/tasks
  client/queues/workers client/records client/refusals client/schedules client/sessions/lifecycle
  client/sessions/session-signals client/sessions/session-turns client/sessions/sessions
  client/workflows/schedules client/workflows/ways delivery/attempts client/queues/gained-priorities
  client/queues/tenants client/one-partition
`);

/** The quick tier's process suites: one or two cheap ones for each surface and engine. */
export const quickProcessSuites = filesOf(`
  processes/backup/recover-advice processes/bullmq/guide processes/cli/shell-retries
  processes/cluster/placement processes/console/console-tasks processes/directory/crash
  processes/documents/documents-partition processes/library/readme
  processes/postgres/postgres-inbox-status processes/server/clients processes/server/http
  processes/work/tasks processes/archive/lost-disk processes/directory/emergency-stop
`);

/**
 * The quick tier leaves out most unit files that take two seconds of CPU time or more. `npm test`
 * prints each file's time.
 */
export const slowUnitFiles = filesOf(`
  changes cli/commands/member-removal cli/commands/verify-documents cli/commands/verify-start
  cli/repl/routing client/attempts client/clocks client/deploys client/documents/document-reconnect
  client/documents/documents client/full-node client/http/reclaim client/isolation
  client/living-workers client/lost-partition client/lost-reads client/one-partition
  client/queues/dead-tasks client/queues/failures client/queues/health client/queues/keys
  client/queues/prefetch client/queues/tasks client/queues/workers client/reclaim client/reconnect
  client/resp/routing client/resp/worker-rounds client/sessions/lifecycle
  client/sessions/session-signals client/stop client/stop-wait client/traced-caller
  client/true-values client/workflows/batches client/workflows/busy-workers
  client/workflows/cache/long-histories client/workflows/children client/workflows/conversations
  client/workflows/full-node client/workflows/full-queue client/workflows/history-limits
  client/workflows/inferred-types client/workflows/isolation client/workflows/leftovers
  client/workflows/list client/workflows/map-limits client/workflows/map-views
  client/workflows/questions/ways client/workflows/random/random client/workflows/retry/continuing
  client/workflows/retry/exhausted client/workflows/retry/reactions client/workflows/spread
  client/workflows/task-stops client/workflows/tasks client/workflows/versions client/workflows/ways
  client/write-order-faults client/wrong-values cluster/failover cluster/full-majority
  cluster/joining/joining cluster/joining/restore-meeting cluster/last-copy cluster/links/relay
  cluster/log-bound cluster/member-changes cluster/old-copy cluster/partial-failure cluster/spread
  cluster/stuck-replicas cluster/upgrade delivery/attempts delivery/deliveries delivery/rejections
  docs-api documents/departures documents/documents-crash documents/documents-damage
  documents/documents-files documents/links/skipped-ids documents/restored-member embedded/archive
  embedded/archive-close embedded/console embedded/directory embedded/incomplete-backup
  embedded/shared machines/item-memory machines/queues/bundles machines/queues/failures
  machines/queues/freeing machines/queues/queue-cost machines/queues/queue-policies
  machines/queues/queues-random machines/sessions/session-replicas machines/workflows/runs-random
  node/archive/bases node/archive/outage node/archive/reading/restore-point
  node/archive/reading/start-restore node/archive/timed-backups node/archive/writers
  node/backup/backup-reader node/backup/recover node/backup/recover-damage node/backup/restore
  node/backup/restored-members node/backup/split node/backup/spread-backup
  node/backup/untagged-names node/crash-points node/damage-table node/database/database-checkpoints
  node/disk-outage node/install node/large-writes node/last-reserve node/linear-cost
  node/memory-limit node/node-crash node/one-state node/replicated node/retired
  node/routing/forwarding node/routing/gateway-work node/shared-limits node/sliced-start
  partition/equals postgres/connecting postgres/slow-line runner server/follower server/forwarding
  server/gateway server/http/access server/http/api-page server/http/events server/http/openapi
  server/members server/resp/bounds server/resp/bursts server/resp/document-watches
  server/resp/pipelines server/resp/redis-habits server/resp/reply-deadline server/resp/takes
  server/resp/workflows server/status/health server/status/overview server/status/spread-status
  server/status/task-holders server/transcripts simulator/archive simulator/archive-month
  simulator/cluster simulator/database simulator/deaths simulator/documents simulator/handlers
  simulator/living simulator/members simulator/mutant-runs simulator/outage simulator/workflows
  simulator/workload state/checkpoint-store-crash state/checkpoint-transfer-crash state/merge-steps
  stored stored-archive stored-histories stored-operations stored-paths values/bundled-values
  values/cluster values/compaction values/derived values/histories values/surfaces wal/crash-points
  wal/recovery-edges wal/retire
`);
