/**
 * Real payloads beside Redis and BullMQ, for long enough to include checkpoints. README.md has the
 * method.
 *
 *     node bench/payloads.ts [--only 1kb,8kb,50kb,backlog,jobs] [--rounds 5] [--quick]
 */
import { parseArgs } from "node:util";
import { chosen, positive } from "./harness/flags.ts";
import { backlogPart } from "./harness/payloads/backlog.ts";
import { payloadsChart } from "./harness/payloads/chart.ts";
import { jobsPart } from "./harness/payloads/jobs.ts";
import type { Part, PartResult } from "./harness/payloads/part.ts";
import { setsPart } from "./harness/payloads/sets.ts";
import { progress, report } from "./harness/report.ts";
import { inTurns } from "./harness/rounds.ts";
import { Arena } from "./harness/servers.ts";
import { type Table, figureRows } from "./harness/table.ts";

const parts = {
  "1kb": setsPart(1),
  "8kb": setsPart(8),
  "50kb": setsPart(50),
  backlog: backlogPart,
  jobs: jobsPart,
};

const { values: flags } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "5"));
const scale = flags.quick ? 0.1 : 1;
const names = chosen("only", flags.only, parts);
const arena = new Arena();

async function measure(part: Part): Promise<PartResult> {
  progress(part.name);
  const sides = [await part.open(arena, "truba", scale), await part.open(arena, "redis", scale)];
  const [truba = [], redis = []] = await inTurns(sides, rounds, (side) => side.turn());
  for (const side of sides) await side.close();
  return { part, turns: { truba, redis } };
}

function tableOf(results: readonly PartResult[], peer: Part["peer"]): Table {
  const rows = results.flatMap(({ part, turns }) => {
    const sides = [turns.truba, turns.redis].map((own) => own.map(({ figures }) => figures));
    return part.peer === peer ? figureRows(part.name, sides) : [];
  });
  return [["Figure", "Truba", peer, `Truba ÷ ${peer}`], ...rows];
}

try {
  const results: PartResult[] = [];
  for (const name of names) results.push(await measure(parts[name]));
  const peers = new Set(results.map(({ part }) => part.peer));
  const tables = [...peers].map((peer) => tableOf(results, peer));
  report({ rounds, tables, files: { "bench/payloads.svg": payloadsChart(results) } });
} finally {
  await arena.close();
}
