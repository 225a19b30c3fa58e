/**
 * Three nodes of Truba beside three of etcd. Clients ask the leader, one request at a time each.
 *
 *     node --import tsx bench/three-nodes.ts [--quick] [--rounds N] [--seconds N] [--dir DIR]
 *       [--servers truba,etcd] [--truba="--partitions 1"]… [--against CHECKOUT]
 *
 * Each `--truba` adds a cluster whose nodes get these flags, so settings are compared in one run.
 * `--against` adds a cluster of another build.
 */
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { tableText } from "../src/cli/output.ts";
import { describeMachine, spread } from "./harness/measure.ts";
import { measureStore, type Run, type StoreLoad, warmUp } from "./harness/replicated-load.ts";
import { startEtcd, startTruba, type Store } from "./harness/replicated-stores.ts";
import { Arena, chooseServers, earlierBuild } from "./harness/servers.ts";
import { QUIET_PERCENT } from "./harness/table.ts";

interface Cell extends StoreLoad {
  /** The least ratio of Truba to each other store. */
  readonly targets: Readonly<Partial<Record<string, number>>>;
}

const cells: readonly Cell[] = [
  { verb: "set", clients: 64, targets: { etcd: 3 } },
  { verb: "set", clients: 1, targets: { etcd: 1.5 } },
  { verb: "get", clients: 64, targets: { etcd: 1.5 } },
];

function report(cell: Cell, runs: ReadonlyMap<string, readonly Run[]>): string {
  const ours = runs.get("truba") ?? [];
  const rows = [...runs].map(([name, own]) => {
    const median = (field: keyof Run, digits = 0): string =>
      spread(own.map((run) => run[field])).median.toFixed(digits);
    const row = [
      name,
      median("perSecond"),
      median("p50Ms", 2),
      median("p99Ms", 2),
      median("serversUs"),
      median("otherPercent"),
    ];
    if (name === "truba" || ours.length === 0) return [...row, "", ""];
    const ratio = spread(ours.map((run, round) => run.perSecond / must(own[round]).perSecond));
    const target = cell.targets[name];
    const isQuiet = [ours, own].every(
      (list) => spread(list.map((run) => run.otherPercent)).median <= QUIET_PERCENT,
    );
    const verdict = ratio.median >= (target ?? 0) ? "met" : "missed";
    return [
      ...row,
      `${ratio.median.toFixed(2)} (${ratio.min.toFixed(2)}-${ratio.max.toFixed(2)})`,
      target === undefined ? "" : `${target}: ${isQuiet ? verdict : "disturbed"}`,
    ];
  });
  const titles = [
    `${cell.verb.toUpperCase()} × ${cell.clients}`,
    "per second",
    "p50 ms",
    "p99 ms",
    "servers' µs",
    "other %",
    "truba ÷ this",
    "target",
  ];
  return tableText(
    titles.map((title, at) => ({ title, align: at === 0 ? "left" : "right" })),
    rows,
  );
}

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    rounds: { type: "string" },
    seconds: { type: "string" },
    dir: { type: "string" },
    servers: { type: "string" },
    against: { type: "string" },
    truba: { type: "string", multiple: true, default: [] },
  },
});
const rounds = Number(values.rounds ?? (values.quick ? 3 : 7));
const seconds = Number(values.seconds ?? (values.quick ? 1.5 : 4));
if (!(rounds >= 1 && seconds > 0)) throw new Error("--rounds and --seconds must be above 0");

const builds = values.against === undefined ? undefined : { earlier: earlierBuild(values.against) };
const arena = new Arena(values.dir, builds);
try {
  console.log(JSON.stringify(describeMachine(arena.directory)));
  const starts = { truba: startTruba, etcd: startEtcd };
  const stores: [string, Store][] = [];
  for (const name of chooseServers(values.servers, ["truba", "etcd"], console.log))
    stores.push([name, await starts[name](arena, [])]);
  for (const flags of values.truba)
    stores.push([`truba ${flags}`, await startTruba(arena, flags.trim().split(/\s+/))]);
  if (builds) stores.push(["earlier", await startTruba(arena, [], "earlier")]);
  for (const [, store] of stores) await warmUp(store, 10);
  for (const cell of cells) {
    const turns = [...stores];
    const runs = new Map(turns.map(([name]): [string, Run[]] => [name, []]));
    for (let round = 0; round < rounds; round++) {
      for (const [name, store] of turns)
        must(runs.get(name)).push(await measureStore(store, cell, seconds));
      turns.push(...turns.splice(0, 1));
    }
    console.log(report(cell, runs));
  }
} finally {
  await arena.close();
}
