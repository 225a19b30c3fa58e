/**
 * The cost of a task in one of many fair or serial groups, beside a task without a group. README.md
 * has the method.
 *
 *     node bench/task-groups.ts [--groups 100000] [--rounds 5] [--quick]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { loadLibrary } from "../test/support/build.ts";
import { TemporaryDirectory } from "../test/support/resources.ts";
import { inFlight } from "./harness/callers.ts";
import { positive } from "./harness/flags.ts";
import { report } from "./harness/report.ts";
import { inWarmTurns } from "./harness/rounds.ts";
import { type Figures, figureRows } from "./harness/table.ts";

const { values: flags } = parseArgs({
  options: {
    groups: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const groupsCount = positive("groups", flags.groups ?? (flags.quick ? "5000" : "100000"));
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "5"));
const tasksCount = 3 * groupsCount;
const kinds = ["fair groups", "serial groups", "no groups"] as const;
const concurrency = 64;
const payload = Buffer.alloc(100, 0x61);
const { open } = await loadLibrary();

/** The cost of one task: its push, its delivery and its acknowledgement. */
async function measure(kind: (typeof kinds)[number]): Promise<Figures> {
  using folder = new TemporaryDirectory();
  await using db = await open(folder.path);
  const jobs = db.queue("bench", kind === "fair groups" ? { groupConcurrency: 4 } : {});
  const isGrouped = kind !== "no groups";
  await jobs.create();
  const startMs = performance.now();
  const startUsage = process.cpuUsage();
  await inFlight(tasksCount, concurrency, (index) =>
    jobs.push(payload, isGrouped ? { group: `customer-${index % groupsCount}` } : {}),
  );
  const stop = new AbortController();
  let doneCount = 0;
  const worker = jobs.work({ concurrency, signal: stop.signal }, () => {
    if (++doneCount === tasksCount) stop.abort();
  });
  await worker.finished();
  const { user, system } = process.cpuUsage(startUsage);
  const elapsedMs = performance.now() - startMs;
  const { waiting, leased } = await jobs.count();
  assert.equal(waiting + leased, 0, "tasks are left");
  return {
    "time [µs]": (1_000 * elapsedMs) / tasksCount,
    "CPU [µs]": (user + system) / tasksCount,
  };
}

const [fair = [], serial = [], plain = []] = await inWarmTurns(kinds, rounds, measure);
const rows = [
  ...figureRows("with `groupConcurrency`", [fair, plain]),
  ...figureRows("in order", [serial, plain]),
];
report({ rounds, tables: [[["Figure", "In a group", "Without a group", "Ratio"], ...rows]] });
