/**
 * The rate of pushes with a key beside those without, and how long a search of a million tasks
 * blocks its node. It uses the built package.
 *
 *     node --import tsx bench/task-keys.ts [--rounds 9] [--only pushes|searches] [--quick]
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import type * as Library from "../src/index.ts";
import { loadLibrary } from "../test/support/build.ts";
import { ServerProcess } from "../test/support/processes/program.ts";
import { TemporaryDirectory } from "../test/support/resources.ts";
import { inFlight } from "./harness/callers.ts";
import { describeMachine, spread } from "./harness/measure.ts";
import { grouped, machineReport, markdownTable, spreadText } from "./harness/table.ts";

const { connect, open } = await loadLibrary();

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "9" },
    only: { type: "string" },
    quick: { type: "boolean" },
  },
});
const [rounds, pushesCount, searchedCount] = values.quick
  ? [1, 2_000, 10_000]
  : [Number(values.rounds), 100_000, 1_000_000];
const callersCount = 64;

type Jobs = Library.Queue<object | string, Uint8Array>;

const mail = (n: number) => ({
  order: `ord_${n}`,
  to: `customer-${n}@example.com`,
  template: "receipt",
  subject: "Thank you for your order",
});

const pushes: readonly ((n: number) => Library.PushOptions)[] = [
  () => ({}),
  (n) => ({ key: `order-${n}` }),
  (n) => ({ key: `order-${n % 1_000}`, ifExists: "replace" }),
];

async function pushRate(
  jobs: Jobs,
  optionsOf: (n: number) => Library.PushOptions,
): Promise<number> {
  const ms = await inFlight(pushesCount, callersCount, (n) => jobs.push(mail(n), optionsOf(n)));
  await jobs.purge();
  return (1_000 * pushesCount) / ms;
}

async function pushTable(): Promise<string> {
  using place = new TemporaryDirectory();
  await using server = await ServerProcess.start();
  await using embedded = await open(place.path);
  await using connected = await connect(server.address);
  const rows = [["Pushes", "no key, per second", "new key ÷ no key", "replace ÷ no key"]];
  for (const [name, db] of Object.entries({ embedded, connected })) {
    const jobs = db.queue("bench");
    await jobs.create();
    const rates = new Map(pushes.map((push) => [push, [] as number[]]));
    for (const push of pushes) await pushRate(jobs, push);
    for (let round = 0; round < rounds; round++)
      for (const [push, own] of round % 2 === 0 ? rates : [...rates].toReversed())
        own.push(await pushRate(jobs, push));
    const [base = [], ...keyed] = rates.values();
    const ratios = keyed.map((own) => own.map((rate, at) => rate / must(base[at])));
    rows.push([name, grouped(spread(base).median), ...ratios.map((own) => spreadText(own, 2))]);
  }
  return markdownTable(rows);
}

/** The lengths of the event loop's turns while `work` runs, in ms. */
async function turnsDuring(work: () => Promise<unknown>): Promise<number[]> {
  const turns: number[] = [];
  let lastMs = performance.now();
  const turn = (): void => {
    const nowMs = performance.now();
    turns.push(nowMs - lastMs);
    lastMs = nowMs;
    next = setImmediate(turn);
  };
  let next = setImmediate(turn);
  await work();
  clearImmediate(next);
  return [...turns, performance.now() - lastMs];
}

async function settleAll(
  jobs: Jobs,
  settle: (task: Library.Task<Uint8Array>) => Promise<void>,
): Promise<void> {
  for (let tasks = await jobs.popMany(1_000); tasks.length > 0; tasks = await jobs.popMany(1_000))
    await Promise.all(tasks.map(settle));
}

async function searchTable(): Promise<string> {
  using place = new TemporaryDirectory();
  await using db = await open(place.path);
  const jobs = db.queue("bench");
  await jobs.create();
  const rows = [["Search", "whole search, ms", "median turn, ms", "longest turn, ms"]];
  const measure = async (name: string, options: Library.SearchOptions): Promise<void> => {
    // The checkpoints of the preceding writes would count as the search's turns.
    await sleep(searchedCount / 100);
    const runs: number[][] = [];
    for (let round = 0; round < rounds; round++)
      runs.push(await turnsDuring(() => jobs.peek(options)));
    const totals = runs.map((turns) => turns.reduce((sum, ms) => sum + ms));
    const longest = runs.map((turns) => turns.reduce((most, ms) => Math.max(most, ms)));
    rows.push([
      name,
      spreadText(totals, 0),
      spread(runs.flat()).median.toFixed(1),
      spreadText(longest, 1),
    ]);
  };
  const missing = { match: "ord_none", newest: true };
  for (let from = 0; from < searchedCount; from += 5_000)
    await jobs.pushMany(Array.from({ length: 5_000 }, (_, i) => mail(from + i)));
  await measure("waiting", missing);
  const reason = new TypeError("mailbox unavailable");
  await settleAll(jobs, (task) => task.nack({ dead: true, reason }));
  await measure("dead, with stacks", missing);
  await measure("dead; the text is in every stack's frames", { match: "task-keys" });
  await jobs.alter({ keepValues: true });
  await jobs.revive();
  await settleAll(jobs, (task) => task.ack());
  await measure("done", missing);
  for (let count = 0; count < searchedCount / 100; count++)
    await jobs.push(JSON.stringify(mail(count)).repeat(450));
  await measure("a hundredth as many, of 50 KB", { ...missing, state: "waiting" });
  return markdownTable(rows);
}

using probed = new TemporaryDirectory();
console.log(machineReport(describeMachine(probed.path)));
for (const [name, table] of Object.entries({ pushes: pushTable, searches: searchTable }))
  if (name === (values.only ?? name)) console.log(`\n${await table()}`);
