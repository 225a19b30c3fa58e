/** Runs of three steps, from start to result: Truba on both engines, DBOS and Temporal. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import type { PostgresServer } from "../../../test/support/postgres/postgres-server.ts";
import { spread } from "../measure.ts";
import { grouped, markdownTable, ranged } from "../table.ts";
import type { Library, Load } from "./contender.ts";
import { hasTemporal } from "./temporal.ts";

interface Setup {
  readonly server: PostgresServer;
  readonly peers: string | undefined;
  readonly against: string | undefined;
  readonly rounds: number;
  readonly seconds: number;
  /** Numbers of runs in flight. */
  readonly loads: readonly number[];
  readonly pool: number;
}

/** The least ratios to DBOS. */
const targets: Readonly<Record<string, number>> = {
  "Truba on a folder, 64 in flight": 12,
  "Truba on PostgreSQL, 64 in flight": 5,
  "Truba on a folder, 1 in flight": 3,
};

class Contender {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;

  constructor(name: string, library: Library) {
    this.name = name;
    this.#child = fork(new URL("contender.ts", import.meta.url), [JSON.stringify(library)]);
    this.#ended = once(this.#child, "exit");
  }

  /** The first message says that the process is ready. */
  async message(): Promise<number> {
    const failed = this.#ended.then(() => Promise.reject(new Error(`${this.name} has ended`)));
    return Number((await Promise.race([once(this.#child, "message"), failed]))[0]);
  }

  rate(load: Load): Promise<number> {
    this.#child.send(load);
    return this.message();
  }

  async close(): Promise<void> {
    if (this.#child.connected) this.#child.disconnect();
    await this.#ended;
  }
}

export async function speed(setup: Setup): Promise<void> {
  const { server, peers, pool, against } = setup;
  const [version, fsync] = [
    await server.sql("SHOW server_version"),
    await server.sql("SHOW fsync"),
  ];
  console.log(`PostgreSQL ${version}, fsync ${fsync}`);
  if (peers === undefined) console.log("DBOS is left out: see --peers");
  const all = [
    new Contender("Truba on a folder", { folder: join(server.folder, "own"), log: "own" }),
    new Contender("Truba on PostgreSQL", { folder: join(server.folder, "cache"), log: server.url }),
    ...(peers === undefined ? [] : [new Contender("DBOS", { peers, url: server.url, pool })]),
  ];
  if (peers !== undefined && hasTemporal(peers))
    all.push(new Contender("Temporal", { peers, folder: join(server.folder, "temporal") }));
  else console.log("Temporal is left out: it needs its packages in --peers, and its program");
  const { length } = all;
  if (against !== undefined) {
    await server.sql("CREATE DATABASE other");
    const log = Object.assign(new URL(server.url), { pathname: "/other" }).href;
    all.push(
      new Contender("the other build on a folder", {
        folder: join(server.folder, "other"),
        log: "own",
        checkout: against,
      }),
      new Contender("the other build on PostgreSQL", {
        folder: join(server.folder, "other-cache"),
        log,
        checkout: against,
      }),
    );
  }
  try {
    await Promise.all(all.map((contender) => contender.message()));
    const rows = [
      [
        "Three steps",
        "runs a second",
        "÷ DBOS",
        "target",
        ...(against ? ["÷ the other build"] : []),
      ],
    ];
    for (const inFlight of setup.loads) {
      const rates = await inTurns(setup, all, inFlight);
      for (const [at, { name }] of all.entries()) {
        const own = must(rates[at]);
        const ratios = rates[length + at]?.map((other, round) => must(own[round]) / other);
        const cells = row(`${name}, ${inFlight} in flight`, own, peers ? rates[2] : undefined);
        rows.push(
          against ? [...cells, ratios ? ranged(ratios, (each) => each.toFixed(2)) : ""] : cells,
        );
      }
    }
    console.log(`\n${markdownTable(rows)}`);
  } finally {
    await Promise.all(all.map((contender) => contender.close()));
  }
}

/** Each contender's rates, by round. Round 0 warms up. */
async function inTurns(
  { rounds, seconds }: Setup,
  all: readonly Contender[],
  inFlight: number,
): Promise<number[][]> {
  const columns = all.map((contender) => ({ contender, rates: [] as number[] }));
  for (let round = 0; round <= rounds; round++) {
    for (const { contender, rates } of round % 2 === 0 ? columns : columns.toReversed()) {
      // A pool closes its idle connections during the turns of the others.
      await contender.rate({ inFlight, seconds: seconds / 6 });
      const rate = await contender.rate({ inFlight, seconds: round === 0 ? 5 * seconds : seconds });
      if (round > 0) rates.push(rate);
    }
  }
  return columns.map(({ rates }) => rates);
}

function row(name: string, rates: number[], dbos: number[] | undefined): string[] {
  if (dbos === undefined || dbos === rates) return [name, ranged(rates, grouped), "", ""];
  const ratios = rates.map((each, round) => each / must(dbos[round]));
  const target = targets[name];
  const verdict = target && `${target}: ${spread(ratios).median >= target ? "met" : "missed"}`;
  const ratio = ranged(ratios, (each) => each.toFixed(2));
  return [name, ranged(rates, grouped), ratio, verdict || ""];
}
