/** Prints the progress of the checks, and at the end each failure with the command to repeat it. */
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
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
 * @property {boolean} [lacksProgram] Some tests were skipped, because a program is not installed.
 * @property {readonly string[]} [suspects] The titles of other checks that may be the cause.
 */

export class Report {
  /** @type {import("./skips.mjs").Skip[]} */
  skips = [];
  /** @type {(Check & Result)[]} */
  results = [];
  #startedMs = performance.now();
  #expectedCount = 0;
  /** @type {string[]} */
  #details = [];
  #print;
  #detailsFile;
  #rewrite;
  #onResult;

  /**
   * @param {object} options
   * @param {(text: string) => void} options.print
   * @param {string} [options.detailsFile] Gets the output of each failure at once.
   * @param {(detail: string) => string} [options.rewrite] Edits the output of a failure.
   * @param {(result: Check & Result) => void} [options.onResult]
   */
  constructor({ print, detailsFile, rewrite = (detail) => detail, onResult }) {
    this.#print = print;
    this.#detailsFile = detailsFile;
    this.#rewrite = rewrite;
    this.#onResult = onResult;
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
    this.#onResult?.({ ...check, ...result });
    const progress = `${count}/${this.#expectedCount}`.padStart(7);
    const verdict = failures.length === 0 ? "ok    " : "FAILED";
    this.#print(`${this.#elapsed()} ${progress}  ${verdict} ${check.title} (${cost})`);
    for (const line of notes) this.note(line);
    for (const { what, detail } of failures) {
      this.note(`✖ ${what}`);
      this.#details.push(`\n── ${check.title}: ${what}\n${this.#rewrite(detail)}`);
    }
    if (failures.length === 0 || this.#detailsFile === undefined) return;
    writeFileSync(this.#detailsFile, this.#details.join("\n"));
    this.note(`Details follow at the end, and are in ${relative("", this.#detailsFile)} now.`);
  }

  /**
   * Prints a line between the progress lines.
   * @param {string} line
   */
  note(line) {
    this.#print(`${" ".repeat(22)}${line}`);
  }

  /**
   * Prints the summary, and returns whether everything passed.
   * @param {{ isCi: boolean }} options
   */
  finish({ isCi }) {
    const { failed, results } = this;
    for (const detail of this.#details) this.#print(detail);
    const skips = skipReport(this.skips, { isCi });
    this.#print(`\n${skips.text}`);
    for (const { title, failures, again } of failed) {
      this.#print(`\nFAILED ${title}`);
      for (const { what, detail } of failures) this.#print(`  ✖ ${what}${beginningOf(detail)}`);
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

/**
 * The summary repeats the beginning of a failure, since a CI log may keep only its last lines.
 * @param {string} detail
 */
function beginningOf(detail) {
  const lines = detail.split("\n").filter((line) => !/^[+-]?\s*(at |$)/.test(line));
  // The process's own output comes before the error.
  const first = Math.max(
    0,
    lines.findIndex((line) => /^\w*Error\b/.test(line)),
  );
  return lines
    .slice(first, first + 6)
    .map((line) => `\n      ${line.slice(0, 200)}`)
    .join("");
}
