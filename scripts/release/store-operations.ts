/**
 * Stores short logs with every operation that this version can write, at both of its levels. Each
 * entry has its outcome and the digest after it. test/stored-operations.test.ts replays them. The
 * script fails while the scenes lack an operation code, a field of a request, or a table.
 *
 *     node scripts/release/store-operations.ts test/stored/operations-VERSION.json.gz
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { must } from "../../src/base/assert.ts";
import { maxLevel, minLevel } from "../../src/base/feature-level.ts";
import { operationCodes } from "../../src/machines/operation.ts";
import { verbs } from "../../src/protocol/verbs/verbs.ts";
import { LogReplica, type StoredLog, retiredCodes } from "../../test/support/stored/stored-log.ts";
import { partitionScenes } from "./sample/partition-scenes.ts";
import { queueScenes } from "./sample/queue-scenes.ts";
import { runScenes } from "./sample/run-scenes.ts";
import { SceneLog } from "./sample/scene-log.ts";
import { sessionScenes } from "./sample/session-scenes.ts";

const target = must(process.argv[2], "name the file to write");
const scenes = { ...partitionScenes, ...queueScenes, ...sessionScenes, ...runScenes };
const missing = new Set([
  ...Object.values(operationCodes).map((code) => `code ${code}`),
  ...new LogReplica().machines.stack.rowSlots().map(({ table }) => `table ${table.id}`),
  ...Object.entries(verbs)
    .filter(([, { kind }]) => kind !== "read" && kind !== "change")
    .flatMap(([verb, { request }]) => Object.keys(request).map((field) => `${verb} ${field}`)),
]);
for (const code of retiredCodes) missing.delete(`code ${code}`);
// Only version 0.3.0 filled this table, and its own sample has it.
missing.delete("table 2");
// The node splits this request, so the scenes write its operation directly.
missing.delete("workflow.emit runs");

const logs: StoredLog[] = [];
for (let level = minLevel; level <= maxLevel; level++)
  for (const [scene, play] of Object.entries(scenes)) {
    const log = new SceneLog(level);
    log.play(play);
    for (const name of log.covered) missing.delete(name);
    logs.push({ scene, level, entries: log.entries });
  }
assert.ok(missing.size === 0, `no scene of scripts/release/sample/ has ${[...missing].join(", ")}`);
writeFileSync(target, gzipSync(JSON.stringify(logs)), { flag: "wx" });
console.log(`${target}: ${logs.flatMap(({ entries }) => entries).length} entries`);
