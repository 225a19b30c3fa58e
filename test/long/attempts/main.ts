/**
 * Sends tasks (1% poison) through a rate-limited handler during two rolling restarts. Build first.
 *
 *     node --import tsx test/long/attempts/main.ts [--tasks 10000]
 */
import { parseArgs } from "node:util";
import { attemptRounds } from "./attempt-rounds.ts";

const { values } = parseArgs({ options: { tasks: { type: "string", default: "10000" } } });
const tasks = Number(values.tasks);
if (!(Number.isInteger(tasks) && tasks >= 100 && tasks <= 100_000))
  throw new Error(`--tasks must be a whole number from 100 to 100,000, not ${values.tasks}`);
console.log(await attemptRounds({ tasks, perSecond: Math.ceil(tasks / 40), rollingRestarts: 2 }));
