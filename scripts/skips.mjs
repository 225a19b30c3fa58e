/** Counts the suites and tests that a run has skipped. Pure. */

/**
 * The reason, if the line reports a skip: in Node's spec reporter, or as `skipped: REASON`.
 * @param {string} line
 */
export function skipReason(line) {
  return /^(?:\s*﹣ .*ms\) # |skipped: )(.*)$/.exec(line)?.[1];
}

/**
 * The last lines of `npm test`. On a build machine a missing program fails the run, because its
 * suites would otherwise never run anywhere. Such a reason begins with `not installed:`.
 * @param {readonly string[]} reasons
 * @param {{ isCi: boolean }} options
 */
export function skipReport(reasons, { isCi }) {
  const lines = [...new Set(reasons)].map(
    (reason) => `  ${reasons.filter((each) => each === reason).length} × ${reason}`,
  );
  const fails = isCi && reasons.some((reason) => reason.startsWith("not installed:"));
  const verdict = fails ? ["Failed: with CI=true every program must be installed."] : [];
  return {
    text: [`Skipped suites and tests: ${reasons.length}`, ...lines, ...verdict].join("\n"),
    fails,
  };
}
