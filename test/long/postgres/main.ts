/**
 * The long form of test/long/postgres/postgres-rounds.ts.
 *
 *     npm run build && node test/long/postgres/main.ts [--rounds 20]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { wholeNumber } from "../flags.ts";
import { playRounds } from "./postgres-rounds.ts";

const pauseMaxMs = 500;
const { values } = parseArgs({ options: { rounds: { type: "string", default: "20" } } });
const rounds = wholeNumber(values, "rounds");

if (noPostgres === false) {
  const { tasks, pauseMs } = await playRounds({
    rounds,
    stopMs: 15_000,
    pushes: 200,
    say: console.log,
  });
  console.log(
    `${tasks} tasks acknowledged, 0 lost, 0 done twice, equal digests; longest pause ${pauseMs} ms`,
  );
  assert.ok(pauseMs < pauseMaxMs, `the other nodes may pause for ${pauseMaxMs} ms`);
} else console.log(`skipped: ${noPostgres}`);
