/**
 * Plays seeds of the power-loss simulations: each with values in memory, and with values on disk.
 *
 *     npm run simulate:crash -- --seed 7               one seed, with the hash of its trace
 *     npm run simulate:crash -- --seed 1 --seeds 2000  2,000 seeds, starting at 1
 *     npm run simulate:crash -- --seed 1 --minutes 5   for five minutes
 *     npm run simulate:crash -- --values --brief       only values on disk; stops at a failure
 */
import { parseArgs } from "node:util";
import { asError } from "../src/base/errors.ts";
import { SystemClock } from "../src/base/time/system-clock.ts";
import { crashRun } from "./node-crash.ts";
import { valueRun } from "./values/value-run.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    minutes: { type: "string" },
    values: { type: "boolean", default: false },
    brief: { type: "boolean", default: false },
  },
});
const first = Number(values.seed);
const count = Number(values.seeds ?? (values.minutes === undefined ? 1 : Number.MAX_SAFE_INTEGER));
const minutes = Number(values.minutes ?? Infinity);
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(count) || count < 1)
  throw new Error("--seed and --seeds are whole numbers");
if (!(minutes > 0)) throw new Error(`--minutes is a number above 0, not ${values.minutes}`);

const totals = { starts: 0, crashes: 0, operations: 0, checkpoints: 0 };
const onDisk = { crashes: 0, aimedCuts: 0, packs: 0, damagedReads: 0 };
const failed: number[] = [];
const clock = new SystemClock();
const started = clock.monotonicMs();
let played = 0;
while (played < count && clock.monotonicMs() - started <= minutes * 60_000) {
  const seed = first + played++;
  try {
    const traces = [
      ...(values.values ? [] : [add(totals, await crashRun(seed))]),
      add(onDisk, await valueRun(seed)),
    ];
    if (count === 1) console.log(`seed ${seed}: trace ${traces.join(" ")}`);
    else if (played % 100 === 0) console.log(`${played} seeds`);
  } catch (error) {
    failed.push(seed);
    if (values.brief) console.error(`violation: ${String(asError(error).cause).slice(0, 200)}`);
    else console.error(count === 1 ? error : String(error));
    console.error(`again: npm run simulate:crash -- --seed ${seed} --seeds 1`);
    if (values.brief) break;
  }
}
const seconds = ((clock.monotonicMs() - started) / 1_000).toFixed(1);
console.log(
  `${played} seeds, ${totals.starts} starts, ${totals.crashes} crashes, ${totals.operations} operations, ` +
    `${totals.checkpoints} checkpoints asked for; with values on disk ${onDisk.crashes} crashes, ` +
    `${onDisk.aimedCuts} of them while keeping or copying, ${onDisk.packs} packs, ` +
    `${onDisk.damagedReads} reads of damage; ${failed.length} failed, ${seconds} s`,
);
if (failed.length > 0) {
  console.error(`failed: ${failed.join(" ")}`);
  process.exitCode = 1;
}

/** Adds a run's counts to the sums, and returns its trace. */
function add<Name extends string>(
  sums: Record<Name, number>,
  run: Record<NoInfer<Name>, number> & { trace: string },
): string {
  for (const name in sums) sums[name] += run[name];
  return run.trace;
}
