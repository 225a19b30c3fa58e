/**
 * Grows a spread cluster from 3 nodes to 6 under load, loses two, one at a time, and shrinks it
 * to 3. Build first. A failing run leaves histories and logs in test-artifacts/.
 *
 *     node --import tsx test/long/scale/main.ts [--rounds 3] [--mebibytes 80]
 */
import { parseArgs } from "node:util";
import { scaleRounds } from "./scale-rounds.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    mebibytes: { type: "string", default: "80" },
  },
});

function whole(name: keyof typeof values, max: number): number {
  const number = Number(values[name]);
  if (Number.isInteger(number) && number >= 1 && number <= max) return number;
  throw new Error(`--${name} must be a whole number from 1 to ${max}, not ${values[name]}`);
}

const [rounds, mebibytes] = [whole("rounds", 100), whole("mebibytes", 4_096)];
console.log(await scaleRounds({ rounds, mebibytes, report: (line) => console.log(line) }));
