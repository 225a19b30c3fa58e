/** An archive as a source of `truba recover`. */
import { errorText, systemErrorCode } from "../../../base/errors.ts";
import { backupOfArchive } from "../../../node/archive/reading/archive-backup.ts";
import { RecoveryRefusal } from "../../../node/backup/recovery-refusal.ts";
import type { BackupSource } from "../../../node/backup/survivors.ts";
import { badUsage } from "../../command-failure.ts";
import { processConfiguration } from "../../config/configuration.ts";
import { systemEnvironment } from "../../system-environment.ts";
import { storeOfArgument } from "./archive-argument.ts";
import { printWarnings, temporaryDirectory } from "./backup-progress.ts";
import type { RecoverFlags } from "./recover-command.ts";
import type { RecoverProgress } from "./recover-progress.ts";

/** Replays the archive into a temporary file. Throws RecoveryRefusal if it cannot be read. */
export async function archiveAsBackup(
  url: string,
  { archiveEndpoint, archiveRegion, archiveCredentialsFile }: RecoverFlags,
  progress: RecoverProgress,
): Promise<BackupSource> {
  const { values } = processConfiguration({
    archiveEndpoint,
    archiveRegion,
    archiveCredentialsFile,
  });
  if (values === undefined)
    throw badUsage(`cannot read the archive ${url} with this configuration`);
  const environment = systemEnvironment();
  const directory = temporaryDirectory("-");
  const phase = `Replaying ${url}`;
  try {
    const store = storeOfArgument(url, values, environment.clock);
    const onProgress = (bytes: number, totalBytes: number): void =>
      progress.update({ phase, bytes, totalBytes });
    const { file, warnings } = await backupOfArchive(environment, { store, directory, onProgress });
    progress.finish();
    printWarnings(warnings);
    return { path: url, file };
  } catch (error) {
    if (systemErrorCode(error) === undefined) throw error;
    const text = `cannot use the archive ${url}: ${errorText(error)}`;
    throw new RecoveryRefusal("DATADAMAGED", text, { without: url });
  }
}
