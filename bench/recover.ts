/**
 * `truba recover` of 2 GB of records, after one value file is lost: the time, the peak memory and the
 * longest silence of the dry run and of the recovery. Then it reads every record. Exits with 1 if the
 * memory exceeds 512 MiB, or if the damaged records are not exactly the reported ones.
 *
 *     node --import tsx bench/recover.ts [--megabytes 2000] [--bytes 4000] [--dir DIR]
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { residentBytes } from "../test/support/processes/process-usage.ts";
import { setAll } from "./harness/load.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena } from "./harness/servers.ts";
import { markdownTable } from "./harness/table.ts";

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "2000" },
    bytes: { type: "string", default: "4000" },
    dir: { type: "string" },
  },
});
const mebibyte = 1_048_576;
const count = Math.round((Number(values.megabytes) * 1e6) / Number(values.bytes));
const key = (index: number): string => `key:${index}`;
const value = (index: number): string => `${index}`.padEnd(Number(values.bytes), "v");

async function measure(words: readonly string[]) {
  const startMs = performance.now();
  const child = spawn(process.execPath, words);
  const result = { report: "", peakBytes: 0, silenceMs: 0 };
  let heardMs = startMs;
  child.stdout.on("data", (text) => (result.report += text));
  child.stderr.on("data", () => (heardMs = performance.now())).pipe(process.stderr);
  using _ = setInterval(() => {
    result.silenceMs = Math.max(result.silenceMs, performance.now() - heardMs);
    try {
      result.peakBytes = residentBytes(child.pid ?? 0).peak || result.peakBytes;
    } catch {
      // The process has just exited.
    }
  }, 20);
  await once(child, "close");
  assert.equal(child.exitCode, 0);
  return { ...result, ms: performance.now() - startMs };
}

async function unreadableKeys(port: number): Promise<Set<string>> {
  const unreadable = new Set<string>();
  let next = 0;
  const readers = Array.from({ length: 64 }, async () => {
    const client = await RespClient.connect(port);
    for (let index = next++; index < count; index = next++) {
      const reply = await client.ask("GET", key(index)).catch(() => undefined);
      if (String(reply) !== value(index)) unreadable.add(key(index));
    }
    client.close();
  });
  await Promise.all(readers);
  return unreadable;
}

const arena = new Arena(values.dir);
try {
  const old = await arena.start("truba");
  await setAll(old.port, { count, key, value });
  await arena.stop(old);
  const kept = readdirSync(join(old.data, "wal")).filter((name) => name.endsWith(".val"));
  rmSync(join(old.data, "wal", kept[kept.length >> 1] ?? assert.fail("raise --megabytes")));

  const to = join(arena.directory, "recovered");
  const words = [old.program, "recover", "--data", old.data, "--to", to];
  const runs = {
    "dry run": await measure([...words, "--list-damaged"]),
    recovery: await measure([...words, "--accept-data-loss"]),
  };
  const rows = Object.entries(runs).map(([name, { ms, peakBytes, silenceMs }]) => [
    name,
    ...[ms / 1_000, peakBytes / mebibyte, silenceMs / 1_000].map((figure) => figure.toFixed(1)),
  ]);
  console.log(runs.recovery.report);
  console.log(markdownTable([["", "Time, s", "Peak RSS, MiB", "Longest silence, s"], ...rows]));

  const reported = new Set(runs["dry run"].report.match(/(?<=\trecord ")[^"]+/g));
  assert.deepEqual(await unreadableKeys((await arena.start("truba", to)).port), reported);
  console.log(`${count - reported.size} of ${count} records are saved; the others were reported.`);
  for (const { peakBytes } of Object.values(runs)) assert.ok(peakBytes <= 512 * mebibyte);
} finally {
  await arena.close();
}
