/**
 * Kills and closes the owner of a shared directory, under tasks, sessions, workflows and patches.
 *
 *     npm run build && node --import tsx test/long/takeovers/main.ts [--rounds 30]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { wholeNumber } from "../flags.ts";
import { takeoverRounds } from "./takeover-rounds.ts";

const { values } = parseArgs({ options: { rounds: { type: "string", default: "30" } } });
assert.match(
  values.rounds,
  /^[1-9]\d{0,2}$/,
  `--rounds is ${values.rounds}; it must be from 1 to 999`,
);
console.log(`All held: ${await takeoverRounds(wholeNumber(values, "rounds"))}`);
