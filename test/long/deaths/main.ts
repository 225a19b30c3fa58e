/**
 * Kills workers and their node, while some tasks fail and others crash their process. Every dead
 * task must reach `onDead`, and no good task may die.
 *
 *     npm run build && node --import tsx test/long/deaths/main.ts [--kills 30] [--seed 1] [--only TARGET]
 */
import { parseArgs } from "node:util";
import { refuse } from "../../../scripts/checks/options.mjs";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { wholeNumber } from "../flags.ts";
import { deathRound, targets } from "./death-rounds.ts";

const { values } = parseArgs({
  options: {
    kills: { type: "string", default: "30" },
    seed: { type: "string", default: "1" },
    only: { type: "string" },
  },
});
const [kills, seed] = [wholeNumber(values, "kills"), wholeNumber(values, "seed", { min: 0 })];
const chosen = targets.filter((target) => target === (values.only ?? target));
if (chosen.length === 0) refuse(`--only is ${values.only}; it accepts ${targets.join(", ")}`);

for (const target of chosen) {
  if (target === "postgres" && noPostgres !== false) {
    console.log(`skipped: ${target}: ${noPostgres}`);
    continue;
  }
  try {
    console.log(`${target}: All held: ${await deathRound({ target, kills, seed })}`);
  } catch (error) {
    console.log(`failed: ${target}:`, error);
    process.exitCode = 1;
  }
}
