/**
 * Plays the scenario of simulator/outage/ with real processes of the built package. It needs Linux,
 * and a full disk needs the right to create a mount namespace.
 *
 *     npm run build && node test/long/outage/main.ts [--only REGEX] [--verbose]
 */
import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { outageRound } from "./outage-rounds.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    unshared: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
  },
});

const all = [
  ["memory", "shared"],
  ["disk", "shared"],
  ["memory", "cluster"],
  ["disk", "cluster"],
  ["memory", "postgres"],
] as const;
const cases = all.filter((words) => new RegExp(values.only).test(words.join(" ")));
if (cases.length === 0)
  throw new Error(`--only matches none of: ${all.map((words) => words.join(" ")).join(", ")}`);

// The script runs again in a mount namespace of its own, so that no mount can outlast it.
const hasOwnMounts = values.unshared;
if (!hasOwnMounts && spawnSync("unshare", ["--mount", "true"]).status === 0) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--unshared"];
  process.exit(spawnSync("unshare", ["--mount", ...again], { stdio: "inherit" }).status ?? 1);
}
const noMounts = !hasOwnMounts && "a small disk needs root and unshare";

for (const [resource, target] of cases) {
  const name = `${resource} ${target}`;
  const obstacle = (resource === "disk" && noMounts) || (target === "postgres" && noPostgres);
  if (obstacle !== false) {
    console.log(`skipped: ${name}: ${obstacle}`);
    continue;
  }
  const startMs = performance.now();
  const elapsed = (): string => `${Math.round((performance.now() - startMs) / 1_000)} s`;
  const say = (text: string): void => {
    if (values.verbose) console.log(`${elapsed()}: ${text}`);
  };
  try {
    console.log(`${name}: All held: ${await outageRound({ resource, target, say })}, ${elapsed()}`);
  } catch (error) {
    console.log(`failed: ${name}:`, error);
    process.exitCode = 1;
  }
}
