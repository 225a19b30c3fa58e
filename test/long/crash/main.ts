/**
 * `npm run crash -- --rounds 200 --seed N`: runs the crash test of test/processes for any number of
 * rounds. The seed fixes the load and the steps before each kill, but the exact point at which the
 * process dies depends on the machine. `--values` kills a node that compacts values on disk
 * instead.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runCrashRounds } from "./crash-rounds.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { wholeNumber } from "../flags.ts";
import { runValueRounds } from "./value-rounds.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "200" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    values: { type: "boolean", default: false },
    "load-max-steps": { type: "string", default: "6000" },
  },
});

if (notBuilt !== false) {
  console.error(notBuilt);
  process.exit(1);
}
const rounds = wholeNumber(values, "rounds", { max: 1_000_000 });
const seed = wholeNumber(values, "seed");
const directory = mkdtempSync(join(tmpdir(), "truba-crash-"));
console.log(`${rounds} rounds, seed ${seed}, data in ${directory}`);
const started = performance.now();
const summary = await (values.values ? runValueRounds : runCrashRounds)({
  rounds,
  seed,
  directory,
  loadMaxSteps: wholeNumber(values, "load-max-steps", { max: 200_000 }),
  onRound: (text) => console.log(text),
});
rmSync(directory, { recursive: true });
const seconds = Math.round((performance.now() - started) / 1_000);
console.log(`All held, in ${seconds} s: ${JSON.stringify(summary)}`);
