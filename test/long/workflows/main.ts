/**
 * Sagas under kills of workers and nodes, with a deploy of changed code in the middle. With
 * `--payroll`, one map in a shared directory instead.
 *
 *     npm run build && node test/long/workflows/main.ts
 *         [--runs 10000 | --payroll PEOPLE] [--seed N] [--spread | --postgres]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { wholeNumber } from "../flags.ts";
import { payrollRound } from "./payroll-round.ts";
import { workflowRounds } from "./workflow-rounds.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "10000" },
    payroll: { type: "string" },
    seed: { type: "string", default: String(Math.floor(Date.now() / 1_000)) },
    spread: { type: "boolean", default: false },
    postgres: { type: "boolean", default: false },
  },
});

const runs = wholeNumber(values, "runs", { min: 100 });
const seed = wholeNumber(values, "seed");
assert.ok(!(values.spread && values.postgres), "choose either --spread or --postgres");
if (values.payroll !== undefined)
  console.log(await payrollRound(wholeNumber(values, "payroll", { min: 1_000 })));
else if (values.postgres && noPostgres !== false) console.log(`skipped: ${noPostgres}`);
else {
  console.log(`seed ${seed}`);
  await using server = values.postgres ? await PostgresServer.create() : undefined;
  const flags = ["--dead-after", "2s"];
  if (server !== undefined) flags.push("--log", server.url);
  if (values.spread) flags.push("--placement", "spread", "--partitions", "6");
  console.log(await workflowRounds({ runs, seed, flags, say: console.log }));
}
