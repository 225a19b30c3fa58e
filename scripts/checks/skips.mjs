/** Lists the suites and tests that a run has skipped. Pure. */

/** @typedef {{ name: string, reason: string }} Skip */

/**
 * The skip that a line reports: in Node's spec reporter, or as `skipped: [NAME # ]REASON`.
 * @param {string} line
 * @returns {Skip | undefined}
 */
export function skipIn(line) {
  const parts =
    /^\s*﹣ (.*) \([\d.]+ms\) # (.*)$/.exec(line) ?? /^skipped: (?:(.*?) # )?(.*)$/.exec(line);
  return parts === null ? undefined : { name: parts[1] ?? "a whole step", reason: parts[2] ?? "" };
}

/** @param {Skip} skip */
export function lacksProgram({ reason }) {
  return reason.startsWith("not installed:");
}

/**
 * The last lines of `npm test`. On a build machine a missing program fails the run, because its
 * suites would otherwise never run anywhere.
 * @param {readonly Skip[]} skips
 * @param {{ isCi: boolean }} options
 */
export function skipReport(skips, { isCi }) {
  const reasons = [...new Set(skips.map(({ reason }) => reason))];
  const lines = reasons.flatMap((reason) => [
    `  ${reason}`,
    ...skips.filter((skip) => skip.reason === reason).map(({ name }) => `    ${name}`),
  ]);
  const fails = isCi && skips.some(lacksProgram);
  const verdict = fails ? ["Failed: with CI=true every program must be installed."] : [];
  return {
    text: [`Skipped suites and tests: ${skips.length}`, ...lines, ...verdict].join("\n"),
    fails,
  };
}
