/**
 * Checks that the simulator detects bugs: plants each bug of simulator/mutants/ in a copy of the
 * source and plays seeds until it is caught.
 *
 *     npm run mutants                        all of them, two at a time
 *     npm run mutants -- --only 'aba|^store' --seeds 500 --jobs 1
 *     npm run mutants -- --write             and updates their rows in docs/inside/simulator.md
 *
 * The table there names a seed that has caught each mutant, and that seed is played first. Each
 * row is written as soon as it is known, so a run can be split with `--only`, or ended early.
 *
 * The first word of a name chooses the kind of run: see {@link modes}. A `postgres-` mutant is in
 * the SQL or its driver, and must fail the tests on a real database. A `reader-` mutant must fail
 * the tests of the inbox's reader, and a `workflow-` mutant the random workflows.
 *
 * Exit code 1 when one is not caught within the seeds, or does not apply.
 */
import { execFile, spawn } from "node:child_process";
import {
  cpSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { build } from "esbuild";
import { SystemClock } from "../src/base/time/system-clock.ts";
import { type Mutant, applyMutant, parseMutant } from "./mutation.ts";

interface Verdict {
  readonly mutant: Mutant;
  /** The seed that caught it, if any. */
  readonly seed: number | undefined;
  readonly caughtBy: string;
}

const root = join(import.meta.dirname, "..");
const folder = join(import.meta.dirname, "mutants");
const document = join(root, "docs", "inside", "simulator.md");
const bundle = "simulate.mjs";
const tableStart = "<!-- mutants -->";
const tableEnd = "<!-- /mutants -->";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "500" },
    jobs: { type: "string", default: "2" },
    write: { type: "boolean", default: false },
  },
});

/** Flags of the simulator, by the first word of a mutant's name. */
const modes: Readonly<Record<string, readonly string[]>> = {
  attempts: ["--attempts"],
  backup: ["--lifecycle"],
  level: ["--lifecycle"],
  restore: ["--lifecycle", "--documents"],
  cluster: ["--network", "streams"],
  document: ["--documents"],
  handler: ["--handlers"],
  members: ["--members"],
  placement: ["--placement"],
  store: ["--store"],
};

/** Bugs that no seed reaches must fail a test file. The first matching prefix applies. */
const testFiles = [
  ["postgres-failover-", "test/processes/postgres-failover.test.ts"],
  ["postgres-", "test/processes/postgres.test.ts"],
  ["reader-", "test/node/store/inbox-reader.test.ts"],
  ["workflow-", "test/client/workflows/random.test.ts"],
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
    onBoth.has(mutant.name) ? [mutant, { ...mutant, name: `store-${mutant.name}` }] : mutant,
  );
const mutants = all.filter(({ name }) => new RegExp(values.only).test(name));

const verdicts = new Map<string, Verdict>();
const queue = [...mutants];
const clock = new SystemClock();
const startedMs = clock.monotonicMs();
await Promise.all(Array.from({ length: Number(values.jobs) }, work));
const ordered = mutants.flatMap(({ name }) => verdicts.get(name) ?? []);
const missed = ordered.filter(({ seed }) => seed === undefined);
console.log(
  `${ordered.length} mutants, ${missed.length} not caught, ${((clock.monotonicMs() - startedMs) / 1_000).toFixed(0)} s`,
);
if (missed.length > 0) process.exitCode = 1;

async function work(): Promise<void> {
  for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
    const beganMs = clock.monotonicMs();
    const verdict = await judge(mutant);
    verdicts.set(mutant.name, verdict);
    if (values.write) writeRow(verdict);
    const { seed, caughtBy } = verdict;
    const seconds = ((clock.monotonicMs() - beganMs) / 1_000).toFixed(0).padStart(4);
    const result = seed === undefined ? `NOT CAUGHT: ${caughtBy}` : `seed ${seed}: ${caughtBy}`;
    console.log(`${mutant.name.padEnd(32)} ${seconds} s  ${result}`);
  }
}

