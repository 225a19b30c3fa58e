/**
 * `npm run soak`: checks that a steady load has a steady cost. Each run drives one target through
 * the library, samples its processes, lets them idle, and restarts one. It fails if a figure grows,
 * if an idle node works, if its archive stays behind, or if the load does not complete. It needs
 * Linux.
 *
 *     --only cluster,spread   targets: embedded, server, cluster, spread, postgres; default all
 *     --scenarios tasks,all   see test/long/soak/scenarios.ts; default each load, two of once, all
 *     --minutes 20            the length of each run's load
 *     --segment-bytes 16MiB   default: the product's. Smaller segments need a lighter load
 *     --cores N               the cores that the runs share; default all
 *     --seed N                chooses the steady load of the scenario `once`
 *     --build DIR             another built checkout, for both servers and library
 *     --out DIR               receives TARGET.svg and TARGET.json; default test-artifacts/soak
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { soakChart } from "./chart.ts";
import { readOptions } from "./options.ts";
import { type Outcome, play, summaryOf } from "./run.ts";
import { type Plan, type Target, coresOf } from "./targets.ts";

const { plans, cores, out, seed } = readOptions();
const outcomes: Outcome[] = [];
const running = new Map<Promise<void>, number>();
const targets = new Set<Target>();
let isInterrupted = false;

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void interrupt());
mkdirSync(out, { recursive: true });
console.log(`Soak with --seed ${seed}: ${plans.length} runs`);
const skipsPostgres = noPostgres !== false && plans.some(({ target }) => target === "postgres");
if (skipsPostgres) console.log(`skipped: ${noPostgres}`);
for (const plan of plans) if (plan.target !== "postgres" || !skipsPostgres) await launch(plan);
await Promise.all(running.keys());

const failedCount = outcomes.filter(({ faults }) => faults.length > 0).length;
const verdict =
  failedCount === 0 ? "All held" : `failed: ${failedCount} of ${outcomes.length} runs`;
console.log(`${verdict}; the charts are in ${out}`);
if (failedCount > 0) process.exitCode = 1;

/** Waits until the run fits. A starved load speeds up when others end, which looks like growth. */
async function launch(plan: Plan): Promise<void> {
  const needed = coresOf(plan);
  const busy = (): number => [...running.values()].reduce((sum, each) => sum + each, 0);
  while (running.size > 0 && busy() + needed > cores) await Promise.race(running.keys());
  if (isInterrupted) return;
  // Runs start one after the other, because starting processes takes much CPU time.
  await new Promise<void>((onStarted) => {
    const run: Promise<void> = play(plan, targets, onStarted).then((outcome) => {
      running.delete(run);
      report(outcome);
      return onStarted();
    });
    running.set(run, needed);
  });
}

/** Leaves neither processes nor data directories behind. */
async function interrupt(): Promise<void> {
  isInterrupted = true;
  await Promise.allSettled([...targets].map((target) => target[Symbol.asyncDispose]()));
  process.exit(1);
}

/** Rewrites the target's files after each run, so that an interrupted soak leaves its results. */
function report(outcome: Outcome): void {
  outcomes.push(outcome);
  console.log(summaryOf(outcome));
  const { target } = outcome.plan;
  const own = plans.flatMap((plan) =>
    outcomes.filter((each) => each.plan === plan && plan.target === target),
  );
  writeFileSync(join(out, `${target}.svg`), soakChart(own));
  writeFileSync(join(out, `${target}.json`), `${JSON.stringify(own)}\n`);
}
