/**
 * Eight processes in separate network namespaces, with and without `flock`, race for one directory
 * under pauses and kills. There must never be two owners, and no acknowledged task may be lost or
 * doubled. Needs Linux and the right to run `unshare -n`.
 *
 *     npm run build && node test/long/ownership/main.ts [--rounds 300] [--seed N]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { noIsolation } from "./contender.ts";
import { ownershipRounds } from "./ownership-rounds.ts";

/** Longer than the 20 s for which a process without proof waits for the owner's heartbeat. */
const longPauseMs = 27_000;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "300" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
  },
});
assert.match(
  values.rounds,
  /^[1-9]\d{0,3}$/,
  `--rounds is ${values.rounds}; it must be from 1 to 9999`,
);
assert.match(values.seed, /^\d+$/, `--seed is ${values.seed}; it must be a whole number`);
const [rounds, seed] = [Number(values.rounds), Number(values.seed)];
if (noIsolation === false) {
  console.log(`${rounds} rounds, seed ${seed}`);
  console.log(`All held: ${await ownershipRounds({ rounds, seed, longPauseMs })}`);
} else console.log(`skipped: ${noIsolation}`);
