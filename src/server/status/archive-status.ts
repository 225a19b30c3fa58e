/** The archive in a node's status, and the warning about it. Neither affects readiness. */
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { shellWord } from "../../base/shell-word.ts";
import { durationText } from "../../base/time/duration.ts";
import { type ArchiveReport, slowUploadsText } from "../../node/archive/archive-options.ts";
import type { ArchiveStatus } from "../../protocol/node-status.ts";

export function archiveStatus(report: ArchiveReport): ArchiveStatus {
  const { url, state, lagMs, lagLimitMs, heldBytes, damagedValues, baseAtMs, problem } = report;
  const optional = present({ baseAtMs, problem });
  return { url, state, lagMs, lagLimitMs, heldBytes, damagedValues, ...optional };
}

/** Whether the problem needs an operator. A few failed requests do not. */
export function hasLastingProblem({ state, problemMs }: ArchiveReport): boolean {
  return state === "refused" || state === "off" || problemMs >= limits.archiveProblemMaxMs;
}

/** Returns `undefined` if nothing needs an operator. */
export function archiveWarning(report: ArchiveReport): string | undefined {
  const { url, damagedValues, problem = slowUploadsText } = report;
  const headline = headlineOf(report);
  const warnings = headline === undefined ? [] : [`${headline}: ${problem}`];
  if (damagedValues > 0)
    warnings.push(
      `damaged values that the archive's last base lacks: ${damagedValues}`,
      `"truba backup verify ${shellWord(url)}" names their items`,
    );
  if (warnings.length === 0) return undefined;
  return [...warnings, 'see "The archive lags" in docs/operations/runbook.md'].join("; ");
}

function headlineOf(report: ArchiveReport): string | undefined {
  const { state, lagMs, lagLimitMs } = report;
  // With seconds, a screen reader would announce the console's notice again at each poll.
  if (lagMs > lagLimitMs)
    return `the writes of the last ${durationText(lagMs - (lagMs % 60_000))} are not archived`;
  if (state === "refused" || state === "off") return "writes are not archived";
  return hasLastingProblem(report) ? "the archive has a problem" : undefined;
}
