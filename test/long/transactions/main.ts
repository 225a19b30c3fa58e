/**
 * The long form of test/long/transactions/transaction-rounds.ts.
 *
 *     npm run build && node --import tsx test/long/transactions/main.ts
 *         [--transactions 10000] [--rounds 10] [--seed N] [--pooler]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { noPooler, noPostgres } from "../../support/postgres/postgres-server.ts";
import { playTransactionRounds } from "./transaction-rounds.ts";

const { values } = parseArgs({
  options: {
    transactions: { type: "string", default: "10000" },
    rounds: { type: "string", default: "10" },
    seed: { type: "string", default: String(Math.floor(Date.now() / 1_000)) },
    pooler: { type: "boolean", default: false },
  },
});

function positive(name: "transactions" | "rounds" | "seed"): number {
  const value = Number(values[name]);
  assert.ok(
    Number.isInteger(value) && value > 0,
    `--${name} is ${values[name]}; it must be a whole number from 1 on`,
  );
  return value;
}

const missing = values.pooler ? noPooler : noPostgres;
if (missing === false) {
  console.log(`seed ${positive("seed")}`);
  const { committed, rolledBack, interrupted, undone, tasks } = await playTransactionRounds({
    seed: positive("seed"),
    transactions: positive("transactions"),
    rounds: positive("rounds"),
    isPooled: values.pooler,
    say: console.log,
  });
  console.log(
    `All held: ${committed} committed, ${rolledBack} rolled back, ${interrupted} interrupted, ${undone} asynchronous commits undone; ${tasks} rows with one task each, an empty inbox, equal digests`,
  );
} else console.log(`skipped: ${missing}`);
