/**
 * Makes a fresh clone ready to run. Installs the dependencies if node_modules differs from
 * package-lock.json, and builds dist/ if a source is newer. With nothing to do it takes
 * milliseconds. Concurrent starts wait for the first.
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { bundle } from "./bundle.mjs";
import { finishDeclarations } from "./declarations.mjs";

// @inputs none

/** The repository root. */
export const root = path.join(path.dirname(fileURLToPath(import.meta.url)), "..", "..");

/** The folders and files that dist/ is built from. */
export const buildInputs = [
  "src/",
  "web/",
  "tsconfig.json",
  "tsconfig.build.json",
  "package.json",
  "package-lock.json",
  "docs/reference/errors.md",
  "scripts/build/",
];

const dist = path.join(root, "dist");
const stamp = path.join(dist, ".built");
const tsc = path.join(root, "node_modules", "typescript", "bin", "tsc");
/** npm's own list of installed packages. */
const installedList = path.join(root, "node_modules", ".package-lock.json");
const unreachable =
  /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|ENOTCACHED|ERR_SOCKET_TIMEOUT|SELF_SIGNED_CERT|UNABLE_TO_/;

/** An error whose message is shown to the user verbatim. */
class PrepareError extends Error {}

/**
 * Ends the process with the message of a {@link PrepareError}, and throws any other error again.
 * @param {unknown} error
 * @returns {never}
 */
export function exitWith(error) {
  if (!(error instanceof PrepareError)) throw error;
  console.error(error.message);
  process.exit(1);
}

/** Installs and builds as needed. Throws {@link PrepareError}. */
export async function prepare({ build = true } = {}) {
  if (installed() && (!build || built())) return;
  await withLock(async () => {
    if (!installed()) install();
    if (build && !built()) await compile();
  });
}

/**
 * Builds if a source has changed, but installs nothing, because npm calls this during an
 * installation. If the build tools were omitted, as by `npm install --omit=dev`, it prints a notice
 * and leaves the build to `npm start`. Throws {@link PrepareError}.
 */
export async function buildWithin() {
  if (built()) return;
  if (fs.existsSync(tsc))
    await withLock(async () => {
      if (!built()) await compile();
    });
  else console.error("Truba is not built: that needs its development dependencies.");
}

/** Builds even if no source has changed. Throws {@link PrepareError}. */
export async function rebuild() {
  await withLock(async () => {
    if (!installed()) install();
    await compile();
  });
}

/**
 * Empties dist/ and builds the whole package into it. The caller must hold the lock: builds that
 * overlap leave declarations that refer to deleted files. Throws {@link PrepareError}.
 */
async function compile() {
  fs.rmSync(dist, { recursive: true, force: true });
  const started = Date.now();
  const made = await Promise.allSettled([declare(), bundle(root)]);
  // Report the compiler's error first: it describes the same mistake in more detail.
  for (const each of made) if (each.status === "rejected") throw each.reason;
  finishDeclarations(root);
  // A file changed meanwhile must count as newer than the build.
  fs.writeFileSync(stamp, ways());
  fs.utimesSync(stamp, started / 1000, started / 1000);
}

