/** The two kinds of job: a program that is one check, and a process that runs several test files. */
import path from "node:path";
import { pathToFileURL } from "node:url";
import { eventMark } from "./reporter.mjs";
import { execute } from "./runs.mjs";
import { lacksProgram, skipIn } from "./skips.mjs";

// @inputs none

/**
 * @typedef {import("./report.mjs").Check} Check
 * @typedef {import("./report.mjs").Report} Report
 * @typedef {import("./runs.mjs").Job} Job
 * @typedef {import("./runs.mjs").Run} Run
 */

/**
 * `notes` selects output lines for the summary, and `progress` those that are printed at once.
 * @typedef {Check & Run & { notes?: RegExp, progress?: RegExp | undefined }} Program
 */

/** A failure shows this much of the end of its output. */
const outputLinesMax = 120;

const reporter = pathToFileURL(path.join(import.meta.dirname, "reporter.mjs")).href;

/**
 * @param {Report} report
 * @param {Program} program
 * @returns {Job}
 */
export function programJob(report, program) {
  report.expect(1);
  return async (lane) => {
    const startedMs = performance.now();
    /** @type {string[]} */
    const output = [];
    const problem = await execute(program, lane, (line) => {
      output.push(line);
      if (program.progress?.test(line)) report.note(`${program.title}: ${line.slice(0, 100)}`);
    });
    report.skips.push(...output.flatMap((line) => skipIn(line) ?? []));
    report.add(program, {
      failures: problem === undefined ? [] : [{ what: problem, detail: tail(output) }],
      cost: seconds(performance.now() - startedMs),
      notes: output.filter((line) => program.notes?.test(line)),
    });
  };
}

/**
 * Runs test files in one process. If that process dies or hangs, the running file has failed, and a
 * new process runs the remaining files.
 * @param {Report} report
 * @param {Run} run Its arguments start a program that calls `runInSequence` with the files.
 * @param {readonly (Check & { file: string })[]} checks
 * @returns {Job}
 */
export function filesJob(report, run, checks) {
  report.expect(checks.length);
  return async (lane) => {
    let remaining = checks;
    while (remaining.length > 0) remaining = await runFiles(report, { ...run, lane }, remaining);
  };
}

/**
 * Returns the files that the process did not reach.
 * @param {Report} report
 * @param {Run & { lane: number }} run
 * @param {readonly (Check & { file: string })[]} checks
 */
async function runFiles(report, run, checks) {
  const remaining = [...checks];
  /** @type {{ what: string, detail: string }[]} */
  let failures = [];
  /** @type {string[]} */
  let output = [];
  /** @type {import("./skips.mjs").Skip[]} */
  const skips = [];
  /** @type {string[]} */
  let suspects = [];
  let cost = "unfinished";
  let hasFailed = false;
  let startedMs = performance.now();
  const reportFile = () => {
    const check = remaining.shift();
    const result = { failures, cost, suspects, lacksProgram: skips.some(lacksProgram) };
    if (check !== undefined) report.add(check, result);
    report.skips.push(...skips.splice(0));
    hasFailed ||= failures.length > 0;
    [failures, cost, startedMs] = [[], "unfinished", performance.now()];
  };
  const args = [`--test-reporter=${reporter}`, ...run.args, ...checks.map(({ file }) => file)];
  const problem = await execute({ ...run, args }, run.lane, (line) => {
    const [text = "", json] = line.split(eventMark);
    if (text !== "") output.push(text);
    const skip = skipIn(text);
    if (skip !== undefined) skips.push(skip);
    if (json === undefined) return;
    /** @type {import("./reporter.mjs").TestEvent} */
    const event = JSON.parse(json);
    if (event.type === "skip") skips.push({ name: event.title, reason: event.reason });
    if (event.type === "fail") {
      failures.push({ what: event.title, detail: tail([...output, event.error]) });
      output = [];
    }
    const failure = failures.at(-1);
    if (event.type === "note" && failure !== undefined) failure.detail += `\n${event.text}`;
    if (event.type !== "end") return;
    cost = `${seconds(performance.now() - startedMs)}, CPU ${seconds(event.cpuMs)}`;
    // The last file is reported when the process has exited, which it may yet fail to do.
    if (remaining.length > 1) reportFile();
  });
  const isFinished = cost !== "unfinished";
  if (problem === undefined && !isFinished && output.some((line) => skipIn(line) !== undefined)) {
    report.skips.push(...skips);
    report.expect(-remaining.length);
    return [];
  }
  // Node exits with code 1 after any failed test, and those failures are reported already.
  const isExplained = problem === "exited with code 1" && (hasFailed || failures.length > 0);
  if (!isFinished || (problem !== undefined && !isExplained)) {
    const when = isFinished ? "after the last test of its files" : "before this file ended";
    failures.push({ what: `the process ${problem ?? "exited"} ${when}`, detail: tail(output) });
    // Any file of the process may have left a handle or a rejected promise behind.
    suspects = checks.map(({ title }) => title);
    const [last] = remaining;
    const others = checks.slice(0, -1).map(({ file }) => file);
    if (isFinished && last !== undefined)
      remaining[0] = { ...last, again: [last.again, ...others].join(" ") };
  }
  reportFile();
  return remaining;
}

/** @param {readonly string[]} lines */
function tail(lines) {
  return lines.slice(-outputLinesMax).join("\n");
}

/** @param {number} ms */
function seconds(ms) {
  return `${(ms / 1_000).toFixed(1)} s`;
}
