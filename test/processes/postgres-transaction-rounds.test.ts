/** The short form of scripts/transaction-rounds.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noPostgres } from "../postgres/postgres-server.ts";
import { playTransactionRounds } from "../postgres/transaction-rounds.ts";
import { byRound } from "../round.ts";
import { notBuilt } from "./fixtures/program.ts";

test(
  "each committed row gets one task while instances and the database are killed",
  { skip: noPostgres || notBuilt },
  async (t) => {
    const transactions = byRound({ short: 120, long: 300 });
    const { committed, rolledBack } = await playTransactionRounds({
      seed: 1,
      transactions,
      rounds: 1,
      isPooled: false,
      say: (line) => t.diagnostic(line),
    });
    assert.ok(committed >= transactions / 3, `only ${committed} transactions committed`);
    assert.ok(rolledBack >= transactions / 6, `only ${rolledBack} transactions rolled back`);
  },
);
