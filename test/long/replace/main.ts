/**
 * Replaces the three machines of a cluster in turn, under load. Build first.
 *
 *     node --import tsx test/long/replace/main.ts [--rounds 10] [--kill]
 */
import { parseArgs } from "node:util";
import { replaceRounds } from "./replace-rounds.ts";

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "10" }, kill: { type: "boolean", default: false } },
});
const rounds = Number(values.rounds);
if (!(Number.isInteger(rounds) && rounds >= 1 && rounds <= 1_000))
  throw new Error(`--rounds must be a whole number from 1 to 1,000, not ${values.rounds}`);
console.log(await replaceRounds({ rounds, signal: values.kill ? "SIGKILL" : "SIGTERM" }));