async function judge(mutant: Mutant): Promise<Verdict> {
  const copy = mkdtempSync(join(tmpdir(), "truba-mutant-"));
  try {
    for (const name of ["src", "simulator", "test", "package.json", "tsconfig.json"])
      cpSync(join(root, name), join(copy, name), { recursive: true });
    symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
    try {
      applyMutant(mutant, copy);
    } catch (error) {
      return { mutant, seed: undefined, caughtBy: String(error) };
    }
    const file = testFiles.find(([prefix]) => mutant.name.startsWith(prefix))?.[1];
    return await (file === undefined ? simulate(mutant, copy) : runTests(mutant, copy, file));
  } finally {
    rmSync(copy, { recursive: true });
  }
}

async function simulate(mutant: Mutant, directory: string): Promise<Verdict> {
  // A bundle starts much sooner than a fresh copy of the source under tsx.
  await build({
    entryPoints: [join(directory, "simulator", "main.ts")],
    outfile: join(directory, bundle),
    bundle: true,
    format: "esm",
    platform: "node",
    packages: "external",
  });
  const known = /^\d+$/.exec(readRows().get(mutant.name)?.split(" | ")[2] ?? "")?.[0];
  if (known !== undefined && known !== values.seed) {
    const verdict = await play(mutant, directory, ["--seed", known]);
    if (verdict.seed !== undefined) return verdict;
  }
  return play(mutant, directory, ["--seed", values.seed, "--seeds", values.seeds]);
}

function play(mutant: Mutant, cwd: string, seeds: readonly string[]): Promise<Verdict> {
  const mode = modes[mutant.name.replace(/-.*/, "")] ?? ["--network", "datagrams"];
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [bundle, ...seeds, ...mode, "--brief"], {
      cwd,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
    child.stderr.on("data", (chunk: Buffer) => (output += chunk.toString()));
    child.on("error", reject);
    child.on("close", (code) => {
      const violation = /^violation: (.*)$/m.exec(output)?.[1];
      const seed = /--seed (\d+) --seeds 1/.exec(output)?.[1];
      if (violation !== undefined && seed !== undefined)
        resolve({ mutant, seed: Number(seed), caughtBy: violation });
      else if (code === 0) resolve({ mutant, seed: undefined, caughtBy: "all seeds passed" });
      else resolve({ mutant, seed: undefined, caughtBy: `the run broke: ${output.slice(-400)}` });
    });
  });
}

function runTests(mutant: Mutant, cwd: string, file: string): Promise<Verdict> {
  const args = ["--import", "tsx", "--test-reporter=tap", file];
  const env = { ...process.env, TEST_ROUND: "long" };
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd, env }, (_error, output) => {
      const failed = /not ok \d+ - (.*)/.exec(output)?.[1];
      if (failed !== undefined) resolve({ mutant, seed: 1, caughtBy: `test: ${failed}` });
      else
        resolve({ mutant, seed: undefined, caughtBy: "no test failed; is PostgreSQL installed?" });
    });
  });
}

/** The rows of the table, by the name of the mutant. */
function readRows(): Map<string, string> {
  const text = readFileSync(document, "utf8");
  const lines = text.slice(text.indexOf(tableStart), text.indexOf(tableEnd)).split("\n");
  return new Map(lines.map((line) => [line.split(" ")[1] ?? "", line]));
}

/** Keeps the rows of the other mutants. */
function writeRow({ mutant, seed, caughtBy }: Verdict): void {
  const cause = caughtBy.replaceAll("|", "\\|").slice(0, 160);
  const row = `| ${mutant.name} | ${mutant.title} | ${seed ?? "not caught"} | ${cause} |`;
  const rows = readRows().set(mutant.name, row);
  const names = all.map(({ name }) => name).sort();
  const lines = [
    "| Mutant | Planted bug | Seed | Caught by |",
    "| --- | --- | ---: | --- |",
    ...names.flatMap((name) => rows.get(name) ?? []),
  ];
  const text = readFileSync(document, "utf8");
  const before = text.slice(0, text.indexOf(tableStart) + tableStart.length);
  const after = text.slice(text.indexOf(tableEnd));
  writeFileSync(document, `${before}\n\n${lines.join("\n")}\n\n${after}`);
}
