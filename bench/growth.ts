/**
 * How the cost of bulk work grows: a purge, a revival, a closed connection's leases, a document's
 * checkpoint.
 *
 *     node --expose-gc --import tsx bench/growth.ts [--rows 100000,300000,1000000] [--dir DIR]
 *
 * Figures are processor time of the main thread, which other work on the machine disturbs least. A
 * slice is one round of the event loop, which a client may have to wait for. Pauses of the garbage
 * collector are shown apart, since they depend on V8 and on the whole heap.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { setImmediate as nextRound, setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { detached } from "../src/machines/owner.ts";
import { kindDefaults } from "../src/machines/sessions/kinds.ts";
import type { Node } from "../src/node/node.ts";
import { MainThreadTime } from "./measure.ts";
import { openNode } from "./open-node.ts";

const atOnce = 1_000;
const context = { owner: detached };
/** The last may cost so much more for each row than the first. */
const targetRatio = 1.5;
const sliceTargetMs = 5;
/** A round with nothing to do takes less. */
const idleRoundMs = 0.1;

interface Cost {
  readonly totalMs: number;
  /** 99 of 100 slices are shorter. */
  readonly mostMs: number;
  readonly longestMs: number;
  /** The longest pause of the garbage collector. */
  readonly pauseMs: number;
}

interface Slice {
  readonly from: number;
  readonly to: number;
  readonly ms: number;
}

const thread = new MainThreadTime();

/** Works until `isDone`, and looks at every round of the event loop. */
async function costOf(work: () => Promise<unknown>): Promise<Cost> {
  globalThis.gc?.();
  await sleep(200);
  const pauses: PerformanceEntry[] = [];
  const observer = new PerformanceObserver((list) => pauses.push(...list.getEntries()));
  observer.observe({ entryTypes: ["gc"] });
  const slices: Slice[] = [];
  const state = { done: false };
  const worked = work().finally(() => (state.done = true));
  let from = performance.now();
  let before = thread.read();
  while (!state.done) {
    await nextRound();
    const now = thread.read();
    const to = performance.now();
    if (now - before >= idleRoundMs) slices.push({ from, to, ms: now - before });
    before = now;
    from = to;
  }
  await worked;
  // So that the last pauses are told.
  await sleep(20);
  observer.disconnect();
  const own = withoutPauses(slices, pauses).sort((a, b) => a - b);
  return {
    totalMs: slices.reduce((sum, { ms }) => sum + ms, 0),
    mostMs: own[Math.floor(own.length * 0.99)] ?? 0,
    longestMs: own.at(-1) ?? 0,
    pauseMs: Math.max(0, ...pauses.map(({ duration }) => duration)),
  };
}

/** Both in the order of time. */
function withoutPauses(slices: readonly Slice[], pauses: readonly PerformanceEntry[]): number[] {
  let next = 0;
  return slices.map(({ from, to, ms }) => {
    let paused = 0;
    for (; (pauses[next]?.startTime ?? Infinity) < to; next++)
      if ((pauses[next]?.startTime ?? 0) >= from) paused += pauses[next]?.duration ?? 0;
    return Math.max(0, ms - paused);
  });
}

async function inPortions(rows: number, one: (n: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < rows; from += atOnce) {
    const count = Math.min(atOnce, rows - from);
    await Promise.all(Array.from({ length: count }, (_, i) => one(from + i)));
  }
}

async function until(isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) await sleep(2);
}

/** The costs with so many rows; `name` is unique to this measurement. */
async function measure(node: Node, rows: number, name: string): Promise<Map<string, Cost>> {
  const { requests, documents } = node;
  const costs = new Map<string, Cost>();
  const queue = name;

  await requests.call("queue.create", { queue, maxDeliveries: 1 }, context);
  const payload = Buffer.alloc(16);
  await inPortions(rows, () => requests.call("queue.push", { queue, payload }, context));
  const worker = requests.openOwner();
  for (let taken = 0; taken < rows; taken += atOnce)
    await requests.call("queue.pop", { queue, count: atOnce }, { owner: worker });
  const giveBack = async (): Promise<void> => {
    requests.closeOwner(worker);
    await until(async () => (await requests.call("queue.count", { queue }, context)).leased === 0);
  };
  // With one delivery each they are dead then.
  costs.set("give back tasks", await costOf(giveBack));
  costs.set("revive", await costOf(() => requests.call("queue.revive", { queue }, context)));
  costs.set("purge", await costOf(() => requests.call("queue.purge", { queue }, context)));

  const owner = requests.openOwner();
  await inPortions(rows, () => requests.call("session.new", { kind: "job" }, { owner }));
  const endOwner = async (): Promise<void> => {
    requests.closeOwner(owner);
    const active = { state: "active", count: 1 } as const;
    await until(async () => {
      const { sessions } = await requests.call("session.list", active, context);
      return sessions.length === 0;
    });
  };
  costs.set("give back sessions", await costOf(endOwner));

  await node.checkpoint();
  await inPortions(rows, (n) =>
    documents.patch(name, `[{"op":"add","path":"/k${n % 10}","value":${n}}]`),
  );
  costs.set("checkpoint of a document", await costOf(() => node.checkpoint()));
  return costs;
}

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "100000,300000,1000000" },
    dir: { type: "string", default: tmpdir() },
  },
});
const sizes = values.rows.split(",").map(Number);
const root = mkdtempSync(join(values.dir, "truba-growth-"));
try {
  const node = await openNode(root, {
    // One segment holds all, so that no checkpoint begins by itself.
    walSegmentBytes: 1_073_741_824,
    kinds: [{ ...kindDefaults, name: "job", number: 1, silenceMs: 86_400_000 }],
  });
  // Once for the compiler.
  await measure(node, 20_000, "first");
  const curve: Map<string, Cost>[] = [];
  for (const rows of sizes) curve.push(await measure(node, rows, `n${rows}`));
  const head = sizes.map((rows) => rows.toLocaleString("en"));
  console.log(
    `| ms in all (99 % of slices, the longest; longest pause) | ${head.join(" | ")} | for each, last to first |`,
  );
  console.log(`| --- |${" ---: |".repeat(sizes.length + 1)}`);
  for (const name of curve[0]?.keys() ?? []) {
    const costs = curve.flatMap((each) => each.get(name) ?? []);
    const cells = costs.map(
      ({ totalMs, mostMs, longestMs, pauseMs }) =>
        `${Math.round(totalMs)} (${mostMs.toFixed(1)}, ${longestMs.toFixed(1)}; ${pauseMs.toFixed(1)})`,
    );
    const each = costs.map(({ totalMs }, i) => totalMs / (sizes[i] ?? NaN));
    const ratio = (each.at(-1) ?? NaN) / (each[0] ?? NaN);
    console.log(`| ${name} | ${cells.join(" | ")} | ${ratio.toFixed(2)} |`);
    const most = Math.max(...costs.map(({ mostMs }) => mostMs));
    if (ratio > targetRatio)
      console.error(`missed: ${name}: ${ratio.toFixed(2)} for each, target <= ${targetRatio}`);
    if (most > sliceTargetMs)
      console.error(`missed: ${name}: slices of ${most.toFixed(1)} ms, target <= ${sliceTargetMs}`);
  }
  await node.drain();
  await node.stop();
} finally {
  thread.close();
  rmSync(root, { recursive: true });
}
