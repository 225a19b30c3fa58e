/**
 * Sagas under kills of workers and nodes, with a deploy of changed code in the middle. With
 * `--signals`, conversations instead, and with `--questions`, callers of one run: both embedded,
 * unless an engine is named. With `--payroll`, one map in a shared directory.
 *
 *     npm run build && node --import tsx test/long/workflows/main.ts
 *         [--runs 10000 | --signals SECONDS | --questions KILLS | --payroll PEOPLE] [--seed N]
 *         [--cluster | --spread | --postgres]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { wholeNumber } from "../flags.ts";
import { payrollRound } from "./payroll-round.ts";
import { questionRounds } from "./question-rounds.ts";
import { signalRounds } from "./signal-rounds.ts";
import { workflowRounds } from "./workflow-rounds.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "10000" },
    signals: { type: "string" },
    payroll: { type: "string" },
    questions: { type: "string" },
    cluster: { type: "boolean", default: false },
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
  const hasNodes = values.cluster || values.spread || values.postgres;
  if (values.questions !== undefined)
    console.log(
      await questionRounds(
        wholeNumber(values, "questions", { min: 1 }),
        hasNodes ? flags : undefined,
      ),
    );
  else if (values.signals === undefined)
    console.log(await workflowRounds({ runs, seed, flags, say: console.log }));
  else {
    const seconds = wholeNumber(values, "signals", { min: 5 });
    console.log(await signalRounds({ seconds, seed, flags: hasNodes ? flags : undefined }));
  }
}
