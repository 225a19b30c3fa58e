/**
 * Three nodes of Truba beside three of etcd. Clients ask the leader, one request at a time each.
 *
 *     node bench/three-nodes.ts [--rounds 7] [--seconds 4] [--quick]
 *         [--against CHECKOUT] [--truba="--partitions 4"]…
 *
 * `--against` measures a cluster of another build in the place of etcd. Each `--truba` adds a
 * cluster whose nodes get these flags, so settings are compared in one run.
 */
import { parseArgs } from "node:util";
import { positive } from "./harness/flags.ts";
import { type StoreLoad, measureStore, warmUp } from "./harness/replicated-load.ts";
import { startEtcd, startTruba } from "./harness/replicated-stores.ts";
import { progress, report } from "./harness/report.ts";
import { inTurns } from "./harness/rounds.ts";
import { Arena, otherBuild } from "./harness/servers.ts";
import { figureRows } from "./harness/table.ts";

const loads: Readonly<Record<string, StoreLoad>> = {
  "SET, 64 clients": { verb: "set", clients: 64 },
  "SET, one client": { verb: "set", clients: 1 },
  "GET, 64 clients": { verb: "get", clients: 64 },
};

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string" },
    seconds: { type: "string" },
    quick: { type: "boolean", default: false },
    against: { type: "string" },
    truba: { type: "string", multiple: true, default: [] },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "7"));
const seconds = positive("seconds", flags.seconds ?? (flags.quick ? "1" : "4"));
const other = flags.against === undefined ? undefined : otherBuild(flags.against);

const arena = new Arena(other);
try {
  const stores = new Map([["Truba", await startTruba(arena, [])]]);
  if (other === undefined) stores.set("etcd", await startEtcd(arena));
  else stores.set("the other build", await startTruba(arena, [], "other"));
  for (const words of flags.truba)
    stores.set(words, await startTruba(arena, words.trim().split(/\s+/)));
  for (const store of stores.values()) await warmUp(store, flags.quick ? 1 : 10);
  const others = [...stores.keys()].slice(1);
  const table = [["Figure", "Truba", ...others.flatMap((name) => [name, `Truba ÷ ${name}`])]];
  for (const [title, load] of Object.entries(loads)) {
    progress(title);
    const sides = await inTurns([...stores.values()], rounds, (store) =>
      measureStore(store, load, seconds),
    );
    table.push(...figureRows(title, sides));
  }
  report({ rounds, tables: [table] });
} finally {
  await arena.close();
}
