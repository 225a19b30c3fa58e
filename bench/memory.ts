/**
 * A million records of 128 bytes: memory, disk, and the restart time after kill -9.
 * Each server in turn gets the same records.
 *
 *     node --import tsx bench/memory.ts [--servers redis,truba] [--quick] [--dir DIR]
 */

import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { residentBytes } from "../test/support/processes/process-usage.ts";

import { loadRecords, recordKey, recordValue } from "./harness/load.ts";
import type { RecordSet } from "./harness/load.ts";
import { describeMachine, directoryBytes } from "./harness/measure.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena, chooseServers } from "./harness/servers.ts";
import type { RunningServer, ServerName } from "./harness/servers.ts";
import { machineReport, markdownTable, mebibytes } from "./harness/table.ts";

const RECORDS = 1_000_000;
const QUICK_RECORDS = 100_000;
const VALUE_BYTES = 128;
/** Time for a server's background work before its memory is read. */
const SETTLE_MS = 5_000;
const RETRY_MS = 2;
const RESTART_TIMEOUT_MS = 120_000;
const CHECKED_RECORDS = 2_000;

const MEMORY_TARGET_RATIO = 1.3;
const RESTART_TARGET_RATIO = 1.5;

/** Bytes are of resident memory (RSS) unless they are named disk. */
interface MemoryResult {
  readonly server: ServerName;
  readonly emptyBytes: number;
  readonly loadSeconds: number;
  readonly loadedPeakBytes: number;
  readonly loadedBytes: number;
  readonly loadedDiskBytes: number;
  /** From process start to the first correct value. */
  readonly restartSeconds: number;
  readonly restartedBytes: number;
}

async function measure(name: ServerName, records: RecordSet, arena: Arena): Promise<MemoryResult> {
  const say = (text: string): boolean => process.stderr.write(`${name}: ${text}\n`);
  let server = await arena.start(name);
  const emptyBytes = residentBytes(server.pid).now;
  say(`loading ${records.count} records`);
  const loadSeconds = await loadRecords(server.port, records);
  await sleep(SETTLE_MS);
  const loaded = residentBytes(server.pid);
  const loadedDiskBytes = directoryBytes(server.data);

  say("kill -9 and restart");
  await arena.kill(server);
  const restarted = await restart(server, records, arena);
  ({ server } = restarted);
  await checkRecords(server.port, records);
  await sleep(SETTLE_MS);
  const result: MemoryResult = {
    server: name,
    emptyBytes,
    loadSeconds,
    loadedPeakBytes: loaded.peak,
    loadedBytes: loaded.now,
    loadedDiskBytes,
    restartSeconds: restarted.seconds,
    restartedBytes: residentBytes(server.pid).now,
  };
  await arena.remove(server);
  return result;
}

/**
 * Restarts the server on its folder, and polls for the last record loaded. Refused connections and
 * errors (Redis says LOADING) are retried. A wrong value means a lost acknowledged write.
 */
async function restart(
  dead: RunningServer,
  records: RecordSet,
  arena: Arena,
): Promise<{ readonly server: RunningServer; readonly seconds: number }> {
  const start = performance.now();
  // `start` resolves once the server reports that it is ready. That wait is part of the restart
  // time.
  const server = await arena.start(dead.name, dead.data);
  const last = records.count - 1;
  const expected = recordValue(records, last, 0);
  for (;;) {
    const reply = await askOnce(server.port, recordKey(records, last));
    if (reply === expected) return { server, seconds: (performance.now() - start) / 1000 };
    if (reply === null || typeof reply === "string") {
      throw new Error(
        `${dead.name} lost an acknowledged write in kill -9: the last record reads ${String(reply)}`,
      );
    }
    if (performance.now() - start > RESTART_TIMEOUT_MS)
      throw new Error(`${dead.name} did not come back: ${reply.message}`);
    await sleep(RETRY_MS);
  }
}

