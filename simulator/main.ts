/**
 * Plays seeds of the cluster simulation.
 *
 *     npm run simulate                              seeds 1, 2, … until interrupted
 *     npm run simulate -- --seed 1 --minutes 10     for ten minutes
 *     npm run simulate -- --seed 1 --seeds 200      200 seeds
 *     npm run simulate -- --seed 7 --trace          one seed, with its full trace
 *     npm run simulate -- --documents --seeds 50    every run has documents
 *     npm run simulate -- --lifecycle --seeds 50    every run has backups, a restore, an upgrade
 *     npm run simulate -- --handlers --seeds 50     the nodes deliver to a handler that misbehaves
 *     npm run simulate -- --attempts --seeds 50     poison, throttling, outages, orderly restarts
 *     npm run simulate -- --workflows --seeds 50    runs pay into a ledger, and are retried or cancelled
 *     npm run simulate -- --deaths --seeds 50       tasks crash workers, reach onDead, are recalled
 *     npm run simulate -- --members --seeds 50      bootstraps, wipes, removals and recoveries
 *     npm run simulate -- --placement --seeds 50    spread clusters grow, lose nodes and shrink
 *     npm run simulate -- --transfers --seeds 50    values are sent, repaired and backed up
 *     npm run simulate -- --damage --seeds 50       several members lose and damage files at once
 *     npm run simulate -- --outage --seeds 50       handlers fail until memory or disk is full
 *     npm run simulate -- --archive --seeds 50      a node archives to a failing store, and is restored
 *     npm run simulate -- --network streams         every run has this network, or `datagrams`
 *     npm run simulate -- --database --seeds 50     nodes on one database, instead of Raft
 *
 * Exits with code 1 at the first violation, and prints it with its replay command and last events.
 * `--brief` leaves out those events, which cost a second run of the seed. `--keep-going` is brief
 * too, and plays the remaining seeds after a violation.
 */
import { parseArgs } from "node:util";
import { SystemClock } from "../src/base/time/system-clock.ts";
import { type ArchiveSeedReport, runArchiveSeed } from "./archive/archive-run.ts";
import { archiveCounts } from "./archive/archive-world.ts";
import { runSeed } from "./cluster/run.ts";
import type { SeedReport } from "./cluster/run.ts";
import type { Topic, TraceLine } from "./cluster/trace.ts";
import type { DeathCounts } from "./cluster/workloads/death-workload.ts";
import { type DamageReport, runDamageSeed } from "./damage/damage-run.ts";
import { type MemberReport, runMemberSeed } from "./members/member-run.ts";
import { type OutageReport, runOutageSeed } from "./outage/outage-run.ts";
import { type PlacementReport, runPlacementSeed } from "./placement/placement-run.ts";
import { type DatabaseReport, runDatabaseSeed } from "./database/database-run.ts";
import { type TransferReport, runTransferSeed } from "./transfers/transfer-run.ts";

const progressEveryMs = 15_000;
/** The length and contents of the shortened trace. */
const shortLinesMax = 60;
const shortTopics: ReadonlySet<Topic> = new Set<Topic>([
  "client",
  "fault",
  "host",
  "role",
  "members",
]);

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    seeds: { type: "string" },
    minutes: { type: "string" },
    network: { type: "string" },
    trace: { type: "boolean", default: false },
    brief: { type: "boolean", default: false },
    "keep-going": { type: "boolean", default: false },
    handlers: { type: "boolean", default: false },
    attempts: { type: "boolean", default: false },
    workflows: { type: "boolean", default: false },
    deaths: { type: "boolean", default: false },
    lifecycle: { type: "boolean", default: false },
    members: { type: "boolean", default: false },
    placement: { type: "boolean", default: false },
    transfers: { type: "boolean", default: false },
    damage: { type: "boolean", default: false },
    outage: { type: "boolean", default: false },
    archive: { type: "boolean", default: false },
    database: { type: "boolean", default: false },
    // The former name of --database.
    store: { type: "boolean", default: false },
    documents: { type: "boolean", default: false },
  },
});
const first = Number(values.seed ?? 1);
const count = values.seeds === undefined ? Infinity : Number(values.seeds);
const { documents, handlers, attempts, workflows, deaths, lifecycle } = values;
const { members, placement, transfers, damage, outage, archive } = values;
const database = values.database || values.store;
const network = (["streams", "datagrams"] as const).find((one) => one === values.network);
if (network !== values.network)
  throw new Error(`--network is streams or datagrams, not ${values.network}`);
const options = { documents, handlers, attempts, workflows, deaths, lifecycle, network };
const runs = [
  [database, runDatabaseSeed],
  [transfers, runTransferSeed],
  [damage, runDamageSeed],
  [outage, runOutageSeed],
  [archive, runArchiveSeed],
  [placement, runPlacementSeed],
  [members, runMemberSeed],
] as const;
const run = runs.find(([isOn]) => isOn)?.[1] ?? runSeed;
const modes = {
  documents,
  handlers,
  attempts,
  workflows,
  deaths,
  lifecycle,
  members,
  placement,
  transfers,
  damage,
  outage,
  archive,
  database,
};
const wanted = [
  ...Object.entries(modes).flatMap(([name, isOn]) => (isOn ? ` --${name}` : [])),
  network === undefined ? "" : ` --network ${network}`,
].join("");
const minutes = values.minutes === undefined ? Infinity : Number(values.minutes);
if (!Number.isSafeInteger(first)) throw new Error(`--seed is a whole number, not ${values.seed}`);
if (!(count >= 1)) throw new Error(`--seeds is a number from 1 on, not ${values.seeds}`);
if (!(minutes > 0)) throw new Error(`--minutes is a number above 0, not ${values.minutes}`);

