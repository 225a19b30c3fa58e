/**
 * Truba's document replica beside Yjs, Automerge and Loro: the map and list cells of
 * crdt-benchmarks, and a healing partition. README.md has the method.
 *
 *     node bench/documents.ts [--only B1.8,heal] [--rounds 5] [--quick]
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { type CellName, type Measurement, cells, patienceMs } from "./harness/documents/cells.ts";
import { type LibraryName, libraryNames } from "./harness/documents/library.ts";
import { chosen, positive } from "./harness/flags.ts";
import { spread } from "./harness/measure.ts";
import { progress, report } from "./harness/report.ts";
import { inTurns } from "./harness/rounds.ts";
import { grouped, ranged, rounded } from "./harness/table.ts";

/** A library that needs longer for a cell, with its checks, is measured only once. */
const slowMs = 2_500;

const { values: flags } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "5"));
const names = chosen("only", flags.only, cells);

function startWorker(library: LibraryName) {
  const child = fork(new URL("harness/documents/documents-worker.ts", import.meta.url), [library], {
    execArgv: ["--max-old-space-size=4096"],
    // Unlike JSON, this preserves Infinity in results.
    serialization: "advanced",
  });
  // The worker has printed its error. The others end with their channel.
  child.on("exit", (code) => code === 0 || process.exit(1));
  return child;
}

/** Returns the rounds of each library. */
async function measure(name: CellName): Promise<Measurement[][]> {
  progress(name);
  const slow = new Set<unknown>();
  const results = await inTurns(workers, rounds, async (worker) => {
    if (slow.has(worker)) return [];
    const startMs = performance.now();
    worker.send(name);
    const [measured] = await once(worker, "message");
    if (performance.now() - startMs > slowMs) slow.add(worker);
    return [measured as Measurement];
  });
  return results.map((own) => own.flat());
}

/** A time is Infinity if it exceeds the patience, so a ratio with it is only a bound. */
function timeCells([own = [], ...others]: readonly number[][]): string[] {
  const ownMs = spread(own).median;
  const ratios = others.map((other) => {
    const otherMs = spread(other).median;
    if (ownMs === Infinity) return otherMs === Infinity ? "" : `< ${rounded(otherMs / patienceMs)}`;
    return otherMs === Infinity ? `> ${rounded(patienceMs / ownMs)}` : rounded(otherMs / ownMs);
  });
  if (ownMs === Infinity) return [`> ${grouped(patienceMs)} ms`, ...ratios];
  return [ranged(own.includes(Infinity) ? [ownMs] : own, "ms"), ...ratios];
}

const workers = libraryNames.map(startWorker);
await Promise.all(workers.map((worker) => once(worker, "message")));
const table = [["Load", "Time", "Speed ÷ Yjs", "÷ Automerge", "÷ Loro", "Size ÷ Yjs"]];
for (const name of names) {
  const results = await measure(name);
  const figures = (figure: keyof Measurement): number[][] =>
    results.map((own) => own.map((each) => must(each[figure])));
  const [ownBytes, yjsBytes] = figures("documentBytes").map((own) => spread(own).median);
  const size = rounded(must(ownBytes) / must(yjsBytes));
  table.push([`${name}: ${cells[name].title}`, ...timeCells(figures("timeMs")), size]);
  if (results[0]?.[0]?.singleMs === undefined) continue;
  table.push([`${name} one by one`, ...timeCells(figures("singleMs"))]);
  table.push([`${name} one by one, in reverse order`, ...timeCells(figures("reverseMs"))]);
}
for (const worker of workers) worker.disconnect();
report({ rounds, tables: [table] });
