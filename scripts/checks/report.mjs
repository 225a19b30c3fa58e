/** Prints the progress of the checks, and at the end each failure with the command to repeat it. */
import { skipReport } from "./skips.mjs";

/**
 * @typedef {object} Check A tool, a simulation or a test file.
 * @property {string} title
 * @property {string} again The command that repeats it.
 */

/**
 * @typedef {object} Result
 * @property {readonly { what: string, detail: string }[]} failures
 * @property {string} cost
 * @property {readonly string[]} [notes] Lines for the progress and the summary.
 */

export class Report {
  /** @type {import("./skips.mjs").Skip[]} */
  skips = [];
  /** @type {(Check & Result)[]} */
  results = [];
  #startedMs = performance.now();
  #expectedCount = 0;
  #print;

  /** @param {(text: string) => void} print */
  constructor(print) {
    this.#print = print;
  }

  get failed() {
    return this.results.filter(({ failures }) => failures.length > 0);
  }

  /**
   * Announces more checks, for the count in the progress lines.
   * @param {number} count
   */
  expect(count) {
    this.#expectedCount += count;
  }

  /**
   * @param {Check} check
   * @param {Result} result
   */
  add(check, result) {
    const { failures, cost, notes = [] } = result;
    const count = this.results.push({ ...check, ...result });
    const progress = `${count}/${this.#expectedCount}`.padStart(7);
    const verdict = failures.length === 0 ? "ok    " : "FAILED";
    this.#print(`${this.#elapsed()} ${progress}  ${verdict} ${check.title} (${cost})`);
    for (const line of [...notes, ...failures.map(({ what }) => `✖ ${what}`)])
      this.#print(`${" ".repeat(22)}${line}`);
  }

  /**
   * Prints the output of each failure so far.
   * @param {(detail: string) => string} rewrite
   */
  printDetails(rewrite = (detail) => detail) {
    for (const { title, failures } of this.failed)
      for (const { what, detail } of failures)
        this.#print(`\n── ${title}: ${what}\n${rewrite(detail)}`);
  }

  /**
   * Prints the summary, and returns whether everything passed.
   * @param {{ isCi: boolean }} options
   */
  finish({ isCi }) {
    const { failed, results } = this;
    const skips = skipReport(this.skips, { isCi });
    this.#print(`\n${skips.text}`);
    for (const { title, failures, again } of failed) {
      this.#print(`\nFAILED ${title}`);
      for (const { what } of failures) this.#print(`  ✖ ${what}`);
      this.#print(`  ${again}`);
    }
    const verdict = failed.length === 0 ? "All" : `${failed.length} of`;
    const verb = failed.length === 0 ? "passed" : "failed";
    this.#print(`\n${verdict} ${results.length} checks ${verb} in ${this.#elapsed().trim()}.`);
    return failed.length === 0 && !skips.fails;
  }

  /** Minutes and seconds since the start. */
  #elapsed() {
    const seconds = Math.round((performance.now() - this.#startedMs) / 1_000);
    return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`.padStart(5);
  }
}
