/**
 * `npm run test:long`: rounds with real processes, and simulations with fresh seeds.
 * `npm run test:release`: the steps that are needed once for a release. Both go on after a failure.
 *
 *   npm run test:long -- --only crash,simulate     some steps; --list names them
 *   npm run test:long -- --seed 1766102400         the seeds of an earlier run
 *   npm run test:long -- --minutes 90              another time limit, for a slow machine
 *   npm run test:long -- --only crash --full       the full counts of rounds and seeds, no limit
 *
 * A step that has not ended at the time limit has failed.
 */
import "./build/node-version.mjs";

const path = await import("node:path");
const { exitWith, prepare, root } = await import("./build/prepare.mjs");
const { Bundles } = await import("./checks/bundles.mjs");
const { programJob } = await import("./checks/jobs.mjs");
const { longRound, noteworthy, releaseRound } = await import("./checks/long-steps.mjs");
const { readOptions, refuse } = await import("./checks/options.mjs");
const { becomesIdle, mayGivePrecedence } = await import("./checks/precedence.mjs");
const { Report } = await import("./checks/report.mjs");
const { onLanes } = await import("./checks/runs.mjs");
const { bundleSuites, interleaved, suiteJobs } = await import("./checks/suites.mjs");
const { isProcessSuite } = await import("./checks/test-files.mjs");

/** @typedef {import("./checks/runs.mjs").Job} Job */

/** Rounds and suites often wait, while a simulation fills its core. */
const [fixedLanes, seedLanes] = [3, 2];

const plan = process.argv.includes("--release") ? releaseRound : longRound;
const { rounds, suites, simulations } = plan;
const { values, words, only } = readOptions(Object.keys({ ...rounds, ...suites, ...simulations }), {
  seed: { type: "string" },
  minutes: { type: "string" },
  full: { type: "boolean" },
  release: { type: "boolean" },
});
if (words.length > 0) refuse(`Unknown argument: ${words.join(" ")}. Name steps with --only.`);
/** Defaults to the current second, so that each run uses new seeds. */
const seed = wholeNumber("seed", Math.floor(Date.now() / 1_000), 4_000_000_000);
const minutes = wholeNumber("minutes", plan.minutes, 10_000);
const isFull = values.full === true;
const signal = isFull ? undefined : AbortSignal.timeout(minutes * 60_000);
/** Some rounds and tests print nothing for minutes, and more so with the full counts. */
const limits = { signal, silenceMaxSeconds: isFull ? 3_600 : 900 };

await prepare().catch(exitWith);
console.log(`${plan.title} with --seed ${seed}, on Node ${process.version}`);
const bundles = new Bundles();
const report = new Report({
  print: console.log,
  detailsFile: path.join(root, "test-artifacts", "long-failures.log"),
  rewrite: (detail) => bundles.withSourcePositions(detail),
});
const alone = roundJobs({ isAlone: true });
const others = [...roundJobs({ isAlone: false }), ...(await testJobs())];
const seeded = await seedJobs();
await onLanes(alone, 1);
await onLanes(others, fixedLanes);
await onLanes(seeded, seedLanes);

console.log(`\n${plan.title} with --seed ${seed}:`);
for (const { title, notes = [] } of report.results)
  if (notes.length > 0) console.log([title, ...notes].join("\n  "));
if (!report.finish({ isCi: false })) process.exitCode = 1;

/** @param {{ isAlone: boolean }} which */
function roundJobs({ isAlone }) {
  const hasPrecedence = isAlone && mayGivePrecedence();
  return chosenOf(rounds)
    .filter(([, round]) => (round.isAlone ?? false) === isAlone)
    .map(([title, { command, size, progress }]) => {
      const line = filledIn(command, size);
      const run = { ...limits, args: line.split(" "), notes: noteworthy, progress };
      const job = programJob(report, { ...run, hasPrecedence, title, again: `node ${line}` });
      return isAlone && !hasPrecedence ? unlessBusy(title, job) : job;
    });
}

async function testJobs() {
  const chosen = chosenOf(suites);
  if (chosen.length === 0) return [];
  const run = { ...(await bundleSuites(bundles)), ...limits };
  const jobsOfSteps = chosen.map(([name, { files, variables, size }]) => {
    const variant = { name, variables: filledIn(variables, size) };
    /** @param {readonly string[]} some */
    const jobsOf = (some) => suiteJobs(report, run, some, variant);
    return interleaved([
      jobsOf(files.filter(isProcessSuite)),
      jobsOf(files.filter((file) => !isProcessSuite(file))),
    ]);
  });
  return interleaved(jobsOfSteps);
}

/**
 * @param {string} name
 * @param {Job} job
 * @returns {Job}
 */
function unlessBusy(name, job) {
  return async (lane) => {
    if (await becomesIdle()) await job(lane);
    else report.skips.push({ name, reason: "needs an idle machine, or root to take precedence" });
  };
}

/** @returns {Promise<Job[]>} */
async function seedJobs() {
  const chosen = chosenOf(simulations);
  if (chosen.length === 0) return [];
  const cluster = await bundles.program("simulator/main.ts");
  const oneNode = await bundles.program("simulator/node-crash-main.ts");
  return chosen.map(([title, { flags, size, isOfOneNode }]) => {
    const length = filledIn(isFull ? "--seeds #" : "--minutes #", size);
    const line = `--seed ${seed} ${length} ${isOfOneNode ? "" : "--keep-going"} ${flags}`;
    const args = line.trim().split(/ +/);
    return programJob(report, {
      ...limits,
      title,
      args: [isOfOneNode ? oneNode : cluster, ...args],
      again: `npm run ${isOfOneNode ? "simulate:crash" : "simulate"} -- ${args.join(" ")}`,
      notes: noteworthy,
    });
  });
}

/**
 * @template Step
 * @param {Readonly<Record<string, Step>>} steps
 */
function chosenOf(steps) {
  return Object.entries(steps).filter(([name]) => only?.includes(name) ?? true);
}

/**
 * @param {string} text
 * @param {readonly [usual: number, full: number] | undefined} size
 */
function filledIn(text, size) {
  return text.replaceAll("#", String(size?.[isFull ? 1 : 0])).replaceAll("@", String(seed));
}

/**
 * @param {"seed" | "minutes"} name
 * @param {number} otherwise
 * @param {number} max
 */
function wholeNumber(name, otherwise, max) {
  const value = Number(values[name] ?? otherwise);
  if (Number.isInteger(value) && value >= 1 && value <= max) return value;
  return refuse(`--${name} is ${values[name]}; it must be a whole number from 1 to ${max}.`);
}
