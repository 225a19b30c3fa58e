/** The methods that an embedded database has beyond those of a client. */
import { TrubaError } from "../base/errors.ts";
import { readPath } from "../base/files/user-path.ts";
import { shown } from "../base/shown-value.ts";
import { writeWholeFile } from "../base/files/whole-file.ts";
import { optionsOf } from "../client/options.ts";
import { BackupReader, checked } from "../node/backup/backup-reader.ts";
import type { Node } from "../node/node.ts";
import { finishUpgrade } from "../node/upgrade.ts";
import type { Administration } from "./embedded-truba.ts";
import type { Ports } from "./ports.ts";

export function administration(node: Node, ports: Ports): Administration {
  return {
    listen: (options) => ports.listen(options),
    metrics: () => ports.metrics(),
    backupStream: () => node.backups.stream(),
    async backupFile(file) {
      const reading = readPath(file);
      if ("problem" in reading)
        throw new TrubaError(
          "BADVALUE",
          `the backup file is ${shown(file)}; it ${reading.problem}`,
        );
      const reader = new BackupReader();
      await writeWholeFile(reading.path, checked(node.backups.stream(), reader));
      const { bytes, partitions, documents } = reader.end();
      return { bytes, partitions, documents };
    },
    async finishUpgrade(options) {
      const { without = [] } = optionsOf(options, { without: true }, "finishUpgrade");
      if (!Array.isArray(without))
        throw new TrubaError(
          "BADVALUE",
          `without is ${shown(without)}; it must be a list of names`,
        );
      return { level: await finishUpgrade(node, without) };
    },
  };
}
