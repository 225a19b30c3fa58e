/** `truba restore --purged`: prints the tasks that a purge has dropped, as lines of JSON. */
import { bareText } from "../../../base/files/user-text.ts";
import { timeText } from "../../../node/archive/archive-errors.ts";
import { visitPurgedTasks } from "../../../node/archive/reading/purged-tasks.ts";
import { CommandFailure, badUsage } from "../../command-failure.ts";
import { processConfiguration } from "../../config/configuration.ts";
import { counted, jsonLine, print } from "../../output.ts";
import { systemEnvironment } from "../../system-environment.ts";
import { type ArchiveFlags, atMsOf, isArchive, storeOfArgument } from "./archive-argument.ts";
import {
  outputFlushed,
  printWarnings,
  temporaryDirectory,
  withProgress,
} from "./backup-progress.ts";

export async function runRestorePurged(
  url: string,
  { purged, ...flags }: ArchiveFlags & { readonly purged: string },
): Promise<void> {
  const { values } = processConfiguration(flags);
  if (values === undefined) return;
  const atMs = atMsOf(flags);
  if (atMs === undefined || !isArchive(url, flags))
    throw badUsage(
      '--purged needs an archive, and --at with the moment before the purge; "truba backup verify" prints it',
    );
  const environment = systemEnvironment();
  const found = await withProgress("Replay", (onProgress) => {
    const store = storeOfArgument(url, values, environment.clock);
    const search = { store, queue: bareText(purged), atMs, directory: temporaryDirectory("-") };
    return visitPurgedTasks(environment, { ...search, onProgress }, (task) =>
      print(jsonLine(task)),
    );
  });
  const { tasksCount, purgedAtMs, gapAtMs, damagedCount } = found;
  await outputFlushed();
  process.stderr.write(`${counted(tasksCount, "task")} dropped at ${timeText(purgedAtMs)}\n`);
  if (gapAtMs !== undefined)
    printWarnings([
      `a gap begins at ${timeText(gapAtMs)}; any tasks that were dropped later are missing`,
    ]);
  if (damagedCount > 0)
    throw new CommandFailure(
      `${counted(damagedCount, "task")} left out, because of damaged values`,
    );
}
