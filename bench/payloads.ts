/**
 * `npm run bench`: real payloads, for long enough to include checkpoints, beside Redis, etcd and
 * BullMQ. See README.md for method and results.
 *
 *     npm run bench -- [--quick] [--rounds N] [--only PATTERN] [--earlier CHECKOUT] [--dir DIR]
 *       [--svg FILE]
 *
 * `--only` chooses parts by name, such as "SET of 8|jobs". `--earlier` adds that checkout's build
 * to the first three rounds. Only a full run redraws payloads.svg, unless `--svg` names a file.
 */
import { existsSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { must } from "../src/base/assert.ts";
import { programIn } from "../test/support/build.ts";
import { repository } from "../test/support/repository.ts";
import { describeMachine } from "./harness/measure.ts";
import { backlogPart } from "./harness/payloads/backlog.ts";
import { payloadsChart } from "./harness/payloads/chart.ts";
import { jobsPart } from "./harness/payloads/jobs.ts";
import type { Part, PartResult, Side } from "./harness/payloads/part.ts";
import { replicatedPart } from "./harness/payloads/replicated.ts";
import { payloadsReport } from "./harness/payloads/report.ts";
import { setsPart } from "./harness/payloads/sets.ts";
import { Arena, chooseServers, type ServerName } from "./harness/servers.ts";
import { machineReport } from "./harness/table.ts";

const parts = [...[1, 8, 50].map(setsPart), backlogPart, replicatedPart, jobsPart];
const earlierRounds = 3;

/** Sides take turns, in an order that rotates. */
async function runPart(
  arena: Arena,
  part: Part,
  { builds, rounds, scale }: { builds: readonly ServerName[]; rounds: number; scale: number },
): Promise<PartResult> {
  const turns: PartResult["turns"] = {};
  const sides: [ServerName, Side][] = [];
  for (const name of chooseServers(undefined, [...builds, part.peer], console.error))
    sides.push([name, await part.open(arena, name, scale)]);
  for (let round = 1; round <= rounds; round++) {
    for (const [name, side] of sides) {
      if (name === "earlier" && round > earlierRounds) continue;
      const turn = await side.turn();
      (turns[name] ??= []).push(turn);
      const figures = Object.entries(turn.figures).map(([key, n]) => `${key} ${n.toFixed(2)}`);
      console.error(`${part.name}, round ${round}, ${name}: ${figures.join(", ")}`);
    }
    sides.push(must(sides.shift()));
  }
  for (const [, side] of sides) await side.close();
  return { part, turns };
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      quick: { type: "boolean", default: false },
      rounds: { type: "string" },
      only: { type: "string", default: "" },
      earlier: { type: "string" },
      dir: { type: "string" },
      svg: { type: "string" },
    },
  });
  const rounds = Number(values.rounds ?? (values.quick ? 1 : 5));
  if (!Number.isInteger(rounds) || rounds < 1)
    throw new Error(`--rounds must be 1 or more, not "${values.rounds}"`);
  const chosen = parts.filter(({ name }) => new RegExp(values.only).test(name));
  if (chosen.length === 0) {
    const names = parts.map(({ name }) => name).join("; ");
    throw new Error(`--only "${values.only}" matches no part; they are: ${names}`);
  }
  const earlier = programIn(values.earlier ?? repository);
  if (!existsSync(earlier)) throw new Error(`${earlier} is missing: build that checkout first`);
  const builds: ServerName[] = values.earlier === undefined ? ["truba"] : ["truba", "earlier"];
  const arena = new Arena(values.dir, { earlier });
  try {
    console.log(`${machineReport(describeMachine(arena.directory))}\n`);
    const results: PartResult[] = [];
    for (const part of chosen)
      results.push(await runPart(arena, part, { builds, rounds, scale: values.quick ? 0.1 : 1 }));
    console.log(payloadsReport(results));
    if (values.quick) console.log("--quick: these figures prove nothing");
    const isFull = !values.quick && chosen.length === parts.length;
    const ownChart = fileURLToPath(new URL("payloads.svg", import.meta.url));
    const chart = values.svg ?? (isFull ? ownChart : undefined);
    if (chart !== undefined) writeFileSync(chart, payloadsChart(results));
  } finally {
    await arena.close();
  }
}

await main();
