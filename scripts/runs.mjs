/**
 * Runs Node for `test.mjs` and `test-long.mjs`: with a time limit, and leaving no process behind.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { PrepareError, root } from "./prepare.mjs";

/**
 * @typedef {{ title: string, args: string[], limitMinutes: number, env?: Record<string, string> }}
 *   Run
 */

/**
 * Reads `--only STEP,STEP` and `--list`, and returns the other arguments. Exits on an unknown step,
 * or on arguments without `--only`.
 * @param {string[]} given
 * @param {readonly string[]} names
 */
export function readSteps(given, names) {
  if (given.includes("--list")) {
    console.log(names.join("\n"));
    process.exit(0);
  }
  const at = given.indexOf("--only");
  const asked = at < 0 ? names : (given[at + 1] ?? "").split(",");
  const words = at < 0 ? given : given.toSpliced(at, 2);
  const wrong = [
    ...asked.filter((name) => !names.includes(name)),
    ...words.filter((word) => word.startsWith("-") || at < 0),
  ];
  if (wrong.length > 0) {
    console.error(
      `Unknown argument: ${wrong.join(" ")}. Use --only with any of ${names.join(",")}.`,
    );
    process.exit(2);
  }
  return { names: names.filter((name) => asked.includes(name)), words };
}

/**
 * Executes up to `width` runs at a time, in order, and prints each output as one block. After a
 * failure no further run starts. Failed runs are printed last, and then PrepareError is thrown.
 * @param {readonly Run[]} runs
 * @param {number} width
 * @param {(line: string) => void} onLine Receives each line of the standard outputs.
 */
export async function executeAll(runs, width, onLine) {
  const waiting = [...runs];
  /** @type {{ output: string, message: string }[]} */
  const failures = [];
  const lane = async () => {
    for (let run = waiting.shift(); run !== undefined; run = waiting.shift()) {
      let output = "";
      try {
        await execute(run, onLine, (text) => void (output += text));
        process.stdout.write(output);
      } catch (error) {
        if (!(error instanceof PrepareError)) throw error;
        failures.push({ output, message: error.message });
        waiting.length = 0;
      }
    }
  };
  await Promise.all(Array.from({ length: width }, lane));
  for (const { output } of failures) process.stdout.write(output);
  if (failures.length > 0)
    throw new PrepareError(failures.map(({ message }) => message).join("\n"));
}

/**
 * Runs Node on the arguments. Throws PrepareError unless it succeeds in time. The child leads a
 * process group, so the processes that it leaves behind end with it.
 * @param {Run} run
 * @param {(line: string) => void} [onLine] Receives each line of the standard output.
 * @param {(text: string) => void} [print] Receives stdout and stderr.
 */
export async function execute(
  { title, args, limitMinutes, env },
  onLine,
  print = (text) => void process.stdout.write(text),
) {
  const start = Date.now();
  print(`\n── ${title} ${"─".repeat(Math.max(3, 90 - title.length))}\n`);
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  const end = () => killGroup(child);
  process.on("exit", end).on("SIGINT", interrupt).on("SIGTERM", interrupt);
  child.stderr.setEncoding("utf8").on("data", print);
  let rest = "";
  child.stdout.setEncoding("utf8").on("data", (/** @type {string} */ text) => {
    print(text);
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onLine?.(line);
  });
  let late = false;
  const timer = setTimeout(() => {
    late = true;
    end();
  }, limitMinutes * 60_000);
  child.once("exit", end);
  const [code, signal] = await once(child, "close");
  const result = signal ?? code;
  clearTimeout(timer);
  process.off("exit", end).off("SIGINT", interrupt).off("SIGTERM", interrupt);
  if (late) {
    throw new PrepareError(
      `${title}: still running after ${limitMinutes} minutes, so it was killed.`,
    );
  }
  if (result !== 0) {
    throw new PrepareError(`${title}: failed (${result}) after ${secondsSince(start)}.`);
  }
  print(`── ${title}: passed in ${secondsSince(start)}\n`);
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

/** @param {number} since */
export function secondsSince(since) {
  return `${((Date.now() - since) / 1000).toFixed(1)} s`;
}
