/**
 * `npm test`: the static checks and the tests. It goes on after a failure, and ends with the command
 * that repeats each failed check.
 *
 *   npm test                                 types, lint, format and the quick tier
 *   npm test -- --all                        also unused code, and every test
 *   npm test -- --changed                    all whose inputs have changed since they last passed
 *   npm test -- --changed --since main       the same, trusting that all passed at that commit
 *   npm test -- wal/ directory/crash         the test files whose path has one of the words
 *   npm test -- --only types,unit            all of some steps; --list names them
 *   npm test -- --failed                     the checks that failed in the last run
 *   TEST_ROUND=long npm test -- wal/         with the seeds and sizes of the long round
 */
import "./build/node-version.mjs";

const fs = await import("node:fs");
const { availableParallelism } = await import("node:os");
const path = await import("node:path");
const { exitWith, prepare, root } = await import("./build/prepare.mjs");
const { Bundles } = await import("./checks/bundles.mjs");
const { Changes } = await import("./checks/changes.mjs");
const { programJob } = await import("./checks/jobs.mjs");
const { readOptions, refuse } = await import("./checks/options.mjs");
const { Report } = await import("./checks/report.mjs");
const { onLanes } = await import("./checks/runs.mjs");
const { bundleSuites, interleaved, suiteJobs, titleOf } = await import("./checks/suites.mjs");
const { isProcessSuite, isQuick, postgresFiles, testFiles } =
  await import("./checks/test-files.mjs");

const tsc = "typescript/bin/tsc --noEmit --singleThreaded --incremental --tsBuildInfoFile";
/** @type {readonly (readonly [step: string, title: string, command: string])[]} */
const tools = [
  ["types", "types", `${tsc} test-artifacts/all.tsbuildinfo`],
  ["types", "types of the console", `${tsc} test-artifacts/web.tsbuildinfo -p web`],
  ["lint", "lint", "oxlint/bin/oxlint --type-aware --deny-warnings"],
  ["format", "format", "oxfmt/bin/oxfmt --check ."],
  ["unused", "unused files, exports and dependencies", "knip/bin/knip.js --no-progress"],
];
const quickSimulations = ["--seeds 2"];
const simulations = [
  ...quickSimulations,
  "--members --seeds 2",
  "--placement --seeds 1",
  "--seed 3 --seeds 6",
];
const simulator = "simulator/main.ts";
/** test/all.ts starts it for the step `postgres`. */
const postgresServer = "test/support/postgres/postgres-server.ts";
const testSteps = ["unit", "postgres", "processes"];
const steps = ["types", "lint", "format", "unused", "build", "simulate", ...testSteps];

/** Many suites wait for processes and disks, so there are more lanes than cores. */
const lanes = Math.min(availableParallelism() + 1, 8);
const failedList = path.join(root, "test-artifacts", "failed-checks.json");

const { values, words, only } = readOptions(steps, {
  all: { type: "boolean" },
  changed: { type: "boolean" },
  since: { type: "string" },
  failed: { type: "boolean" },
});
if (values.since !== undefined && !values.changed) refuse("--since needs --changed.");
if (values.changed && (values.all || values.failed))
  refuse("--changed cannot be combined with --all or --failed.");
const isQuickTier =
  !values.all && !values.changed && !values.failed && only === undefined && words.length === 0;
const usualSteps = isQuickTier ? steps.filter((step) => step !== "unused") : steps;
const chosen = only ?? (words.length > 0 ? ["unit", "processes"] : usualSteps);
/** @type {string[] | undefined} */
const failedTitles = values.failed ? readFailed() : undefined;
const unmatched = words.find((word) => testFiles([word]).length === 0);
if (unmatched !== undefined) refuse(`No test file has "${unmatched}" in its path.`);

await prepare({ build: false }).catch(exitWith);

