/**
 * Sends tasks (1% poison) through a rate-limited handler during two rolling restarts. Build first.
 *
 *     node --import tsx test/long/attempts/main.ts [--tasks 10000]
 */
import { parseArgs } from "node:util";
import { wholeNumber } from "../flags.ts";
import { attemptRounds } from "./attempt-rounds.ts";

const { values } = parseArgs({ options: { tasks: { type: "string", default: "10000" } } });
const tasks = wholeNumber(values, "tasks", { min: 100, max: 100_000 });
console.log(await attemptRounds({ tasks, perSecond: Math.ceil(tasks / 40), rollingRestarts: 2 }));
