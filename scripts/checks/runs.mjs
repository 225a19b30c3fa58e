/** Runs Node programs on several lanes, and leaves no process behind. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { root } from "../build/prepare.mjs";
import { loadFactor } from "./load.mjs";
import { givePrecedence } from "./precedence.mjs";

/**
 * @typedef {object} Run
 * @property {readonly string[]} args The arguments of Node.
 * @property {Record<string, string>} [env]
 * @property {number} [silenceMaxSeconds] The run counts as hung after this long without output.
 * @property {AbortSignal | undefined} [signal] Stops the run.
 * @property {boolean} [hasPrecedence] Over other work on the machine. It needs a privilege.
 */

/**
 * Work for a lane. Jobs that run at the same time get different lane numbers.
 * @typedef {(lane: number) => Promise<void>} Job
 */

/** A busy machine makes a run slower but not silent, so runs have no limit on their whole time. */
const defaultSilenceMaxSeconds = 300;

/**
 * Starts the jobs in order, at most `width` at a time.
 * @param {readonly Job[]} jobs
 * @param {number} width
 */
export async function onLanes(jobs, width) {
  const waiting = [...jobs];
  const lanes = Array.from({ length: width }, async (_, lane) => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) await job(lane);
  });
  await Promise.all(lanes);
}

/**
 * Runs Node, and returns why it failed, or `undefined` if it succeeded. The child leads a process
 * group, so the processes that it leaves behind end with it.
 * @param {Run} run
 * @param {number} lane Selects the child's range of ports: see test/support/resources.ts.
 * @param {(line: string) => void} onLine Receives the lines of stdout and stderr.
 */
export async function execute(run, lane, onLine) {
  const { args, env, silenceMaxSeconds = defaultSilenceMaxSeconds, signal } = run;
  if (signal?.aborted) return "was not started within the time limit";
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, TEST_LANE: String(lane), ...env },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  if (run.hasPrecedence && child.pid !== undefined) givePrecedence(child.pid);
  /** @type {string | undefined} */
  let stopReason;
  /** @param {string} reason */
  const stop = (reason) => {
    stopReason ??= reason;
    killGroup(child);
    // A process that has left the group may still hold the pipes open.
    child.stdout.destroy();
    child.stderr.destroy();
  };
  // Silence is counted in ticks, so that a suspended machine does not add to it. On a busy
  // machine a tick counts less, because one test takes longer.
  let silentSeconds = 0;
  const ticker = setInterval(() => {
    silentSeconds += 1 / loadFactor();
    if (silentSeconds > silenceMaxSeconds) stop(`killed after ${silenceMaxSeconds} s of silence`);
  }, 1_000);
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on("line", (line) => {
      silentSeconds = 0;
      onLine(line);
    });
  const end = () => killGroup(child);
  const abort = () => stop("stopped at the time limit");
  process.on("exit", end).on("SIGINT", interrupt).on("SIGTERM", interrupt);
  signal?.addEventListener("abort", abort);
  child.once("exit", end);
  const [code, killedBy] = await once(child, "close");
  clearInterval(ticker);
  signal?.removeEventListener("abort", abort);
  process.off("exit", end).off("SIGINT", interrupt).off("SIGTERM", interrupt);
  if (stopReason !== undefined) return stopReason;
  if (killedBy !== null) return `killed by ${killedBy}`;
  return code === 0 ? undefined : `exited with code ${code}`;
}

function interrupt() {
  process.exit(130);
}

/** @param {import("node:child_process").ChildProcess} child */
function killGroup(child) {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch {
    // The group has exited already, or the system has no process groups.
    child.kill("SIGKILL");
  }
}
