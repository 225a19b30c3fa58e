/** The methods that an embedded database has beyond those of a client. */
import { TrubaError } from "../base/errors.ts";
import { absolutePath, readPath } from "../base/files/user-path.ts";
import { shown } from "../base/shown-value.ts";
import { optionalMs } from "../client/duration.ts";
import { optionsOf } from "../client/options.ts";
import type { ArchiveWait } from "../node/archive/archive-wait.ts";
import { BackupReader } from "../node/backup/backup-reader.ts";
import type { BackupStream } from "../node/backup/online-backup.ts";
import { saveBackup, wholeBackup } from "../node/backup/whole-backup.ts";
import type { Administration } from "./embedded-truba.ts";

/** The node in this process, or the owner of a shared directory. */
export interface Administered extends Pick<Administration, "listen" | "metrics"> {
  readonly backupStream: () => BackupStream;
  raiseLevel(without: readonly string[]): Promise<number>;
  /** The default for {@link untilArchived}. */
  readonly timeoutMs: number;
  untilArchived(wait: ArchiveWait): Promise<void>;
}

export function administration(node: Administered): Administration {
  return {
    ...node,
    backupStream: () => wholeBackup(node.backupStream(), new BackupReader()),
    async backupFile(file) {
      const reading = readPath(file);
      if ("problem" in reading)
        throw new TrubaError(
          "BADVALUE",
          `the backup file is ${shown(file)}; it ${reading.problem}`,
        );
      const { bytes, partitions, documents } = await saveBackup(
        absolutePath(reading.path),
        node.backupStream(),
        new BackupReader(),
      );
      return { bytes, partitions, documents };
    },
    async archived(options) {
      const { signal, timeout } = optionsOf(options, { signal: true, timeout: true }, "archived");
      const timeoutMs = optionalMs(timeout, "timeout") ?? node.timeoutMs;
      signal?.throwIfAborted();
      return node.untilArchived({ signal, timeoutMs });
    },
    async finishUpgrade(options) {
      const { without = [] } = optionsOf(options, { without: true }, "finishUpgrade");
      if (!Array.isArray(without))
        throw new TrubaError(
          "BADVALUE",
          `without is ${shown(without)}; it must be a list of names`,
        );
      return { level: await node.raiseLevel(without) };
    },
  };
}