/**
 * Returns the value, null if there is none, or the error if the server is unreachable or rejects
 * the read.
 */
async function askOnce(port: number, key: string): Promise<string | null | Error> {
  try {
    const client = await RespClient.connect(port);
    try {
      const reply = await client.ask("GET", key);
      if (reply === null || typeof reply === "string" || reply instanceof Error) return reply;
      return new Error(`GET was answered ${JSON.stringify(reply)}`);
    } finally {
      client.close();
    }
  } catch (error) {
    if (error instanceof Error) return error;
    throw error;
  }
}

/** Reads a sample of the whole set. Throws on the first wrong value. */
async function checkRecords(port: number, records: RecordSet): Promise<void> {
  const client = await RespClient.connect(port);
  const step = Math.max(1, Math.floor(records.count / CHECKED_RECORDS));
  for (let i = 0; i < records.count; i += step) {
    const reply = await client.ask("GET", recordKey(records, i));
    if (reply !== recordValue(records, i, 0)) {
      throw new Error(`record ${i} (${recordKey(records, i)}) reads ${String(reply).slice(0, 60)}`);
    }
  }
  client.close();
}

const seconds = (value: number): string => `${value.toFixed(2)} s`;

function report(results: readonly MemoryResult[]): string {
  const row = (name: string, text: (result: MemoryResult) => string): string[] => [
    name,
    ...results.map(text),
  ];
  return markdownTable([
    row("", (result) => result.server),
    row("RSS, empty", (result) => mebibytes(result.emptyBytes)),
    row("RSS, loaded", (result) => mebibytes(result.loadedBytes)),
    row("RSS, peak while loading", (result) => mebibytes(result.loadedPeakBytes)),
    row("disk, loaded", (result) => mebibytes(result.loadedDiskBytes)),
    row("restart after kill -9", (result) => seconds(result.restartSeconds)),
    row("RSS, restarted", (result) => mebibytes(result.restartedBytes)),
    row("loading", (result) => seconds(result.loadSeconds)),
  ]);
}

/**
 * Judges the targets. Needs the full record set, since a small one mostly measures the empty
 * process.
 */
function verdicts(results: readonly MemoryResult[]): string[] {
  const truba = results.find((result) => result.server === "truba");
  const redis = results.find((result) => result.server === "redis");
  if (truba === undefined || redis === undefined) return [];
  return [
    verdict("RSS", truba.loadedBytes / redis.loadedBytes, MEMORY_TARGET_RATIO),
    `disk ${(truba.loadedDiskBytes / redis.loadedDiskBytes).toFixed(2)} x Redis`,
    verdict("restart", truba.restartSeconds / redis.restartSeconds, RESTART_TARGET_RATIO),
  ];
}

function verdict(what: string, ratio: number, atMost: number): string {
  return `${ratio <= atMost ? "met" : "missed"}: ${what} ${ratio.toFixed(2)} x Redis, target <= ${atMost}`;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      servers: { type: "string" },
      quick: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      dir: { type: "string" },
    },
  });
  const servers = chooseServers(values.servers, ["redis", "truba"], (line) =>
    process.stderr.write(`${line}\n`),
  );
  const records = {
    seed: Number(values.seed),
    count: values.quick ? QUICK_RECORDS : RECORDS,
    valueBytes: VALUE_BYTES,
  };
  const arena = new Arena(values.dir);
  try {
    const machine = describeMachine(arena.directory);
    process.stdout.write(
      `${machineReport(machine)}\n${records.count} records, seed ${records.seed}\n\n`,
    );
    const results: MemoryResult[] = [];
    for (const name of servers) results.push(await measure(name, records, arena));
    const judged = values.quick ? ["no verdict: --quick loads too little"] : verdicts(results);
    process.stdout.write(`${report(results)}\n\n${judged.join("\n")}\n`);
  } finally {
    await arena.close();
  }
}

await main();
