/**
 * The long form of test/long/transactions/transaction-rounds.ts.
 *
 *     npm run build && node test/long/transactions/main.ts
 *         [--transactions 10000] [--rounds 10] [--seed N]
 */
import { parseArgs } from "node:util";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { wholeNumber } from "../flags.ts";
import { playTransactionRounds } from "./transaction-rounds.ts";

const { values } = parseArgs({
  options: {
    transactions: { type: "string", default: "10000" },
    rounds: { type: "string", default: "10" },
    seed: { type: "string", default: String(Math.floor(Date.now() / 1_000)) },
  },
});

if (noPostgres === false) {
  console.log(`seed ${wholeNumber(values, "seed")}`);
  const { committed, rolledBack, interrupted, undone, tasks } = await playTransactionRounds({
    seed: wholeNumber(values, "seed"),
    transactions: wholeNumber(values, "transactions"),
    rounds: wholeNumber(values, "rounds"),
    say: console.log,
  });
  console.log(
    `All held: ${committed} committed, ${rolledBack} rolled back, ${interrupted} interrupted, ${undone} asynchronous commits undone; ${tasks} rows with one task each, an empty inbox, equal digests`,
  );
} else console.log(`skipped: ${noPostgres}`);
