/** The runner of `npm test`, on small test files that pass, fail, crash and hang. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import os from "node:os";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import { filesJob, programJob } from "../scripts/checks/jobs.mjs";
import { mayGivePrecedence } from "../scripts/checks/precedence.mjs";
import { Report } from "../scripts/checks/report.mjs";
import { execute, onLanes } from "../scripts/checks/runs.mjs";
import {
  inProcesses,
  isQuick,
  postgresFiles,
  quickProcessSuites,
  slowUnitFiles,
  testFiles,
} from "../scripts/checks/test-files.mjs";
import { repository } from "./support/repository.ts";
import { TemporaryDirectory } from "./support/resources.ts";

// @inputs scripts/test.mjs

const passes = `test("passes", () => {});`;

/** Runs files with these bodies in one job. Returns the failures by file, and the printed text. */
async function runFiles(bodies: Record<string, string>, signal?: AbortSignal) {
  using folder = new TemporaryDirectory();
  for (const [file, body] of Object.entries(bodies))
    writeFileSync(
      join(folder.path, `${file}.mjs`),
      `import { suite, test } from "node:test";${body}`,
    );
  const main = join(folder.path, "main.mjs");
  const contents = `import { runInSequence } from "./support/file-sequence.ts";
    const folder = ${JSON.stringify(pathToFileURL(folder.path).href)};
    runInSequence(process.argv.slice(2), (file) => import(folder + "/" + file + ".mjs"));`;
  const stdin = { contents, resolveDir: import.meta.dirname };
  buildSync({ stdin, outfile: main, bundle: true, format: "esm", platform: "node" });
  const lines: string[] = [];
  const results: Report["results"] = [];
  const report = new Report({
    print: (line) => void lines.push(line),
    onResult: (result) => void results.push(result),
  });
  const checks = Object.keys(bodies).map((file) => ({ file, title: file, again: `run ${file}` }));
  await filesJob(report, { args: [main], signal }, checks)(0);
  const hasPassed = report.finish({ isCi: true });
  const failures = Object.fromEntries(
    report.results.map((result) => [result.title, result.failures.map(({ what }) => what)]),
  );
  return { results, failures, hasPassed, text: lines.join("\n") };
}

