/**
 * `npm test`: every check of the repository, with the short round of each suite. It stops at the
 * first failure.
 *
 *   npm test                                 all steps
 *   npm test -- --only types,unit            some steps
 *   npm test -- --only processes crash       process suites whose path has the word
 *   npm test -- --list                       the names of the steps
 *   TEST_ROUND=long npm test           the long round of each suite
 */
import "./node-version.mjs";

const { availableParallelism } = await import("node:os");
const path = await import("node:path");
const { prepare, PrepareError } = await import("./prepare.mjs");
const { executeAll, readSteps, secondsSince } = await import("./runs.mjs");
const { skipIn, skipReport } = await import("./skips.mjs");

/** @typedef {import("./runs.mjs").Run} Run */

const simulation = ["--import", "tsx", "--enable-source-maps"];
const tests = [...simulation, "--test-reporter=spec"];

const isLong = process.env["TEST_ROUND"] === "long";

/** Short rounds mostly wait for processes and disks, so three of them share two cores well. */
const concurrency = Math.min(isLong ? 2 : 3, availableParallelism() + Number(!isLong));

/** These steps are quick or build dist/, and must pass before the others start. */
const firstSteps = new Set(["types", "lint", "format", "unused", "build"]);

/** @type {Record<string, (words: string[]) => Run[]>} */
const steps = {
  types: () => [
    tool("Types", "typescript/bin/tsc", "--noEmit"),
    tool("Types of the console", "typescript/bin/tsc", "--noEmit", "-p", "web"),
  ],
  lint: () => [tool("Lint", "oxlint/bin/oxlint", "--type-aware", "--deny-warnings")],
  format: () => [tool("Format", "oxfmt/bin/oxfmt", "--check", ".")],
  unused: () => [
    tool("Unused files, exports and dependencies", "knip/bin/knip.js", "--no-progress"),
  ],
  build: () => [{ title: "Build", args: ["scripts/build.mjs"], limitMinutes: 2 }],
  unit: (words) => parts("Unit suite", 4, words),
  simulate: () =>
    [
      ["--seeds", isLong ? "100" : "8"],
      ["--members", "--seeds", isLong ? "10" : "2"],
      ["--placement", "--seeds", isLong ? "6" : "1"],
    ].map((flags) => ({
      title: `Cluster simulation ${flags.join(" ")}`,
      args: [...simulation, "simulator/main.ts", ...flags],
      limitMinutes: 10,
    })),
  postgres: (words) => [
    {
      title: "Library suites on PostgreSQL",
      args: [...tests, "test/postgres/suites.ts", ...words],
      limitMinutes: 5,
    },
  ],
  processes: (words) => parts("Process suites", 8, ["--processes", ...words]),
};

const chosen = readSteps(process.argv.slice(2), Object.keys(steps));
const started = Date.now();
/** @type {import("./skips.mjs").Skip[]} */
const skips = [];
try {
  await prepare({ build: false });
  for (const isFirst of [true, false]) {
    const names = chosen.names.filter((name) => firstSteps.has(name) === isFirst);
    const runs = interleaved(names.map((name) => steps[name]?.(chosen.words) ?? []));
    await executeAll(runs, concurrency, (line) => {
      const skip = skipIn(line);
      if (skip !== undefined) skips.push(skip);
    });
  }
  const { text, fails } = skipReport(skips, { isCi: process.env["CI"] === "true" });
  if (fails) throw new PrepareError(text);
  console.log(`\nAll of ${chosen.names.join(", ")} passed in ${secondsSince(started)}.\n${text}`);
} catch (error) {
  if (!(error instanceof PrepareError)) throw error;
  // On the same stream as the output, and without `exit`, which would cut off a full pipe.
  console.log(`\n${error.message}`);
  process.exitCode = 1;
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

/**
 * Splits test files among processes. Each process loads the sources only once.
 * @param {string} title
 * @param {number} count
 * @param {string[]} args
 * @returns {Run[]}
 */
function parts(title, count, args) {
  return Array.from({ length: count }, (_, at) => ({
    title: `${title}, part ${at + 1} of ${count}`,
    args: [...tests, "test/all.ts", ...args],
    env: { TRUBA_TEST_PART: `${at + 1}/${count}` },
    limitMinutes: isLong ? 30 : 12,
  }));
}

/**
 * Mixes the runs of all steps evenly, so that those that wait overlap with those that compute.
 * @param {Run[][]} lists
 */
function interleaved(lists) {
  return lists
    .flatMap((runs) => runs.map((run, at) => ({ run, rank: at / runs.length })))
    .sort((a, b) => a.rank - b.rank)
    .map(({ run }) => run);
}
