/** Signals with real processes in a shared directory. */
import { test } from "node:test";
import { signalRound } from "../../long/workflows/signal-rounds.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { byRound, seedOfRound } from "../../support/round.ts";

test(
  "each signal is consumed once and in its sender's order, while runs end and workers are killed",
  { skip: notBuilt },
  async (t) => {
    const count = byRound({ short: 30, long: 300 });
    t.diagnostic(await signalRound({ count, seed: seedOfRound(t) }));
  },
);