/** Checks the sources and writes their declarations. Throws {@link PrepareError}. */
async function declare() {
  const child = spawn(process.execPath, [tsc, "-p", "tsconfig.build.json"], {
    cwd: root,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [said, [code]] = await Promise.all([text(child.stdout), once(child, "close")]);
  if (code !== 0) throw new PrepareError(`${said}The sources do not compile: see above.`);
}

/** Whether node_modules holds the packages of package-lock.json. */
function installed() {
  const wanted = packagesOf(path.join(root, "package-lock.json"));
  const found = packagesOf(installedList);
  if (wanted === undefined) throw new PrepareError("package-lock.json is missing or is not JSON.");
  if (found === undefined) return false;
  for (const [name, entry] of Object.entries(wanted)) {
    if (name === "") continue;
    const there = found[name];
    if (there === undefined && (entry.optional === true || entry.peer === true)) continue;
    if (there?.version !== entry.version) return false;
  }
  return Object.entries(found).every(([name, entry]) => name in wanted || entry.optional === true);
}

/**
 * @param {string} file
 * @returns {Record<string, { version?: string, optional?: boolean, peer?: boolean }> | undefined}
 */
function packagesOf(file) {
  try {
    return JSON.parse(fs.readFileSync(file, "utf8")).packages;
  } catch {
    return undefined;
  }
}

/** Installs by the lock file: `npm ci` at first, `npm install` when few packages changed. */
function install() {
  process.stderr.write("Installing dependencies …\n");
  const anew = packagesOf(installedList) === undefined;
  const result = anew ? npm("ci") : npm("install", "--no-save");
  if (!result.failed) return;
  const advice = unreachable.test(result.output)
    ? "The npm registry cannot be reached, so the dependencies are not installed. Go online, or point npm at a mirror " +
      "(npm config set registry URL), or copy node_modules from a machine that has it; then run this again."
    : "npm could not install the dependencies: see above.";
  throw new PrepareError(`${result.output.trimEnd()}\n\n${advice}`);
}

/**
 * Runs npm quietly; under npm, the same npm that runs this script.
 * @param {string[]} command
 */
function npm(...command) {
  // Skip lifecycle scripts, because this script is one of them.
  const quiet = ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  const args = [...command, "--include=dev", ...quiet];
  const own = process.env["npm_execpath"];
  const result =
    own !== undefined && /npm-cli\.[cm]?js$/.test(own)
      ? spawnSync(process.execPath, [own, ...args], { cwd: root, encoding: "utf8" })
      : spawnSync("npm", args, {
          cwd: root,
          encoding: "utf8",
          shell: process.platform === "win32",
        });
  const output = `${result.stdout ?? ""}${result.stderr ?? ""}${result.error?.message ?? ""}`;
  return { failed: result.status !== 0, output };
}

function built() {
  const time = modified(stamp);
  if (time === undefined || fs.readFileSync(stamp, "utf8") !== ways()) return false;
  const folders = buildInputs.filter((each) => each.endsWith("/"));
  return folders.every((folder) => newest(path.join(root, folder)) <= time);
}

/**
 * A hash of everything that affects the build. It uses file contents instead of times, because npm
 * rewrites the lock file without changing it.
 */
function ways() {
  const hash = createHash("sha256");
  for (const name of buildInputs.filter((each) => !each.endsWith("/")))
    hash.update(fs.readFileSync(path.join(root, name)));
  return hash.digest("hex");
}

/** @param {string} file */
function modified(file) {
  return fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs;
}

/**
 * When a file in the directory was last changed, added or removed (a directory's mtime covers the
 * last two).
 * @param {string} folder
 * @returns {number}
 */
function newest(folder) {
  let time = modified(folder) ?? Infinity;
  for (const entry of fs.readdirSync(folder, { withFileTypes: true })) {
    const name = path.join(folder, entry.name);
    time = Math.max(time, entry.isDirectory() ? newest(name) : (modified(name) ?? Infinity));
  }
  return time;
}

/**
 * Runs the task while no other process prepares the same folder. The lock names its owner, so that
 * one left behind by a killed process is seen and removed.
 * @param {() => Promise<void>} task
 */
async function withLock(task) {
  const id = createHash("sha256").update(root).digest("hex").slice(0, 16);
  const lock = path.join(os.tmpdir(), `truba-prepare-${os.userInfo().uid}-${id}.lock`);
  while (!taken(lock)) {
    if (!alive(lock)) fs.rmSync(lock, { force: true });
    else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  }
  try {
    await task();
  } finally {
    fs.rmSync(lock, { force: true });
  }
}

/** @param {string} lock */
function taken(lock) {
  const own = `${lock}.${process.pid}`;
  fs.writeFileSync(own, String(process.pid));
  try {
    // A hard link appears atomically with its content, so a lock always names its owner.
    fs.linkSync(own, lock);
    return true;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EEXIST") return false;
    throw error;
  } finally {
    fs.rmSync(own, { force: true });
  }
}

/** @param {string} lock */
function alive(lock) {
  try {
    return isRunning(Number(fs.readFileSync(lock, "utf8")));
  } catch {
    return false;
  }
}

/** @param {number} pid */
export function isRunning(pid) {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error instanceof Error && "code" in error && error.code === "EPERM";
  }
}
