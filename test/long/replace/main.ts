/**
 * Replaces the three machines of a cluster in turn, under load. Build first.
 *
 *     node --import tsx test/long/replace/main.ts [--rounds 10] [--kill]
 */
import { parseArgs } from "node:util";
import { wholeNumber } from "../flags.ts";
import { replaceRounds } from "./replace-rounds.ts";

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "10" }, kill: { type: "boolean", default: false } },
});
const rounds = wholeNumber(values, "rounds", { max: 1_000 });
console.log(await replaceRounds({ rounds, signal: values.kill ? "SIGKILL" : "SIGTERM" }));
