/**
 * Truba beside the queues and workflow engines that a user would choose instead. README.md has the
 * method, and shows how to install the peers.
 *
 *     node bench/peers.ts [--peers DIR] [--against CHECKOUT] [--sync-ms 2]
 *         [--tables jobs,slow-disk,runs,program,maps,writes] [--sides NAME,NAME] [--cells NAME,NAME]
 *         [--rounds 5] [--seconds 0.8] [--backlog COUNT] [--quick]
 *
 * Without `--peers`, only Truba is measured. `--seconds` scales the turns that last a given time.
 * `--backlog` gives every side the same backlog.
 */
import { execFileSync } from "node:child_process";
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { chosen, positive } from "./harness/flags.ts";
import { peerPackages } from "./harness/needs.ts";
import { type Application, type Cell, cells } from "./harness/peers/cells.ts";
import { type Comparison, comparisons } from "./harness/peers/comparisons.ts";
import type { Sample } from "./harness/peers/meter.ts";
import { type Column, peersTables } from "./harness/peers/report.ts";
import { type Entrant, type SideName, isPeer, sides, titleOf } from "./harness/peers/sides.ts";
import { Stage } from "./harness/peers/stage.ts";
import { progress, report } from "./harness/report.ts";
import { inTurns } from "./harness/rounds.ts";
import { otherBuild } from "./harness/servers.ts";
import type { Table } from "./harness/table.ts";

interface Running extends Entrant {
  readonly application: Application;
}

const { values: flags } = parseArgs({
  options: {
    peers: { type: "string" },
    against: { type: "string" },
    "sync-ms": { type: "string" },
    tables: { type: "string" },
    sides: { type: "string" },
    cells: { type: "string" },
    rounds: { type: "string" },
    seconds: { type: "string" },
    backlog: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const { peers, quick: isQuick } = flags;
const givenSyncMs =
  flags["sync-ms"] === undefined ? undefined : positive("sync-ms", flags["sync-ms"]);
const rounds = positive("rounds", flags.rounds ?? (isQuick ? "1" : "5"));
const seconds = positive("seconds", flags.seconds ?? (isQuick ? "0.2" : "0.8"));
const backlog = flags.backlog ?? (isQuick ? "1000" : undefined);
const equalBacklogCount = backlog === undefined ? undefined : positive("backlog", backlog);
const against = flags.against === undefined ? undefined : otherBuild(flags.against);
const chosenTables = chosen("tables", flags.tables, comparisons);
const chosenSides = chosen("sides", flags.sides, sides);
const chosenCells = chosen("cells", flags.cells, cells);
const fault = peers === undefined ? undefined : (await peerPackages.check(peers)).remedy;
if (fault !== undefined) throw new Error(fault);

function entrantsOf(name: SideName, syncMs: number): Entrant[] {
  if (!chosenSides.includes(name)) return [];
  if (!isPeer(name)) return against === undefined ? [{ name }] : [{ name }, { name, against }];
  const { bypassesShim, skipsSync } = sides[name];
  const escapesSlowSyncs = syncMs > 0 && bypassesShim && !skipsSync;
  return peers === undefined || escapesSlowSyncs ? [] : [{ name }];
}

async function compare(comparison: Comparison): Promise<Table[]> {
  if (comparison.isUnpublished && flags.tables === undefined) return [];
  const syncMs = givenSyncMs ?? comparison.syncMs ?? 0;
  const title = comparison.title + (syncMs > 0 ? `, with syncs of ${syncMs} ms` : "");
  const entrants = comparison.sides.flatMap((name) => entrantsOf(name, syncMs));
  const ownCells = comparison.cells.filter((name) => chosenCells.includes(name));
  if (ownCells.length === 0 || entrants.length === 0) return [];
  await using stage = new Stage({ peers, syncMs });
  const running: Running[] = [];
  for (const entrant of entrants)
    running.push({ ...entrant, application: await stage.start(entrant, comparison.subject) });
  const columns: Column[] = [];
  for (const name of ownCells) {
    progress(`${title}: ${name}`);
    columns.push(...(await measure(cells[name], running)));
  }
  return peersTables(title, entrants, columns);
}

async function measure(cell: Cell, running: readonly Running[]): Promise<Column[]> {
  const able = running.filter(({ name }) => name !== cell.without);
  if (!isQuick) for (const side of able) await turn(cell, side, cell.warmTurns);
  const results = await inTurns(able, rounds, (side) => turn(cell, side, 1));
  return cell.columns.map((title, index) => ({
    title,
    samples: running.map((side) =>
      (results[able.indexOf(side)] ?? []).map((samples) => must(samples[index])),
    ),
  }));
}

async function turn(cell: Cell, side: Running, scale: number): Promise<Sample[]> {
  const { backlogCount = 100_000, skipsSync, bypassesShim } = sides[side.name];
  const size = {
    seconds: scale * seconds,
    backlogCount: Math.ceil(scale * (equalBacklogCount ?? backlogCount)),
    scale: isQuick ? scale / 16 : scale,
  };
  const samples = await cell.turn(side.application, size).catch((cause: unknown) => {
    throw new Error(`${titleOf(side)} failed`, { cause });
  });
  // Otherwise the next side's syncs would compete with the writes that this one has put off.
  if (skipsSync) execFileSync("sync", ["--file-system", tmpdir()]);
  else if (!bypassesShim && samples.some(({ syncs }) => syncs === 0))
    throw new Error(`${titleOf(side)} counts as durable, but no sync was seen`);
  return samples;
}

const tables: Table[] = [];
for (const name of chosenTables) tables.push(...(await compare(comparisons[name])));
if (tables.length === 0) throw new Error("no chosen table has a chosen side and a chosen cell");
report({ rounds, tables });