const changes = readChanges();
const bundles = new Bundles();
const report = new Report({
  print: console.log,
  detailsFile: path.join(root, "test-artifacts", "failures.log"),
  rewrite: (detail) => bundles.withSourcePositions(detail),
  onResult: (result) => changes?.record(result),
});
const hasTests = testSteps.some((step) => chosen.includes(step));
if (hasTests || chosen.includes("build")) {
  const args = ["scripts/build.mjs", "--within"];
  await programJob(report, { title: "build", args, again: "npm run build" })(0);
}
const files = hasTests ? testFiles(words).filter((file) => !isQuickTier || isQuick(file)) : [];
await changes?.read([simulator, postgresServer, ...files.map((file) => `test/${file}`)]);
const units = dueFiles("unit", (file) => !isProcessSuite(file));
const processes = dueFiles("processes", isProcessSuite);
const onPostgres = dueFiles("postgres", (file) => postgresFiles.includes(file));
const hasDueTests = units.length + processes.length + onPostgres.length > 0;
const suites = hasDueTests ? await bundleSuites(bundles) : { args: [] };
const [first, others] = [units.filter(comesFirst), units.filter((file) => !comesFirst(file))];
await onLanes(
  [
    ...toolJobs(),
    ...testJobs("unit", first),
    ...interleaved([
      testJobs("processes", processes),
      testJobs("unit", others),
      testJobs("postgres", onPostgres),
      await simulationJobs(),
    ]),
  ],
  lanes,
);

fs.writeFileSync(failedList, JSON.stringify(report.failed.map(({ title }) => title)));
const isCi = process.env["CI"] === "true";
if (!report.finish({ isCi })) process.exitCode = 1;
if (report.failed.length > 1) console.log("npm test -- --failed repeats them all.");
if (isQuickTier) console.log("This was the quick tier. npm test -- --all runs every check.");
if (values.changed)
  console.log(`${changes?.unchangedCount} more have passed with the same inputs.`);

/** Without git, the checks still run, but their passes are not recorded. */
function readChanges() {
  try {
    return new Changes(root, { skipsPassed: values.changed === true, since: values.since });
  } catch (error) {
    if (!values.changed) return undefined;
    const need = values.since
      ? `--since ${values.since} must name a commit`
      : "--changed needs git";
    return refuse(`${need}: ${String(error).trim().split("\n").at(-1)}`);
  }
}

function toolJobs() {
  return tools
    .filter(([step, title]) => isWanted(step, title))
    .flatMap(([step, title, command]) => {
      const paths = step === "lint" ? changes?.filesToLint() : undefined;
      if (paths ? paths.length === 0 : changes?.isToolDue(title) === false) return [];
      return programJob(report, {
        title,
        args: [...`node_modules/${command}`.split(" "), ...(values.changed && paths ? paths : [])],
        again: `npm test -- --only ${step}`,
        // A tool prints nothing until it ends.
        silenceMaxSeconds: 1_200,
      });
    });
}

async function simulationJobs() {
  const wanted = (isQuickTier ? quickSimulations : simulations).filter((flags) =>
    isDue("simulate", `simulation ${flags}`, [simulator]),
  );
  if (wanted.length === 0) return [];
  // If the simulator cannot be bundled, running its sources reports why.
  const program = await bundles.program(simulator).then(
    (bundle) => [bundle],
    () => [simulator],
  );
  return wanted.map((flags) =>
    programJob(report, {
      title: `simulation ${flags}`,
      args: [...program, "--keep-going", ...flags.split(" ")],
      again: `npm run simulate -- ${flags}`,
      notes: /^again: /,
    }),
  );
}

/**
 * @param {string} step
 * @param {(file: string) => boolean} belongsToStep
 */
function dueFiles(step, belongsToStep) {
  const variant = variantOf(step);
  const servers = variant.isOnPostgres ? [postgresServer] : [];
  return files
    .filter(belongsToStep)
    .filter((file) => isDue(step, titleOf(file, variant), [`test/${file}`, ...servers]));
}

/**
 * @param {string} step
 * @param {readonly string[]} due
 */
function testJobs(step, due) {
  return suiteJobs(report, suites, due, variantOf(step));
}

/** @param {string} step */
function variantOf(step) {
  const variables = process.env["TEST_ROUND"] === "long" ? "TEST_ROUND=long" : "";
  return { isOnPostgres: step === "postgres", variables };
}

/**
 * @param {string} step
 * @param {string} title
 * @param {readonly string[]} programs
 */
function isDue(step, title, programs) {
  return isWanted(step, title) && (changes?.isProgramDue(title, programs) ?? true);
}

/**
 * @param {string} step
 * @param {string} title
 */
function isWanted(step, title) {
  return chosen.includes(step) && (failedTitles?.includes(title) ?? true);
}

/**
 * The checks of imports and pages, which are directly in test/, and the tests nearest to an edit.
 * @param {string} file
 */
function comesFirst(file) {
  return !file.includes("/") || changes?.isNear(file) === true;
}

/** @returns {string[]} */
function readFailed() {
  if (fs.existsSync(failedList)) return JSON.parse(fs.readFileSync(failedList, "utf8"));
  return refuse("--failed needs an earlier run of npm test in this checkout.");
}
