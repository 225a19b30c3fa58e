/**
 * The cost of a task in one of many groups, beside a task without a group, in one run. An embedded
 * database on disk takes all pushes (64 in flight), then a worker does all tasks.
 *
 *     node --import tsx bench/task-groups.ts [--groups 100000] [--each 3] [--rounds 5]
 */
import { parseArgs } from "node:util";
import { open } from "../src/index.ts";
import { TemporaryDirectory } from "../test/support/resources.ts";
import { spread } from "./harness/measure.ts";

const { values } = parseArgs({
  options: {
    groups: { type: "string", default: "100000" },
    each: { type: "string", default: "3" },
    rounds: { type: "string", default: "5" },
  },
});
const groups = Number(values.groups);
const tasks = groups * Number(values.each);
const inFlight = 64;
const payload = Buffer.alloc(100, 0x61);

/** Microseconds for one task: its push, its delivery and its acknowledgement. */
interface Cost {
  readonly time: number;
  readonly processor: number;
}

async function measure(folder: string, grouped: boolean): Promise<Cost> {
  await using db = await open(folder);
  const jobs = db.queue("bench");
  await jobs.create();
  const startMs = performance.now();
  const startUsage = process.cpuUsage();
  let pushed = 0;
  const push = async (): Promise<void> => {
    while (pushed++ < tasks)
      await jobs.push(payload, grouped ? { group: `customer-${pushed % groups}` } : {});
  };
  await Promise.all(Array.from({ length: inFlight }, push));
  const stop = new AbortController();
  let done = 0;
  const worker = jobs.work({ concurrency: inFlight, signal: stop.signal }, () => {
    if (++done === tasks) stop.abort();
  });
  await worker.finished();
  const { user, system } = process.cpuUsage(startUsage);
  const time = (1_000 * (performance.now() - startMs)) / tasks;
  const { waiting, leased } = await jobs.count();
  if (waiting + leased > 0) throw new Error(`${waiting + leased} tasks are left`);
  return { time, processor: (user + system) / tasks };
}

function median(costs: readonly Cost[], of: keyof Cost): number {
  return spread(costs.map((cost) => cost[of])).median;
}

const plain: Cost[] = [];
const inGroups: Cost[] = [];
for (let round = 0; round < Number(values.rounds); round++) {
  for (const grouped of round % 2 === 0 ? [true, false] : [false, true]) {
    using folder = new TemporaryDirectory();
    (grouped ? inGroups : plain).push(await measure(folder.path, grouped));
  }
}
console.log(`| µs for a task, median | no group | one of ${groups} groups | ratio |`);
console.log("| --- | --- | --- | --- |");
for (const of of ["time", "processor"] as const) {
  const [without, within] = [median(plain, of), median(inGroups, of)];
  console.log(
    `| ${of} | ${without.toFixed(1)} | ${within.toFixed(1)} | ${(within / without).toFixed(2)} |`,
  );
}
