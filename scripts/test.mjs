/**
 * `npm test`: the static checks and the tests. It goes on after a failure, and ends with the command
 * that repeats each failed check.
 *
 *   npm test                                 static checks and the quick tier
 *   npm test -- --all                        static checks and every test
 *   npm test -- wal/ processes/crash         the test files whose path has one of the words
 *   npm test -- --only types,unit            all of some steps; --list names them
 *   npm test -- --failed                     the checks that failed in the last run
 *   TEST_ROUND=long npm test -- wal/         with the seeds and sizes of the long round
 */
import "./node-version.mjs";

const fs = await import("node:fs");
const { availableParallelism } = await import("node:os");
const path = await import("node:path");
const { exitWith, prepare, root } = await import("./prepare.mjs");
const { Bundles } = await import("./checks/bundles.mjs");
const { programJob } = await import("./checks/jobs.mjs");
const { readOptions, refuse } = await import("./checks/options.mjs");
const { Report } = await import("./checks/report.mjs");
const { onLanes } = await import("./checks/runs.mjs");
const { bundleSuites, interleaved, suiteJobs, titleOf } = await import("./checks/suites.mjs");
const { isProcessSuite, isQuick, postgresFiles, testFiles } =
  await import("./checks/test-files.mjs");

/** @type {readonly (readonly [step: string, title: string, command: string])[]} */
const tools = [
  ["types", "types", "typescript/bin/tsc --noEmit --singleThreaded"],
  ["types", "types of the console", "typescript/bin/tsc --noEmit --singleThreaded -p web"],
  ["lint", "lint", "oxlint/bin/oxlint --type-aware --deny-warnings"],
  ["format", "format", "oxfmt/bin/oxfmt --check ."],
  ["unused", "unused files, exports and dependencies", "knip/bin/knip.js --no-progress"],
];
const quickSimulations = ["--seeds 2", "--members --seeds 2", "--placement --seeds 1"];
const simulations = [...quickSimulations, "--seed 3 --seeds 6"];
const testSteps = ["unit", "postgres", "processes"];
const steps = ["types", "lint", "format", "unused", "build", "simulate", ...testSteps];

/** Many suites wait for processes and disks, so there are more lanes than cores. */
const lanes = Math.min(availableParallelism() + 1, 8);
const failedList = path.join(root, "test-artifacts", "failed-checks.json");

const { values, words, only } = readOptions(steps, {
  all: { type: "boolean" },
  failed: { type: "boolean" },
});
const chosen = only ?? (words.length > 0 ? ["unit", "processes"] : steps);
const isQuickTier = !values.all && !values.failed && only === undefined && words.length === 0;
/** @type {string[] | undefined} */
const failedTitles = values.failed ? readFailed() : undefined;
const unmatched = words.find((word) => testFiles([word]).length === 0);
if (unmatched !== undefined) refuse(`No test file has "${unmatched}" in its path.`);

await prepare({ build: false }).catch(exitWith);

const bundles = new Bundles();
const report = new Report({
  print: console.log,
  detailsFile: path.join(root, "test-artifacts", "failures.log"),
  rewrite: (detail) => bundles.withSourcePositions(detail),
});
const hasTests = testSteps.some((step) => chosen.includes(step));
if (hasTests || chosen.includes("build")) {
  const args = ["scripts/build.mjs", "--within"];
  await programJob(report, { title: "build", args, again: "npm run build" })(0);
}
const suites = hasTests ? await bundleSuites(bundles) : { args: [] };
const files = testFiles(words).filter((file) => !isQuickTier || isQuick(file));
const units = files.filter((file) => !isProcessSuite(file));
// The checks of imports and pages are directly in test/. Like the tools, they come first.
const [first, others] = [units.filter(isAtTop), units.filter((file) => !isAtTop(file))];
await onLanes(
  [
    ...toolJobs(),
    ...testJobs("unit", first),
    ...interleaved([
      testJobs("processes", files.filter(isProcessSuite)),
      testJobs("unit", others),
      testJobs(
        "postgres",
        files.filter((file) => postgresFiles.includes(file)),
      ),
      await simulationJobs(),
    ]),
  ],
  lanes,
);

fs.writeFileSync(failedList, JSON.stringify(report.failed.map(({ title }) => title)));
const isCi = process.env["CI"] === "true";
if (!report.finish({ isCi })) process.exitCode = 1;
if (report.failed.length > 1) console.log("npm test -- --failed repeats them all.");
if (isQuickTier) console.log("This was the quick tier. npm test -- --all runs every test.");

function toolJobs() {
  return tools
    .filter(([step, title]) => isWanted(step, title))
    .map(([step, title, command]) =>
      programJob(report, {
        title,
        args: `node_modules/${command}`.split(" "),
        again: `npm test -- --only ${step}`,
        // A tool prints nothing until it ends.
        silenceMaxSeconds: 1_200,
      }),
    );
}

async function simulationJobs() {
  const wanted = (isQuickTier ? quickSimulations : simulations).filter((flags) =>
    isWanted("simulate", `simulation ${flags}`),
  );
  if (wanted.length === 0) return [];
  // If the simulator cannot be bundled, running its sources reports why.
  const program = await bundles.program("simulator/main.ts").then(
    (bundle) => [bundle],
    () => ["--import", "tsx", "simulator/main.ts"],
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
 * @param {readonly string[]} candidates
 */
function testJobs(step, candidates) {
  const variables = process.env["TEST_ROUND"] === "long" ? "TEST_ROUND=long" : "";
  const variant = { isOnPostgres: step === "postgres", variables };
  const wanted = candidates.filter((file) => isWanted(step, titleOf(file, variant)));
  return suiteJobs(report, suites, wanted, variant);
}

/**
 * @param {string} step
 * @param {string} title
 */
function isWanted(step, title) {
  return chosen.includes(step) && (failedTitles?.includes(title) ?? true);
}

/** @param {string} file */
function isAtTop(file) {
  return !file.includes("/");
}

/** @returns {string[]} */
function readFailed() {
  if (fs.existsSync(failedList)) return JSON.parse(fs.readFileSync(failedList, "utf8"));
  return refuse("--failed needs an earlier run of npm test in this checkout.");
}
