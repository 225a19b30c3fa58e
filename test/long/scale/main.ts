/**
 * Grows a spread cluster from 3 nodes to 6 under load, loses two, one at a time, and shrinks it
 * to 3. Build first. A failing run leaves histories and logs in test-artifacts/.
 *
 *     node --import tsx test/long/scale/main.ts [--rounds 3] [--mebibytes 80]
 */
import { parseArgs } from "node:util";
import { wholeNumber } from "../flags.ts";
import { scaleRounds } from "./scale-rounds.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    mebibytes: { type: "string", default: "80" },
  },
});

const [rounds, mebibytes] = [
  wholeNumber(values, "rounds", { max: 100 }),
  wholeNumber(values, "mebibytes", { max: 4_096 }),
];
console.log(await scaleRounds({ rounds, mebibytes, report: (line) => console.log(line) }));
