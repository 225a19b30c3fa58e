/** The short form of test/long/transactions/main.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { playTransactionRounds } from "../../long/transactions/transaction-rounds.ts";
import { byRound } from "../../support/round.ts";
import { notBuilt } from "../../support/processes/program.ts";

test(
  "each committed row gets one task while instances and the database are killed",
  { skip: noPostgres || notBuilt },
  async (t) => {
    const transactions = byRound({ short: 120, long: 300 });
    const { committed, rolledBack } = await playTransactionRounds({
      seed: 1,
      transactions,
      rounds: 1,
      say: (line) => t.diagnostic(line),
    });
    assert.ok(committed >= transactions / 3, `only ${committed} transactions committed`);
    assert.ok(rolledBack >= transactions / 6, `only ${rolledBack} transactions rolled back`);
  },
);