suite("the runner", () => {
  test("reports each file with its progress and CPU time", async () => {
    const { hasPassed, text } = await runFiles({ a: passes, b: passes });
    assert.equal(hasPassed, true);
    assert.match(text, /1\/2 {2}ok +a \(.* s, CPU .* s\)\n.*2\/2 {2}ok +b /);
  });

  test("goes on after failed tests and files that do not load, and lists them all", async () => {
    const { failures, hasPassed, text } = await runFiles({
      a: `suite("s", () => { test("one", () => { throw new Error("first cause"); }); ${passes} });`,
      b: "this is not JavaScript",
      c: passes,
      d: `test("two", async (t) => { t.diagnostic("seed 7"); throw new Error("second cause"); });`,
    });
    assert.deepEqual(failures, { a: ["one"], b: ["end of test/b"], c: [], d: ["two"] });
    assert.equal(hasPassed, false);
    assert.match(text, /first cause[^]*SyntaxError[^]*second cause[^]*seed 7/);
    assert.match(
      text,
      /FAILED a\n {2}✖ one\n {6}Error: first cause\n {2}run a\n[^]*run b\n[^]*run d\n\n3 of 4 checks failed/,
    );
  });

  for (const [what, body] of [
    ["is killed", `process.kill(process.pid, "SIGKILL")`],
    ["exits with code 0", "process.exit(0)"],
    ["has nothing left to wait for", "new Promise(() => {})"],
  ])
    test(`runs the remaining files in a new process if the first ${what}`, async () => {
      const ends = `test("ends", () => ${body});`;
      const { failures, hasPassed } = await runFiles({ a: passes, b: ends, c: passes });
      assert.match(
        String(failures["b"]),
        /the process (exited|killed by) .*before this file ended/,
      );
      assert.deepEqual([failures["a"], failures["c"], hasPassed], [[], [], false]);
    });

  test("fails if an error is thrown after the last test", async () => {
    const late = `test("a", () => void process.once("exit", () => (process.exitCode = 1)));`;
    const { results, failures, text } = await runFiles({ a: late, b: passes });
    assert.match(String(failures["b"]), /exited with code 1 after the last test/);
    assert.match(text, /run b a\n/);
    assert.deepEqual(results[1]?.suspects, ["a", "b"]);
  });

  test("fails with CI=true if a suite lacks its program", async () => {
    const { results, hasPassed, text } = await runFiles({
      a: `suite("needs nc", { skip: "not installed: nc" }, () => { ${passes} });`,
      b: passes,
    });
    assert.deepEqual(
      results.map(({ lacksProgram }) => lacksProgram),
      [true, false],
    );
    assert.equal(hasPassed, false);
    assert.match(text, /not installed: nc\n +needs nc/);
  });

  test("kills a silent program, and one that runs past the time limit", async () => {
    const args = ["--eval", "setInterval(() => {}, 1_000)"];
    const problems = await Promise.all([
      execute({ args, silenceMaxSeconds: 0 }, 0, () => {}),
      execute({ args, signal: AbortSignal.timeout(1) }, 0, () => {}),
    ]);
    assert.deepEqual(problems, ["killed after 0 s of silence", "stopped at the time limit"]);
  });

  test("fails each file that the time limit has kept from starting", async () => {
    const { failures, hasPassed } = await runFiles({ a: passes, b: passes }, AbortSignal.abort());
    for (const file of ["a", "b"]) assert.match(String(failures[file]), /not started within/);
    assert.equal(hasPassed, false);
  });

  test("lets a program be silent for longer on a busy machine", async (t) => {
    t.mock.method(os, "loadavg", () => [4 * os.availableParallelism()]);
    t.mock.timers.enable({ apis: ["setInterval"] });
    const afterSilence = (seconds: number) => {
      const problem = execute({ args: ["--eval", ";"], silenceMaxSeconds: 10 }, 0, () => {});
      for (let second = 0; second < seconds; second++) t.mock.timers.tick(1_000);
      return problem;
    };
    assert.equal(await afterSilence(40), undefined);
    assert.equal(await afterSilence(41), "killed after 10 s of silence");
  });

  test("gives a run precedence, also over other sessions", async (t) => {
    if (!mayGivePrecedence()) return t.skip("raising a priority needs root");
    const code = `const group = "/proc/self/autogroup";
      const isRaised = () => !fs.existsSync(group) || fs.readFileSync(group).includes("nice -20");
      const timer = setInterval(() => os.getPriority() === -20 && isRaised() && clearInterval(timer));`;
    const run = { args: ["--eval", code], hasPrecedence: true, silenceMaxSeconds: 20 };
    assert.equal(await execute(run, 0, () => {}), undefined);
  });

  test("starts the next program after one has failed", async () => {
    const report = new Report({ print: () => {} });
    const jobs = ["process.exit(3)", ""].map((code) =>
      programJob(report, { title: code, again: "", args: ["--eval", `${code};`] }),
    );
    await onLanes(jobs, 1);
    const failures = report.results.map((result) => result.failures.map(({ what }) => what));
    assert.deepEqual(failures, [["exited with code 3"], []]);
  });

  test("rejects an unknown flag, step or file with exit code 2", () => {
    for (const [args, message] of [
      [["--al"], /Unknown option '--al'. Use --all, /],
      [["--only", "units"], /--only names "units"; it accepts types,/],
      [["--since", "HEAD"], /--since needs --changed/],
      [["--changed", "--all"], /cannot be combined/],
      [["--changed", "--since", "no-such-commit"], /--since no-such-commit must name a commit/],
      [["no-such-file"], /No test file has "no-such-file" in its path/],
    ] as const) {
      const script = join(repository, "scripts/test.mjs");
      const { status, stderr } = spawnSync(process.execPath, [script, ...args]);
      assert.equal(status, 2);
      assert.match(String(stderr), message);
    }
  });
});

suite("the tiers", () => {
  const files = testFiles();

  test("name only files that exist", () => {
    const named = [...postgresFiles, ...quickProcessSuites, ...slowUnitFiles];
    const missing = named.filter((file) => !files.includes(file));
    assert.deepEqual(missing, []);
  });

  test("every file runs in exactly one process", () => {
    assert.deepEqual(inProcesses(files).flat().sort(), files);
  });

  test("the quick tier has a file of every folder", () => {
    const covered = new Set(files.filter(isQuick).map(dirname));
    const uncovered = files.filter((file) => !covered.has(dirname(file)));
    assert.deepEqual(uncovered, []);
  });
});