const numbers = [
  "events",
  "virtualMs",
  "messages",
  "deaths",
  "elections",
  "snapshots",
  "configurations",
  "reads",
  "writes",
  "patches",
  "backups",
  "upgrades",
  "losses",
  "pushes",
  "bootstraps",
  "wipes",
  "removals",
  "recoveries",
  "joins",
  "lostNodes",
  "placementChanges",
  "moves",
  "rebuilds",
  "routeSwitches",
  "forwardedWrites",
  "unknownOutcomes",
  "lists",
  "scans",
  "wakeUps",
  "reclaims",
  "reclaimsAfterDeaths",
  "leasesAcrossMoves",
  "leasesOfDeadGateways",
  "interruptions",
  "repairs",
  "damagedFiles",
  "damagedReplicas",
  "readErrors",
  "filesPutBack",
  "jobs",
  "failures",
  "deadJobs",
  "crashes",
  "survivors",
  "hooksRepeated",
  "deadRemoved",
  "recalled",
  "undecided",
  ...archiveCounts.filter((name) => name !== "writes" && name !== "deaths"),
] as const satisfies readonly (keyof (SeedReport &
  ArchiveSeedReport &
  DatabaseReport &
  MemberReport &
  PlacementReport &
  DamageReport &
  DeathCounts &
  OutageReport &
  TransferReport))[];
const totals = new Map<string, number>();
const clock = new SystemClock();
const startedMs = clock.monotonicMs();
let printedMs = startedMs;
let played = 0;
const keepsGoing = values["keep-going"];

/** An unhandled rejection in node code is always a bug. */
process.on("unhandledRejection", (error) => {
  console.log(`violation: a promise was rejected and not handled: ${String(error)}`);
  console.log(error);
  console.log(`again: npm run simulate -- --seed ${first + played} --seeds 1${wanted}`);
  process.exitCode = 1;
  if (!keepsGoing) process.exit();
});

// `--seed` without `--seeds` or `--minutes` runs only that seed.
const alone =
  values.seed !== undefined && values.seeds === undefined && values.minutes === undefined;
const last = alone ? first : first + count - 1;
for (let seed = first; seed <= last; seed++) {
  if (clock.monotonicMs() - startedMs > minutes * 60_000) break;
  const onLine = values.trace ? ({ text }: TraceLine) => console.log(text) : undefined;
  const report = await run(seed, { ...options, onLine });
  played++;
  const counts: Partial<Record<(typeof numbers)[number], number>> = {
    ...report,
    ...("tasks" in report && report.tasks),
  };
  for (const name of numbers)
    if (counts[name] !== undefined) totals.set(name, (totals.get(name) ?? 0) + counts[name]);
  if (report.violation !== undefined) {
    await printViolation(report);
    process.exitCode = 1;
    if (!keepsGoing) break;
  }
  if (clock.monotonicMs() - printedMs < progressEveryMs) continue;
  printedMs = clock.monotonicMs();
  console.log(`seed ${seed}: ${summary()}`);
}
console.log(summary());

function summary(): string {
  const seconds = (clock.monotonicMs() - startedMs) / 1_000;
  const total = (name: (typeof numbers)[number]): number => totals.get(name) ?? 0;
  const perSecond = Math.round(total("events") / seconds).toLocaleString("en");
  const ratio = Math.round(total("virtualMs") / 1_000 / seconds);
  const happened = numbers
    .filter((name) => totals.has(name) && name !== "virtualMs" && name !== "events")
    .map((name) => `${total(name).toLocaleString("en")} ${name}`);
  return (
    `${played} seeds in ${seconds.toFixed(1)} s, ${total("events").toLocaleString("en")} events, ${perSecond} events/s, ` +
    `${ratio} × real time; ${happened.join(", ")}`
  );
}

/** Prints a violation, and replays the seed to get its trace. */
async function printViolation({
  seed,
  hash,
  violation,
}: Pick<SeedReport, "seed" | "hash" | "violation">): Promise<void> {
  const text = violation?.text ?? "";
  const partition = violation?.partition ?? -1;
  console.log(`violation: ${text}`);
  if (values.brief || keepsGoing) {
    console.log(`again: npm run simulate -- --seed ${seed} --seeds 1${wanted}`);
    return;
  }
  const lines: string[] = [];
  let healedAt = Infinity;
  const again = await run(seed, {
    ...options,
    onLine: (line) => {
      if (!shortTopics.has(line.topic)) return;
      if (partition >= 0 && line.partition >= 0 && line.partition !== partition) return;
      lines.push(line.text);
      // After that, a stuck run only repeats itself.
      if (line.text.endsWith("all is healed")) healedAt = lines.length;
    },
  });
  if (again.hash !== hash)
    console.log(`the seed is not deterministic: ${hash}, then ${again.hash}`);
  console.log(`\nwhat happened before, shortened:`);
  const end = Math.min(lines.length, healedAt + shortLinesMax / 3);
  for (const line of lines.slice(Math.max(0, end - shortLinesMax), end))
    console.log(line.slice(0, 240));
  console.log(`\nagain: npm run simulate -- --seed ${seed} --seeds 1${wanted}`);
  console.log(`all:   npm run simulate -- --seed ${seed} --seeds 1${wanted} --trace`);
}
