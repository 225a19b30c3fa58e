/**
 * `npm run bench`: runs the benchmarks in turn, and writes their figures into the published pages.
 *
 *     npm run bench -- [--only NAME,NAME] [--list] [--peers DIR] [--dir DIR] [--quick]
 *         [--against CHECKOUT]
 *
 * `--quick` writes a copy of the pages to test-artifacts/bench/, and `--against` writes nothing.
 * A benchmark that fails leaves its figures as they were, and the exit code is 1.
 */
import { execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { version } from "../src/base/version.ts";
import { repository } from "../test/support/repository.ts";
import { type BenchmarkName, benchmarks, pageOf } from "./benchmarks.ts";
import { chosen } from "./harness/flags.ts";
import { withHeadlines } from "./harness/headlines.ts";
import { medianSyncMs, untilQuiet } from "./harness/measure.ts";
import { peerPackages } from "./harness/needs.ts";
import { type Origin, partText, withPart } from "./harness/pages.ts";
import type { Report } from "./harness/report.ts";
import { otherBuild } from "./harness/servers.ts";
import { markdownTable } from "./harness/table.ts";

interface Flags {
  readonly only?: string;
  readonly peers?: string;
  readonly against?: string;
  readonly quick: boolean;
}

const copy = join(repository, "test-artifacts", "bench");

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      only: { type: "string" },
      list: { type: "boolean", default: false },
      peers: { type: "string" },
      dir: { type: "string" },
      quick: { type: "boolean", default: false },
      against: { type: "string" },
    },
  });
  const names = selected(flags);
  if (flags.list) return console.log(listOf(names));
  if (flags.dir !== undefined) process.env["TMPDIR"] = resolve(flags.dir);
  // Two builds are compared without peers, and each benchmark reports what it lacks.
  const programs = flags.against === undefined ? await checkNeeds(names, flags) : undefined;
  const commit = measuredCommit();
  const pages = new Pages(flags.quick ? copy : repository);
  const failed: BenchmarkName[] = [];
  for (const name of names) {
    console.log(`\n## ${name}\n`);
    const startMs = performance.now();
    try {
      const { report, ...machine } = await run(name, flags);
      const used = [`Node.js ${process.versions.node}`, ...(programs?.get(name) ?? [])];
      if (programs) pages.publish(name, report, { version, commit, programs: used, ...machine });
      console.log(`${name} took ${((performance.now() - startMs) / 60_000).toFixed(1)} minutes`);
    } catch (error) {
      console.error(`${name} failed: ${messageOf(error)}`);
      failed.push(name);
    }
  }
  if (flags.quick && programs) console.log(`\nThe figures in ${copy} prove nothing.`);
  if (failed.length > 0) throw new Error(`\nRepeat the failed benchmarks: --only ${failed.join()}`);
}

function selected({ only, against }: Flags): BenchmarkName[] {
  const names = chosen("only", only, benchmarks);
  if (against === undefined) return names;
  otherBuild(against);
  const unable = names.filter((name) => !benchmarks[name].comparesBuilds);
  if (only !== undefined && unable.length > 0)
    throw new Error(`--against does not apply to ${unable.join(", ")}`);
  return names.filter((name) => !unable.includes(name));
}

function listOf(names: readonly BenchmarkName[]): string {
  const rows = names.map((name) => {
    const { minutes, needs } = benchmarks[name];
    return [name, `${minutes}`, needs.map((need) => need.name).join(", ")];
  });
  const total = names.reduce((sum, name) => sum + benchmarks[name].minutes, 0);
  return markdownTable([["Name", "Minutes", "Needs"], ...rows, ["together", `${total}`]]);
}

/** Throws with every need that is not met. Returns the programs of each benchmark. */
async function checkNeeds(names: readonly BenchmarkName[], { peers }: Flags) {
  const programs = new Map<BenchmarkName, string[]>(names.map((name) => [name, []]));
  const faults: string[] = [];
  for (const need of new Set(names.flatMap((name) => benchmarks[name].needs))) {
    const users = names.filter((name) => benchmarks[name].needs.includes(need));
    const { remedy, program } = await need.check(peers);
    if (remedy !== undefined) faults.push(`- ${need.name}, for ${users.join(", ")}: ${remedy}`);
    if (program !== undefined) for (const name of users) programs.get(name)?.push(program);
  }
  if (faults.length > 0) throw new Error(`Nothing was measured. Missing:\n${faults.join("\n")}`);
  return programs;
}

/** The last commit that changed the product, which stays the same when the figures are committed. */
function measuredCommit(): string {
  const commit = gitOfProduct("log", "-1", "--format=%H").slice(0, 8);
  return gitOfProduct("status", "--porcelain") ? `${commit} with uncommitted changes` : commit;
}

function gitOfProduct(...words: string[]): string {
  return execFileSync("git", [...words, "--", "src"], { cwd: repository, encoding: "utf8" });
}

/** Each benchmark has a process of its own, so that it leaves nothing behind for the next. */
async function run(name: BenchmarkName, flags: Flags) {
  const { quick, against, peers } = flags;
  const { needs, isUntimed } = benchmarks[name];
  if (!isUntimed && !quick) await untilQuiet();
  const syncMs = isUntimed ? undefined : medianSyncMs(tmpdir());
  const words = [
    ...(quick ? ["--quick"] : []),
    ...(against === undefined ? [] : ["--against", against]),
    ...(peers !== undefined && needs.includes(peerPackages) ? ["--peers", resolve(peers)] : []),
  ];
  const child = fork(new URL(`${name}.ts`, import.meta.url), words);
  const reports: Report[] = [];
  child.on("message", (message: Report) => reports.push(message));
  const [code, signal] = await once(child, "close");
  const [report] = reports;
  if (code !== 0 || report === undefined) throw new Error(`it ended with ${signal ?? code}`);
  return { report, syncMs, processor: `${availableParallelism()} cores of ${cpus()[0]?.model}` };
}

/** Writes below `root`. A page that this run has not written yet is read from the checkout. */
class Pages {
  readonly #root: string;
  readonly #written = new Set<string>();

  constructor(root: string) {
    this.#root = root;
    if (root === copy) rmSync(copy, { recursive: true, force: true });
  }

  publish(name: BenchmarkName, report: Report, origin: Origin): void {
    const page = pageOf(name);
    this.#write(page, withPart(this.#read(page), name, partText(report, origin)));
    for (const [path, text] of Object.entries(report.files ?? {})) this.#write(path, text);
    const readme = withHeadlines((path) => this.#read(path));
    this.#write("README.md", readme);
  }

  #read(path: string): string {
    return readFileSync(join(this.#written.has(path) ? this.#root : repository, path), "utf8");
  }

  #write(path: string, text: string): void {
    mkdirSync(dirname(join(this.#root, path)), { recursive: true });
    writeFileSync(join(this.#root, path), text);
    this.#written.add(path);
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

await main().catch((error: unknown) => {
  console.error(messageOf(error));
  process.exitCode = 1;
});
