/** Decides which checks of `npm test` are due, and records their results for later runs. */
import { dirname } from "node:path/posix";
import { InputGraph, isCode } from "./inputs.mjs";
import { Passes } from "./passes.mjs";

/** Every check depends on the installed packages, and on how it is compiled. */
const toolchain = ["package.json", "package-lock.json", "tsconfig.json"];
const testRunner = new Set([
  ...toolchain,
  "scripts/checks/bundles.mjs",
  "scripts/checks/quick-main.mjs",
  "scripts/checks/suites.mjs",
  "test/all.ts",
  "test/support/file-sequence.ts",
]);
const linter = new Set([...toolchain, ".oxlintrc.json"]);

export class Changes {
  /** The number of checks that were found not to be due. */
  unchangedCount = 0;
  /** @type {InputGraph | undefined} */
  #graph;
  /** @type {string[]} */
  #linted = [];
  #passes;
  #root;
  #skipsPassed;

  /**
   * Throws if git fails.
   * @param {string} root
   * @param {object} options
   * @param {boolean} options.skipsPassed Otherwise every check is due.
   * @param {string | undefined} [options.since] A commit at which every check has passed.
   * @param {NodeJS.ProcessEnv} [options.env]
   */
  constructor(root, { skipsPassed, ...options }) {
    this.#root = root;
    this.#skipsPassed = skipsPassed;
    this.#passes = new Passes(root, options);
  }

  /**
   * Reads the programs for {@link isProgramDue}. If one does not compile, all depend on every file.
   * @param {readonly string[]} programs
   */
  async read(programs) {
    const graph = new InputGraph(this.#root);
    this.#graph = await graph.add(programs).then(
      () => graph,
      () => undefined,
    );
  }

  /**
   * @param {string} title
   * @param {readonly string[]} programs
   */
  isProgramDue(title, programs) {
    const inputs = programs.map((program) => this.#graph?.inputsOf(program) ?? (() => true));
    return this.#isDue(title, (file) => testRunner.has(file) || inputs.some((has) => has(file)));
  }

  /**
   * The static checks read everything but the manual.
   * @param {string} title
   */
  isToolDue(title) {
    return this.#isDue(title, (file) => !file.endsWith(".md"));
  }

  /** The files that the check `lint` must read. Each passes on its own, whatever it imports. */
  filesToLint() {
    this.#linted = this.#passes.files.filter(isCode).filter((own) => {
      this.#passes.define(`lint ${own}`, (file) => file === own || linter.has(file));
      return !this.#skipsPassed || !this.#passes.has(`lint ${own}`);
    });
    return this.#linted;
  }

  /**
   * Whether a test's folder has an edit, or mirrors a folder of src/ that has one.
   * @param {string} test Its path below test/.
   */
  isNear(test) {
    return this.#passes.edited.some(
      (file) => dirname(file).replace(/^(src|test)\//, "") === dirname(test),
    );
  }

  /** @param {import("./report.mjs").Check & import("./report.mjs").Result} result */
  record({ title, failures, lacksProgram, suspects = [] }) {
    const titles = title === "lint" ? this.#linted.map((file) => `lint ${file}`) : [title];
    if (failures.length > 0) for (const each of [...titles, ...suspects]) this.#passes.remove(each);
    else if (!lacksProgram) for (const each of titles) this.#passes.add(each);
  }

  /**
   * @param {string} title
   * @param {import("./inputs.mjs").Inputs} inputs
   */
  #isDue(title, inputs) {
    this.#passes.define(title, inputs);
    if (!this.#skipsPassed || !this.#passes.has(title)) return true;
    this.unchangedCount++;
    return false;
  }
}
