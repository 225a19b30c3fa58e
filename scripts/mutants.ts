/**
 * Checks that the simulator and the tests detect bugs: plants each bug of simulator/mutants/ in a
 * bundle of the source, and plays seeds or runs tests until it is caught.
 *
 *     npm run mutants                                          all of them, two at a time
 *     npm run mutants -- --only 'aba|^database' --jobs 1
 *     npm run mutants -- --only aba --seed 30 --minutes 20     a longer search
 *
 * simulator/mutant-catches.json has the seed or test that has caught each mutant, and is tried
 * first. Many changes of the product alter what a seed does. So if it passes, the run searches for
 * another for `--minutes`, and records that. A catch counts only if it passes without the bug.
 * `--folder` names another folder than simulator/ with `mutants/` and that file.
 *
 * The beginning of a name chooses the kind of run: see {@link modes} and {@link testFiles}.
 * Exit code 1 when one is not caught, or does not apply.
 */
import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { Bundles } from "./checks/bundles.mjs";
import { execute, onLanes } from "./checks/runs.mjs";
import { SystemClock } from "../src/base/time/system-clock.ts";
import { type Mutant, applyMutant, parseMutant } from "../simulator/mutation.ts";

interface Catch {
  /** Absent if a test caught the mutant. */
  readonly seed: number | undefined;
  /** The violation, or the title of the failed test. */
  readonly cause: string;
}

/** A catch, or the reason why there is none. */
type Verdict = Catch | string;

/** A seed, or the title of a test. */
type Case = number | string;

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    folder: { type: "string", default: join(import.meta.dirname, "..", "simulator") },
    seed: { type: "string", default: "1" },
    minutes: { type: "string", default: "5" },
    jobs: { type: "string", default: "2" },
  },
});

const folder = join(values.folder, "mutants");
const catchesFile = join(values.folder, "mutant-catches.json");

/** Flags of the simulator, by the first word of a mutant's name. */
const modes: Readonly<Record<string, readonly string[]>> = {
  archive: ["--archive"],
  attempts: ["--attempts"],
  backup: ["--lifecycle"],
  level: ["--lifecycle"],
  restore: ["--lifecycle", "--documents"],
  cluster: ["--network", "streams"],
  damage: ["--damage"],
  deaths: ["--deaths"],
  document: ["--documents"],
  handler: ["--handlers"],
  members: ["--members"],
  outage: ["--outage"],
  placement: ["--placement"],
  runs: ["--workflows"],
  database: ["--database"],
  transfer: ["--transfers"],
  value: ["--values"],
};

/** Bugs that no seed reaches must fail a test file. The first matching prefix applies. */
const testFiles = [
  ["ledger-", "test/client/workflows/random/ledger.test.ts"],
  ["model-", "test/machines/queues/queues-random.test.ts"],
  ["postgres-failover-", "test/processes/postgres/postgres-failover.test.ts"],
  ["postgres-", "test/processes/postgres/postgres.test.ts"],
  ["reader-", "test/node/database/inbox-reader.test.ts"],
  ["unit-answer-", "test/client/workflows/retry/refusals.test.ts"],
  ["unit-fallback-", "test/client/workflows/retry/going-back.test.ts"],
  ["unit-last-copy-", "test/cluster/last-copy.test.ts"],
  ["unit-live-range-", "test/node/database/value-compactor.test.ts"],
  ["unit-memory-", "test/node/memory-limit.test.ts"],
  ["unit-nacks-", "test/client/queues/lease-keeper.test.ts"],
  ["unit-order-", "test/client/write-order-faults.test.ts"],
  ["unit-pinned-", "test/values/pins.test.ts"],
  ["unit-probe-", "test/delivery/breaker.test.ts"],
  ["unit-rejected-", "test/delivery/rejections.test.ts"],
  ["unit-stop-ignores-", "test/client/stop.test.ts"],
  ["unit-recall-", "test/node/routing/forwarded-writes.test.ts"],
  ["unit-reclaim-", "test/client/queues/lease-keeper.test.ts"],
  ["unit-recovery-", "test/node/backup/spread-backup.test.ts"],
  ["unit-retry-after-", "test/delivery/breaker.test.ts"],
  ["unit-scope-", "test/client/workflows/scopes.test.ts"],
  ["unit-thread-", "test/base/files/log-thread.test.ts"],
  ["unit-transfer-", "test/values/cluster.test.ts"],
  ["unit-undo-", "test/client/workflows/cancel.test.ts"],
  ["unit-value-", "test/values/parts.test.ts"],
  ["workflow-", "test/client/workflows/random/random.test.ts"],
] as const;

/** These are played on both engines. */
const onBoth = new Set([
  "batch-applied-twice",
  "batch-behind-a-lost-one-applied",
  "read-without-barrier",
]);

const all = readdirSync(folder)
  .filter((name) => name.endsWith(".patch"))
  .sort()
  .map((name) => parseMutant(name.slice(0, -6), readFileSync(join(folder, name), "utf8")))
  .flatMap((mutant) =>
    onBoth.has(mutant.name) ? [mutant, { ...mutant, name: `database-${mutant.name}` }] : mutant,
  );
const names = all.map(({ name }) => name);
const mutants = all.filter(({ name }) => new RegExp(values.only).test(name));
if (mutants.length === 0) throw new Error(`no mutant's name matches --only ${values.only}`);
if (!(Number(values.jobs) >= 1)) throw new Error(`--jobs is 1 or more, not ${values.jobs}`);

