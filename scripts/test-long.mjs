/**
 * `npm run test:long`: rounds with real processes, planted bugs, the long round of the suites, and
 * simulations with fresh seeds, within a time budget. It goes on after a failure.
 *
 *   npm run test:long                              all usual steps, with a budget of 55 minutes
 *   npm run test:long -- --only simulate,mutants   some steps; --list names them
 *   npm run test:long -- --minutes 120             another budget
 *   npm run test:long -- --only crash --full       the full counts of rounds and seeds, no budget
 *   npm run test:long -- --seed 1766102400         the seeds of an earlier run
 *
 * The simulations run last, and always get their share of the budget: 20 of the 55 minutes. Rounds
 * and then suites start while the rest lasts, and the summary names those that did not fit. A slow
 * step may finish. Only one that still runs after twice the budget is stopped, and has failed.
 */
import "./build/node-version.mjs";

const path = await import("node:path");
const { exitWith, prepare, root } = await import("./build/prepare.mjs");
const { Bundles } = await import("./checks/bundles.mjs");
const { programJob } = await import("./checks/jobs.mjs");
const { noteworthy, rounds, simulations, suites } = await import("./checks/long-steps.mjs");
const { readOptions, refuse } = await import("./checks/options.mjs");
const { becomesIdle, mayGivePrecedence } = await import("./checks/precedence.mjs");
const { Report } = await import("./checks/report.mjs");
const { onLanes } = await import("./checks/runs.mjs");
const { bundleSuites, interleaved, suiteJobs } = await import("./checks/suites.mjs");
const { isProcessSuite } = await import("./checks/test-files.mjs");

/** @typedef {import("./checks/runs.mjs").Job} Job */

/** Rounds and suites often wait, while a simulation fills its core. */
const [fixedLanes, seedLanes] = [3, 2];
const seedsShare = 20 / 55;
/** Rounds may start this much later than suites. With the default budget, that still fits an hour. */
const roundsOverrun = 1.1;

const { values, words, only } = readOptions(Object.keys({ ...rounds, ...suites, ...simulations }), {
  seed: { type: "string" },
  minutes: { type: "string" },
  full: { type: "boolean" },
});
if (words.length > 0) refuse(`Unknown argument: ${words.join(" ")}. Name steps with --only.`);
/** Defaults to the current second, so that each run uses new seeds. */
const seed = wholeNumber("seed", Math.floor(Date.now() / 1_000), 4_000_000_000);
const minutes = wholeNumber("minutes", 55, 10_000);
const isFull = values.full === true;
const startedMs = performance.now();
const signal = isFull ? undefined : AbortSignal.timeout(2 * minutes * 60_000);
/** Some rounds and tests print nothing for minutes, and more so with the full counts. */
const limits = { signal, silenceMaxSeconds: isFull ? 3_600 : 900 };

await prepare().catch(exitWith);
console.log(`Long round with --seed ${seed}, on Node ${process.version}`);
const bundles = new Bundles();
const report = new Report({
  print: console.log,
  detailsFile: path.join(root, "test-artifacts", "long-failures.log"),
  rewrite: (detail) => bundles.withSourcePositions(detail),
});
const fixedMinutes = minutes - minutesOf(sharesOf(chosenOf(simulations))) / seedLanes;
/** @type {string[]} The step of each job that did not fit. */
const late = [];
const alone = roundJobs({ isAlone: true });
const others = [...roundJobs({ isAlone: false }), ...(await testJobs())];
const seeded = await seedJobs();
await onLanes(alone, 1);
await onLanes(others, fixedLanes);
await onLanes(seeded, seedLanes);

console.log(`\nLong round with --seed ${seed}:`);
for (const { title, notes = [] } of report.results)
  if (notes.length > 0) console.log([title, ...notes].join("\n  "));
if (!report.finish({ isCi: false })) process.exitCode = 1;
if (late.length > 0) {
  console.log(`${late.length} rounds or groups of test files did not fit the budget. To run them:`);
  console.log(`  npm run test:long -- --only ${[...new Set(late)].join()}`);
}

/** @param {{ isAlone: boolean }} which */
function roundJobs({ isAlone }) {
  const hasPrecedence = isAlone && mayGivePrecedence();
  return chosenOf(rounds)
    .filter(([, round]) => (round.isAlone ?? false) === isAlone)
    .map(([title, { command, size, progress }]) => {
      const line = `--import tsx ${filledIn(command, size)}`;
      const run = { ...limits, args: line.split(" "), notes: noteworthy, progress };
      const job = programJob(report, { ...run, hasPrecedence, title, again: `node ${line}` });
      const guarded = isAlone && !hasPrecedence ? unlessBusy(title, job) : job;
      return unlessLate(title, fixedMinutes * roundsOverrun, guarded);
    });
}

async function testJobs() {
  const chosen = chosenOf(suites);
  if (chosen.length === 0) return [];
  const run = { ...(await bundleSuites(bundles)), ...limits };
  const jobsOfSteps = chosen.map(([name, { files, variables, size }]) => {
    const variant = { name, variables: filledIn(variables, size) };
    /** @param {readonly string[]} some */
    const jobsOf = (some) => rotated(suiteJobs(report, run, some, variant));
    // Like the simulations, the suites with fresh seeds always run.
    return interleaved([
      jobsOf(files.filter(isProcessSuite)),
      jobsOf(files.filter((file) => !isProcessSuite(file))),
    ]).map((job) => (variables.includes("@") ? job : unlessLate(name, fixedMinutes, job)));
  });
  return interleaved(jobsOfSteps);
}

/**
 * @param {string} step
 * @param {number} lastMinute
 * @param {Job} job
 * @returns {Job}
 */
function unlessLate(step, lastMinute, job) {
  return async (lane) => {
    if (isFull || spentMinutes() < lastMinute) await job(lane);
    else late.push(step);
  };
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

/**
 * Begins at a place that depends on the seed, so that the budget cuts off other jobs in each run.
 * @param {readonly Job[]} jobs
 */
function rotated(jobs) {
  const first = seed % Math.max(1, jobs.length);
  return [...jobs.slice(first), ...jobs.slice(0, first)];
}

/** @returns {Promise<Job[]>} */
async function seedJobs() {
  const chosen = chosenOf(simulations);
  if (chosen.length === 0) return [];
  const cluster = await bundles.program("simulator/main.ts");
  const oneNode = await bundles.program("simulator/node-crash-main.ts");
  return chosen.map(([title, { flags, share, fullSeeds, isOfOneNode }]) => {
    const length = isFull ? `--seeds ${fullSeeds}` : `--minutes ${minutesOf(share).toFixed(2)}`;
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
 * The time on one lane for a share of the simulations.
 * @param {number} share
 */
function minutesOf(share) {
  return (minutes * seedsShare * seedLanes * share) / sharesOf(Object.entries(simulations));
}

/** @param {readonly (readonly [string, { share: number }])[]} entries */
function sharesOf(entries) {
  return entries.reduce((sum, [, { share }]) => sum + share, 0);
}

/**
 * @template {object} Step
 * @param {Readonly<Record<string, Step>>} steps
 */
function chosenOf(steps) {
  return Object.entries(steps).filter(
    ([name, step]) => only?.includes(name) ?? !("isOptional" in step),
  );
}

/**
 * @param {string} text
 * @param {readonly [usual: number, full: number] | undefined} size
 */
function filledIn(text, size) {
  return text.replaceAll("#", String(size?.[isFull ? 1 : 0])).replaceAll("@", String(seed));
}

function spentMinutes() {
  return (performance.now() - startedMs) / 60_000;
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
