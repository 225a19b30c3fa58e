/**
 * Runs of five steps finish for some virtual days, on a real directory with the default settings and
 * the memory limit of a server with 512 MiB. The first run of each day must be readable at its end, and
 * the live data must not grow after the first day. Expired runs wait for a checkpoint and for
 * compaction, so the second day is the measure for memory and files.
 *
 *     node test/long/workflows/days.ts [--runs 100000] [--days 3]
 */
import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { limits } from "../../../src/base/limits.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { processMemory } from "../../../src/cli/process-memory.ts";
import { systemEnvironment } from "../../../src/cli/system-environment.ts";
import { Truba } from "../../../src/client/truba.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { Node } from "../../../src/node/node.ts";
import { stopNode } from "../../support/node-builder.ts";
import { upTo } from "../../support/numbered.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const mebibyte = 2 ** 20;
const limitBytes = 512 * mebibyte;
const fullRuns = 100_000;
const waveRuns = 500;
const steps = ["reserve", "charge", "pack", "ship", "notify"];

const { values: flags } = parseArgs({
  options: { runs: { type: "string", default: "100000" }, days: { type: "string", default: "3" } },
});
const wavesPerDay = Math.ceil(Number(flags.runs) / waveRuns);
assert.ok(wavesPerDay >= 20, "--runs must be at least 10000");
assert.ok(Number(flags.days) >= 3, "--days must be at least 3");
const waveMs = limits.runKeepDefaultMs / wavesPerDay;
// Fewer runs get smaller segments, so that the log turns over as often.
const scale = Math.min(1, Number(flags.runs) / fullRuns);
const walSegmentBytes = mebibyte * Math.floor((scale * limits.walSegmentBytes) / mebibyte);

using directory = new TemporaryDirectory();
const clock = new VirtualClock();
const environment = { ...systemEnvironment(), clock };
const ownProcess = processMemory(limitBytes);
const memory = { maxBytes: limitBytes, machineBytes: limitBytes, ownProcess };
const node = await ticking(
  Node.open(environment, { dataDirectory: directory.path, partitions: 4, memory, walSegmentBytes }),
);
const channel = new LocalChannel(node, clock, () => ticking(stopNode(node)));
await using db = new Truba(channel, environment);
const orders = db.workflows("order");
orders.work({ concurrency: 256 }, async (ctx) => {
  for (const name of steps) await ctx.step(name, () => ({ reference: `${name}-${ctx.id}` }));
  return "sent";
});

/** A start and a stop poll the log's thread by the clock. */
async function ticking<T>(work: Promise<T>): Promise<T> {
  const ended = Promise.allSettled([work]).then(() => true);
  while (!(await Promise.race([ended, sleep(1, false)]))) await clock.advance(1);
  return work;
}

function diskBytes(): number {
  const names = readdirSync(directory.path, { recursive: true, encoding: "utf8" });
  const sizeOf = (name: string) => statSync(join(directory.path, name), { throwIfNoEntry: false });
  return names.reduce((sum, name) => sum + (sizeOf(name)?.size ?? 0), 0);
}

/** The virtual clock does not wait for a real disk. */
async function pass(ms: number): Promise<void> {
  await clock.advance(ms);
  do await sleep(1);
  while (node.partitions.some(({ idle }) => !idle));
}

/** Returns the day's peaks. */
async function runDay(day: number) {
  const peaks = { memory: 0, resident: 0, values: 0, disk: 0 };
  for (const wave of upTo(wavesPerDay)) {
    await pass(waveMs);
    const ids = upTo(waveRuns).map((at) => `order-${day}-${wave * waveRuns + at}`);
    await Promise.all(
      ids.map((id) => orders.start({ sku: "pear" }, { id }).then(() => orders.result(id))),
    );
    peaks.memory = Math.max(peaks.memory, node.memory.dataBytes);
    peaks.resident = Math.max(peaks.resident, process.memoryUsage.rss());
    peaks.values = Math.max(peaks.values, node.values.status.liveBytes);
    peaks.disk = Math.max(peaks.disk, diskBytes());
  }
  const id = `order-${day}-0`;
  assert.deepEqual(
    (await orders.get(id)).steps?.map(({ result }) => result),
    steps.map((name) => ({ reference: `${name}-${id}` })),
  );
  const figures = Object.entries(peaks).map(
    ([name, bytes]) => `${name} ${(bytes / mebibyte).toFixed(1)}`,
  );
  console.log(`day ${day}, peaks in MiB: ${figures.join(", ")}`);
  return peaks;
}

const first = await runDay(1);
const second = await runDay(2);
assert.ok(second.memory <= 1.3 * first.memory, "expired runs hold too much memory");
for (let day = 3; day <= Number(flags.days); day++) {
  const peaks = await runDay(day);
  assert.ok(peaks.values <= 1.02 * first.values, `the live values have grown by day ${day}`);
  assert.ok(peaks.memory <= 1.1 * second.memory, `the memory has grown on day ${day}`);
  assert.ok(
    peaks.disk <= 1.1 * second.disk + walSegmentBytes,
    `the files have grown on day ${day}`,
  );
  assert.ok(peaks.resident <= limitBytes, "the process exceeds its limit");
}
