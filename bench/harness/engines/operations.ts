/** Plain pushes, sets and gets. Each peer has a pool of ten connections, its default. */
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import { keyOf } from "../../../test/support/numbered.ts";
import type { PostgresServer } from "../../../test/support/postgres/postgres-server.ts";
import { callsPerSecond } from "../callers.ts";
import { spread } from "../measure.ts";
import { type Peers, type Setup, openBuilt, value } from "./libraries.ts";

type Step = (number: number) => Promise<unknown>;
const steps = ["push", "set", "get"] as const;

/** A write resolves once it is durable. */
interface Contender extends Partial<Record<(typeof steps)[number], Step>> {
  readonly name: string;
  close(): Promise<unknown>;
}

const keys = 10_000;
const key = (number: number) => keyOf(number % keys);

async function openTruba(name: string, { folder, url }: PostgresServer): Promise<Contender> {
  const db = await openBuilt(join(folder, name), name === "own" ? name : url);
  const records = db.records();
  const tasks = db.queue("default");
  const set: Step = (number) => records.set(key(number), value(number));
  await Promise.all(Array.from({ length: keys }, (_, number) => set(number)));
  return {
    name,
    set,
    push: (number) => tasks.push(value(number)),
    get: (number) => records.get(key(number)),
    close: () => db.close(),
  };
}

async function openPeers(peers: Peers, { url }: PostgresServer): Promise<Contender[]> {
  const boss = new peers.Boss({ connectionString: url });
  await boss.start();
  await boss.createQueue("tasks");
  const graphile = await peers.graphile.makeWorkerUtils({
    connectionString: url,
  });
  await graphile.migrate();
  return [
    {
      name: "pg-boss",
      push: (number) => boss.send("tasks", { value: value(number) }),
      close: () => boss.stop(),
    },
    {
      name: "graphile-worker",
      push: (number) => graphile.addJob("tasks", { value: value(number) }),
      close: () => graphile.release(),
    },
  ];
}

/** The median rate, and the median of the rounds' ratios of `ours` to it. */
function cell(rates: readonly number[], ours: readonly number[]): string {
  if (rates.length === 0) return "";
  const ratio = spread(rates.map((each, round) => must(ours[round]) / each)).median;
  const text = Math.round(spread(rates).median).toLocaleString("en");
  return rates === ours ? text : `${text} (${ratio.toFixed(2)} ×)`;
}

export async function operations({ server, peers, rounds, seconds }: Setup): Promise<void> {
  const all = [await openTruba("postgres", server), await openTruba("own", server)];
  if (peers !== undefined) all.push(...(await openPeers(peers, server)));
  console.log("\nOperations a second; in brackets, Truba on PostgreSQL divided by that column.\n");
  console.log(`| | in flight | ${all.map(({ name }) => name).join(" | ")} |`);
  console.log(`| --- |${" ---: |".repeat(all.length + 1)}`);
  for (const name of steps) {
    for (const inFlight of [1, 64, 1_024]) {
      const columns = all.map((contender) => ({ step: contender[name], rates: [] as number[] }));
      // Round 0 warms up.
      for (let round = 0; round <= rounds; round++) {
        for (const { step, rates } of round % 2 === 0 ? columns : columns.toReversed()) {
          const measured = step && (await callsPerSecond({ seconds, inFlight }, step));
          if (measured !== undefined && round > 0) rates.push(measured);
        }
      }
      const cells = columns.map(({ rates }) => cell(rates, must(columns[0]).rates));
      console.log(`| ${name} | ${inFlight} | ${cells.join(" | ")} |`);
    }
  }
  for (const contender of all) await contender.close();
}
