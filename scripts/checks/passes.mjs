/**
 * Remembers the inputs with which each check has passed, for `npm test -- --changed`. A pass is an
 * empty file that is named by the hash of the check and its inputs. So an interrupted run keeps its
 * results, runs may overlap, and undoing an edit costs nothing.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";

/** @typedef {import("./inputs.mjs").Inputs} Inputs */

const keepMs = 14 * 24 * 3_600_000;
/** The environment variables that change what tests do. */
const testVariables = /^(TRUBA_.*|RAFT_.*|TEST_ROUND|SEEDS?|HISTORIES|BUILT_MAIN|NODE_OPTIONS)$/;

export class Passes {
  /** The files that git does not ignore. */
  files;
  /** The files that differ from the commit `since`, or else from HEAD. */
  edited;
  /** @type {Map<string, { hash: string, changedMs: number | undefined }>} */
  #states = new Map();
  /** @type {Map<string, { mark: string, files: string[], isTrusted: boolean }>} */
  #checks = new Map();
  #root;
  #folder;
  #setting;
  #since;

  /**
   * Reads the checkout, which must happen before anything is built from it. Throws if git fails.
   * @param {string} root
   * @param {object} [options]
   * @param {string | undefined} [options.since] A commit at which every check has passed.
   * @param {NodeJS.ProcessEnv} [options.env]
   */
  constructor(root, { since, env = process.env } = {}) {
    this.#root = root;
    this.#since = since;
    const variables = Object.keys(env).filter((name) => testVariables.test(name));
    this.#setting = [process.version, ...variables.sort().map((name) => `${name}=${env[name]}`)];
    const untracked = this.#git("ls-files", "--others", "--exclude-standard");
    const diff = ["--name-only", "--no-renames", "--relative", "--end-of-options", since ?? "HEAD"];
    this.edited = [...this.#git("diff", ...diff, "--"), ...untracked];
    for (const file of [...this.#git("ls-files"), ...untracked].sort()) {
      const changedMs = this.#changedMs(file);
      if (changedMs !== undefined)
        this.#states.set(file, { changedMs, hash: hashOf(fs.readFileSync(path.join(root, file))) });
    }
    this.files = [...this.#states.keys()];
    if (this.files.length === 0) throw new Error(`git lists no files in ${root}`);
    this.#folder = path.join(root, "test-artifacts", "passes");
    fs.mkdirSync(this.#folder, { recursive: true });
    this.#removeOld();
  }

  /**
   * Names the inputs of a check. The other methods ignore a check that is not defined.
   * @param {string} title
   * @param {Inputs} inputs
   */
  define(title, inputs) {
    const files = this.files.filter(inputs);
    const contents = files.map((file) => `${file} ${this.#states.get(file)?.hash}`);
    const mark = path.join(this.#folder, hashOf([title, ...this.#setting, ...contents].join("\n")));
    const isTrusted = this.#since !== undefined && !this.edited.some(inputs);
    this.#checks.set(title, { mark, files, isTrusted });
  }

  /**
   * Whether the check has passed with its present inputs.
   * @param {string} title
   */
  has(title) {
    const check = this.#checks.get(title);
    return check !== undefined && (check.isTrusted || fs.existsSync(check.mark));
  }

  /** @param {string} title */
  add(title) {
    const check = this.#checks.get(title);
    // After an edit during the run, it is not known which version has passed.
    if (check?.files.every((file) => this.#changedMs(file) === this.#states.get(file)?.changedMs))
      fs.writeFileSync(check.mark, "");
  }

  /** @param {string} title */
  remove(title) {
    const check = this.#checks.get(title);
    if (check !== undefined) fs.rmSync(check.mark, { force: true });
  }

  #removeOld() {
    for (const name of fs.readdirSync(this.#folder)) {
      const mark = path.join(this.#folder, name);
      if ((this.#changedMs(mark) ?? 0) < Date.now() - keepMs) fs.rmSync(mark, { force: true });
    }
  }

  /** @param {string} file */
  #changedMs(file) {
    const found = fs.statSync(path.resolve(this.#root, file), { throwIfNoEntry: false });
    return found?.isFile() ? found.mtimeMs : undefined;
  }

  /**
   * Returns the paths that a git command lists.
   * @param {string} command
   * @param {string[]} args
   */
  #git(command, ...args) {
    const output = execFileSync("git", [command, "-z", ...args], {
      cwd: this.#root,
      stdio: "pipe",
    });
    return String(output).split("\0").slice(0, -1);
  }
}

/** @param {string | Buffer} content */
function hashOf(content) {
  return createHash("sha1").update(content).digest("hex");
}
