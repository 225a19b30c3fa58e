/**
 * Plays seeds of the power-loss simulation.
 *
 *     npm run simulate:crash -- --seed 7               one seed, with the hash of its trace
 *     npm run simulate:crash -- --seed 1 --seeds 2000  2,000 seeds, starting at 1
 *     npm run simulate:crash -- --seed 1 --minutes 5   for five minutes
 */
import { parseArgs } from "node:util";
import { SystemClock } from "../src/base/time/system-clock.ts";
import { crashRun } from "./node-crash.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    minutes: { type: "string" },
  },
});
const first = Number(values.seed);
const count = Number(values.seeds ?? (values.minutes === undefined ? 1 : Number.MAX_SAFE_INTEGER));
const minutes = Number(values.minutes ?? Infinity);
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(count) || count < 1)
  throw new Error("--seed and --seeds are whole numbers");
if (!(minutes > 0)) throw new Error(`--minutes is a number above 0, not ${values.minutes}`);

const totals = { starts: 0, crashes: 0, operations: 0, checkpoints: 0 };
const failed: number[] = [];
const clock = new SystemClock();
const started = clock.monotonicMs();
let played = 0;
while (played < count && clock.monotonicMs() - started <= minutes * 60_000) {
  const seed = first + played++;
  try {
    const run = await crashRun(seed);
    totals.starts += run.starts;
    totals.crashes += run.crashes;
    totals.operations += run.operations;
    totals.checkpoints += run.checkpoints;
    if (count === 1) console.log(`seed ${seed}: trace ${run.trace}`);
    else if (played % 100 === 0) console.log(`${played} seeds`);
  } catch (error) {
    failed.push(seed);
    console.error(count === 1 ? error : String(error));
    console.error(`again: npm run simulate:crash -- --seed ${seed}`);
  }
}
const seconds = ((clock.monotonicMs() - started) / 1_000).toFixed(1);
console.log(
  `${played} seeds, ${totals.starts} starts, ${totals.crashes} crashes, ${totals.operations} operations, ` +
    `${totals.checkpoints} checkpoints asked for, ${failed.length} failed, ${seconds} s`,
);
if (failed.length > 0) {
  console.error(`failed: ${failed.join(" ")}`);
  process.exitCode = 1;
}
