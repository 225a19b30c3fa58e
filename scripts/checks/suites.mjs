/** Divides test files among processes, and runs them from a bundle. */
import { filesJob } from "./jobs.mjs";
import { buildQuickMain } from "./quick-main.mjs";
import { inProcesses } from "./test-files.mjs";

/**
 * @typedef {object} Variant A way to run test files.
 * @property {string} [name] Follows the file's name in the report.
 * @property {boolean} [isOnPostgres] Whether the library's log is in PostgreSQL.
 * @property {string} [variables] Environment variables, as a shell takes them: `A=1 B=2`.
 */

/**
 * Bundles all tests, and the command line that they start as nodes. Returns the run of test/all.ts.
 * @param {import("./bundles.mjs").Bundles} bundles
 * @returns {Promise<import("./runs.mjs").Run>}
 */
export async function bundleSuites(bundles) {
  try {
    const [tests, main] = await Promise.all([
      bundles.program("test/all.ts"),
      buildQuickMain(bundles.newFolder()),
    ]);
    return { args: [tests], env: { TEST_MAIN: main } };
  } catch (error) {
    // From the sources, only the files that import the broken one fail.
    console.log(`The tests run from their sources, because bundling failed. ${String(error)}`);
    return { args: ["--enable-source-maps", "test/all.ts"] };
  }
}

/**
 * One job for each process. The same files always share one, so their effects on each other repeat.
 * @param {import("./report.mjs").Report} report
 * @param {import("./runs.mjs").Run} run
 * @param {readonly string[]} files
 * @param {Variant} variant
 */
export function suiteJobs(report, run, files, variant) {
  const { isOnPostgres = false, variables = "" } = variant;
  const pairs = variables.split(" ").filter((pair) => pair !== "");
  const env = { ...run.env, ...Object.fromEntries(pairs.map((pair) => pair.split("="))) };
  const args = [...run.args, ...(isOnPostgres ? ["--postgres"] : []), "--files"];
  const command = `${variables} npm test --${isOnPostgres ? " --only postgres" : ""}`.trim();
  return inProcesses(files).map((group) =>
    filesJob(
      report,
      { ...run, args, env },
      group.map((file) => ({
        file,
        title: titleOf(file, variant),
        again: `${command} test/${file}`,
      })),
    ),
  );
}

/**
 * The name of a file's check in the report.
 * @param {string} file
 * @param {Variant} variant
 */
export function titleOf(file, { name, isOnPostgres }) {
  return [file, isOnPostgres && "on PostgreSQL", name && `(${name})`].filter(Boolean).join(" ");
}

/**
 * Mixes lists evenly, so that the jobs that wait overlap with those that compute.
 * @template Item
 * @param {readonly (readonly Item[])[]} lists
 */
export function interleaved(lists) {
  return lists
    .flatMap((items) => items.map((item, at) => ({ item, rank: at / items.length })))
    .sort((a, b) => a.rank - b.rank)
    .map(({ item }) => item);
}
