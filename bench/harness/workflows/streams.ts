/**
 * The time from `emit` to the reader: for one run, and for many at once. Each run emits 20 values a
 * second, and has its own reader. Workers and readers share this process, and so one clock.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import type * as library from "../../../src/index.ts";
import { loadLibrary } from "../../../test/support/build.ts";
import type { PostgresServer } from "../../../test/support/postgres/postgres-server.ts";
import { ServerProcess } from "../../../test/support/processes/program.ts";
import { grouped, markdownTable, ranged } from "../table.ts";
import { Ticker } from "./ticker.ts";

interface Setup {
  readonly server: PostgresServer;
  readonly rounds: number;
  readonly seconds: number;
  readonly streamsCount: number;
}

type Figures = Readonly<Record<"p50" | "p99" | "perSecond", number>>;

const ticker = new Ticker();
/** Values count only once all runs have begun, and until the first one ends. */
const marginMs = 1_500;

export async function streams(setup: Setup): Promise<void> {
  const { server, rounds, seconds, streamsCount } = setup;
  const truba = await loadLibrary();
  await using node = await ServerProcess.start({ data: join(server.folder, "streams-server") });
  const engines = {
    "a folder": () => truba.open(join(server.folder, "streams")),
    PostgreSQL: () => truba.open(join(server.folder, "streams-cache"), { log: server.url }),
    "a server": () => truba.connect(node.address),
  };
  const rows = [["Emit to reader", "values a second", "p50 ms", "p99 ms", "p99 ÷ one run"]];
  for (const [name, open] of Object.entries(engines)) {
    await using db = await open();
    const runs = db.workflows("stream");
    runs.work({ concurrency: streamsCount }, (ctx, endMs: number) =>
      ctx.step("emit", (step) => emitUntil(endMs, step)),
    );
    const [lone, many]: [Figures[], Figures[]] = [[], []];
    await measure(runs, streamsCount, seconds);
    while (many.length < rounds) {
      lone.push(await measure(runs, 1, seconds));
      many.push(await measure(runs, streamsCount, seconds));
    }
    const ratios = many.map(({ p99 }, round) => p99 / must(lone[round]).p99);
    rows.push(
      [`${name}, 1 run`, ...cells(lone), ""],
      [`${name}, ${grouped(streamsCount)} runs`, ...cells(many), ranged(ratios, tenths)],
    );
  }
  console.log(`\n${markdownTable(rows)}`);
}

/** A value is the time at which it was due, so a process that falls behind cannot hide that. */
function emitUntil(endMs: number, { emit }: library.StepContext): Promise<void> {
  return ticker.repeat((dueMs) => {
    void emit(dueMs);
    return dueMs < endMs;
  });
}

async function measure(runs: library.Workflows, count: number, seconds: number): Promise<Figures> {
  const fromMs = performance.now() + marginMs;
  const toMs = fromMs + 1_000 * seconds;
  const delays: number[] = [];
  const follow = async (): Promise<void> => {
    const { id } = await runs.start(toMs + marginMs / 3);
    let last = 0;
    for await (const { number, value } of runs.events(id)) {
      assert.equal(number, ++last);
      if (typeof value === "number" && value >= fromMs && value < toMs)
        delays.push(performance.now() - value);
    }
    await runs.result(id);
  };
  await Promise.all(Array.from({ length: count }, follow));
  const sorted = Float64Array.from(delays).sort();
  const quantile = (share: number): number => must(sorted[Math.ceil(share * sorted.length) - 1]);
  return { p50: quantile(0.5), p99: quantile(0.99), perSecond: delays.length / seconds };
}

function cells(rounds: readonly Figures[]): string[] {
  const of = (name: keyof Figures): number[] => rounds.map((figures) => figures[name]);
  return [ranged(of("perSecond"), grouped), ranged(of("p50"), tenths), ranged(of("p99"), tenths)];
}

function tenths(value: number): string {
  return value.toFixed(1);
}