const bundles = new Bundles();
const clock = new SystemClock();
const startedMs = clock.monotonicMs();
/** In `npm run test:release`, the children share the lane of this process. */
const firstLane = Number(process.env["TEST_LANE"] ?? 0);
let missedCount = 0;
/** Bundles without a bug, by their entry, and the verdicts on them, which many mutants share. */
const intactBundles = new Map<string, Promise<string>>();
const intactVerdicts = new Map<string, Promise<Verdict>>();
await onLanes(
  mutants.map((mutant) => (lane) => check(mutant, firstLane + lane)),
  Number(values.jobs),
);
console.log(`${mutants.length} mutants, ${missedCount} not caught, ${secondsSince(startedMs)} s`);
if (missedCount > 0) process.exitCode = 1;

async function check(mutant: Mutant, lane: number): Promise<void> {
  const beganMs = clock.monotonicMs();
  const verdict = await judge(mutant, lane).catch(String);
  const start = `${mutant.name.padEnd(32)} ${secondsSince(beganMs).padStart(4)} s`;
  if (typeof verdict === "string") {
    missedCount++;
    console.log(`${start}  NOT CAUGHT: ${verdict}`);
    console.log(`again: npm run mutants -- --only '^${mutant.name}$' --minutes 20`);
  } else {
    const by = verdict.seed === undefined ? "test" : `seed ${verdict.seed}`;
    console.log(`${start}  ${by}: ${verdict.cause}`);
  }
}

async function judge(mutant: Mutant, lane: number): Promise<Verdict> {
  const testFile = testFiles.find(([prefix]) => mutant.name.startsWith(prefix))?.[1];
  const simulator = `simulator/${mutant.name.startsWith("value-") ? "node-crash-main" : "main"}.ts`;
  const entry = testFile ?? simulator;
  const mode = modes[mutant.name.replace(/-.*/, "")] ?? ["--network", "datagrams"];
  const attempt = (bundle: string, only?: Case): Promise<Verdict> =>
    testFile === undefined
      ? play([bundle, ...mode], only?.toString(), lane)
      : runTests(bundle, only?.toString(), lane);

  const known = recordedCatches()[mutant.name];
  const planted = await bundles.program(entry, {
    edit: (file, source) => applyMutant(mutant, file, source),
  });
  let verdict = known === undefined ? "no record" : await attempt(planted, known);
  if (typeof verdict === "string") verdict = await attempt(planted);
  rmSync(dirname(planted), { recursive: true });
  if (typeof verdict === "string") return verdict;

  const found = verdict.seed ?? verdict.cause;
  const bundle = await intactBundles.getOrInsertComputed(entry, () => bundles.program(entry));
  const key = [entry, ...mode, found].join(" ");
  const intact = await intactVerdicts.getOrInsertComputed(key, () => attempt(bundle, found));
  if (typeof intact !== "string") return `${key} also fails without the bug: ${intact.cause}`;
  if (found !== known) recordCatch(mutant, found);
  return verdict;
}

function recordedCatches(): Record<string, Case> {
  return JSON.parse(readFileSync(catchesFile, "utf8")) as Record<string, Case>;
}

/** Also drops the entries of mutants that no longer exist. */
function recordCatch({ name }: Mutant, found: Case): void {
  const catches = { ...recordedCatches(), [name]: found };
  writeFileSync(catchesFile, `${JSON.stringify(catches, names.toSorted(), 2)}\n`);
  console.log(`recorded in mutant-catches.json: ${name}`);
}

/** Plays one seed, or searches for one. */
async function play(program: string[], known: string | undefined, lane: number): Promise<Verdict> {
  const seeds =
    known === undefined ? ["--seed", values.seed, "--minutes", values.minutes] : ["--seed", known];
  let output = "";
  const args = [...program, ...seeds, "--brief"];
  // A search prints nothing in some modes.
  const silenceMaxSeconds = 60 * Number(values.minutes) + 300;
  const problem = await execute(
    { args, silenceMaxSeconds },
    lane,
    (line) => void (output += `${line}\n`),
  );
  const cause = /^violation: (.*)$/m.exec(output)?.[1];
  const seed = /--seed (\d+) --seeds 1/.exec(output)?.[1];
  // A patch is not type-checked, so it may use a name that the source no longer has.
  if (/^(Type|Reference)Error/.test(cause ?? "")) return `the patch is out of date: ${cause}`;
  if (cause !== undefined && seed !== undefined) return { seed: Number(seed), cause };
  if (problem === undefined) return `${/^\d+ seeds/m.exec(output)?.[0]} passed`;
  return `the run ${problem}: ${output.slice(-400)}`;
}

/** Runs the tests whose title begins with `title`, or all of them, until one fails. */
async function runTests(bundle: string, title: string | undefined, lane: number): Promise<Verdict> {
  const pattern = title?.replaceAll(/[^\w ]/g, ".");
  const filter = pattern === undefined ? [] : [`--test-name-pattern=^${pattern}`];
  const args = ["--test-reporter=tap", ...filter, bundle];
  let cause: string | undefined;
  await execute({ args, env: { TEST_ROUND: "long" } }, lane, (line) => {
    cause ??= /^\s*not ok \d+ - (.*)/.exec(line)?.[1];
  });
  return cause === undefined ? "no test failed; were any skipped?" : { seed: undefined, cause };
}

function secondsSince(sinceMs: number): string {
  return ((clock.monotonicMs() - sinceMs) / 1_000).toFixed(0);
}
