/**
 * Plays random workflows against an outside ledger (simulator/ledger), and counts what they did.
 *
 *     npm run ledger                                     2,000 fresh programs
 *     npm run ledger -- --seed 7 --programs 1 --shrink   the story of a failure, made smaller
 */
import { parseArgs } from "node:util";
import { randomPlan } from "../../../simulator/ledger/program.ts";
import { shrink } from "../../../simulator/ledger/smaller-plans.ts";
import { playOnOneNode } from "../../client/workflows/random/ledger-play.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: String(Date.now() % 1e9) },
    programs: { type: "string", default: "2000" },
    shrink: { type: "boolean", default: false },
  },
});
const [firstSeed, programsCount] = [Number(values.seed), Number(values.programs)];
if (!Number.isSafeInteger(firstSeed) || !(programsCount >= 1))
  throw new Error("--seed must be an integer, and --programs 1 or more");

const counts = new Map<string, number>();
const failedSeeds: number[] = [];
for (let seed = firstSeed; seed < firstSeed + programsCount; seed++) {
  const evidence = await playOnOneNode(randomPlan(seed));
  for (const [what, count] of evidence.counts) counts.set(what, (counts.get(what) ?? 0) + count);
  const [violation] = evidence.violations;
  if (violation !== undefined) {
    failedSeeds.push(seed);
    console.log(`violation: seed ${seed}: ${violation.join(": ")}`);
  }
  if (violation !== undefined && values.shrink)
    console.log(String(await shrink(evidence, playOnOneNode)));
  else if (programsCount === 1) console.log(String(evidence));
}

if (programsCount > 1)
  for (const what of [...counts.keys()].toSorted())
    console.log(`${String(counts.get(what)).padStart(7)} ${what}`);
console.log(`${programsCount} seeds from ${firstSeed}: ${failedSeeds.length} failed`);
if (failedSeeds.length > 0) {
  console.log(`again: npm run ledger -- --seed ${failedSeeds[0]} --programs 1 --shrink`);
  process.exitCode = 1;
}
