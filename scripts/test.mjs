/**
 * `npm test`: every check of the repository, in order, up to the first that fails.
 *
 *   npm test                                 all steps
 *   npm test -- --only types,unit            some steps
 *   npm test -- --only processes crash       process suites whose path has the word
 *   npm test -- --list                       the names of the steps
 */
import "./node-version.mjs";

const fs = await import("node:fs");
const path = await import("node:path");
const { prepare, PrepareError, root } = await import("./prepare.mjs");
const { execute, readSteps, secondsSince } = await import("./runs.mjs");

/** @typedef {import("./runs.mjs").Run} Run */

const simulation = ["--import", "tsx", "--enable-source-maps"];
const tests = [...simulation, "--test-reporter=spec"];

/** Runs in a list are done at one time: a processor each, where there are two.
 * @type {Record<string, (words: string[]) => (Run | Run[])[]>} */
const steps = {
  types: () => [
    tool("Types", "typescript/bin/tsc", "--noEmit"),
    tool("Types of the page", "typescript/bin/tsc", "--noEmit", "-p", "web"),
  ],
  lint: () => [tool("Lint", "oxlint/bin/oxlint", "--type-aware", "--deny-warnings")],
  format: () => [tool("Format", "oxfmt/bin/oxfmt", "--check", ".")],
  unused: () => [
    tool("Unused files, exports and dependencies", "knip/bin/knip.js", "--no-progress"),
  ],
  unit: (words) => [
    ["1", "2"].map((half) => ({
      title: `Unit suite, half ${half}`,
      args: [...tests, "test/all.ts", ...words],
      env: { TRUBA_TEST_HALF: half },
      limitMinutes: 15,
    })),
  ],
  simulate: () => [
    ["1", "51"].map((seed) => ({
      title: `Cluster simulation, 50 seeds from ${seed}`,
      args: [...simulation, "simulator/main.ts", "--seed", seed, "--seeds", "50"],
      limitMinutes: 10,
    })),
  ],
  postgres: (words) => [
    {
      title: "Library and acceptance suites on PostgreSQL",
      args: [...tests, "test/postgres/suites.ts", ...words],
      limitMinutes: 5,
    },
  ],
  build: () => [{ title: "Build", args: ["scripts/build.mjs"], limitMinutes: 2 }],
  processes: (words) =>
    processSuites(words).map((file) => ({
      title: `Processes: ${file}`,
      args: [...tests, file],
      limitMinutes: 5,
    })),
};

const chosen = readSteps(process.argv.slice(2), Object.keys(steps));
const started = Date.now();
try {
  await prepare({ build: false });
  for (const name of chosen.names) {
    for (const run of steps[name]?.(chosen.words) ?? []) await together(run);
  }
} catch (error) {
  if (!(error instanceof PrepareError)) throw error;
  console.error(`\n${error.message}`);
  process.exit(1);
}
console.log(`\nAll of ${chosen.names.join(", ")} passed in ${secondsSince(started)}.`);

/** @param {Run | Run[]} runs */
async function together(runs) {
  const results = await Promise.allSettled([runs].flat().map((run) => execute(run)));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/**
 * @param {string} title
 * @param {string} file
 * @param {string[]} args
 * @returns {Run}
 */
function tool(title, file, ...args) {
  return { title, args: [path.join("node_modules", file), ...args], limitMinutes: 3 };
}

/** @param {string[]} words */
function processSuites(words) {
  const folder = path.join(root, "test", "processes");
  if (!fs.existsSync(folder)) return [];
  return fs
    .readdirSync(folder)
    .filter((name) => name.endsWith(".test.ts"))
    .filter((name) => words.length === 0 || words.some((word) => name.includes(word)))
    .sort()
    .map((name) => `test/processes/${name}`);
}
