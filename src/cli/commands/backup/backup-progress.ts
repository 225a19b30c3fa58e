/** Shared by the backup commands: progress line, summary, error handling and cleanup. */
import { mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { dirname, resolve } from "node:path";
import { TrubaError, errorText, systemErrorCode } from "../../../base/errors.ts";
import { sizeText } from "../../../base/size.ts";
import type { BackupSummary } from "../../../node/backup/backup-reader.ts";
import { CommandFailure, badUsageExitCode } from "../../command-failure.ts";
import { ProgressLine, cellText, counted } from "../../output.ts";
import { pathArgument } from "../../path-argument.ts";

/**
 * Runs `work` with a progress line on a terminal, above which `say` prints a text. Expected errors
 * become CommandFailure.
 */
export async function withProgress<T>(
  label: string,
  work: (onProgress: (share: number) => void, say: (text: string) => void) => Promise<T>,
): Promise<T> {
  const line = new ProgressLine(label, process.stderr);
  line.update(0, 1);
  const say = (text: string): void => {
    line.finish();
    process.stderr.write(`${text}\n`);
  };
  return withCleanExit(() => work((share) => line.update(share, 1), say)).finally(() =>
    line.finish(),
  );
}

/** Like {@link withProgress}, for work that shows its own progress. */
export async function withCleanExit<T>(work: () => Promise<T>): Promise<T> {
  // Call `process.exit` on a signal, so that the exit listeners remove unfinished files.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.once(signal, () => process.exit(128 + constants.signals[signal]));
  try {
    return await work();
  } catch (error) {
    if (systemErrorCode(error) === undefined) throw error;
    const isUsage = error instanceof TrubaError && ["BADCONFIG", "BADVALUE"].includes(error.code);
    throw new CommandFailure(errorText(error), isUsage ? badUsageExitCode : 1);
  }
}

/**
 * Creates a directory that is removed when the process exits. A container's temporary directory may
 * be read-only, so the directory of the backup `file` and the working directory are tried next.
 */
export function temporaryDirectory(file: string): string {
  const remedy = `set ${process.platform === "win32" ? "TEMP" : "TMPDIR"} to a writable directory`;
  const failures: string[] = [];
  const cause = () => `cannot create a temporary directory in ${failures.join(" or ")}`;
  const isStream = file === "-" || file.startsWith("/dev/");
  const beside = isStream ? "." : dirname(pathArgument("FILE", file));
  for (const parent of new Set([tmpdir(), beside, "."])) {
    try {
      const path = mkdtempSync(resolve(parent, "truba-backup-"));
      process.once("exit", () => rmSync(path, { recursive: true, force: true, maxRetries: 3 }));
      if (failures.length > 0)
        printWarnings([`${cause()}; using ${dirname(path)} instead. To change that, ${remedy}`]);
      return path;
    } catch (error) {
      const name = parent === "." ? "the working directory" : parent;
      failures.push(`${name} (${systemErrorCode(error) ?? errorText(error)})`);
    }
  }
  throw new CommandFailure(`${cause()}; ${remedy}, and run the command again`);
}

export function summaryText(summary: BackupSummary): string {
  const { clusterName, createdAtMs, partitions, documents, inboxRows, bytes } = summary;
  const contents = [counted(partitions, "partition"), counted(documents, "document")];
  if (inboxRows > 0) contents.push(counted(inboxRows, "inbox row"));
  if (summary.contents !== undefined)
    contents.push(
      counted(summary.contents.records, "record"),
      counted(summary.contents.tasks, "task"),
    );
  const time = new Date(createdAtMs).toISOString();
  return `cluster ${cellText(clusterName)} as of ${time}: ${contents.join(", ")}, ${sizeText(bytes)}`;
}

/** A failing command exits at once, which would drop what a full pipe has not accepted yet. */
export function outputFlushed(): Promise<unknown> {
  return new Promise((done) => process.stdout.write("", done));
}

export function printWarnings(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`truba: warning: ${warning}\n`);
}
