/** The definitions of `truba backup`, `restore` and `recover`. Their code loads on demand. */
import { type Command, Option, type OptionValues } from "@commander-js/extra-typings";
import { withClusterFlags } from "../../address-flag.ts";
import { withConnectionFlags } from "../../connection-flags.ts";

const sourceHelp =
  "backup file, - for standard input, or an archive: s3://BUCKET/PREFIX or a directory";

export function addBackupCommands(program: Command): void {
  const backup = program
    .command("backup")
    .description("back up a running node, a stopped node's data directory, or a PostgreSQL log")
    .argument("<FILE>", "output file, or - for standard output")
    .option("-d, --data <DIR>", "back up a data directory that is shared or not in use")
    .option("--log <URL>", "back up the log at postgres://USER@HOST[,HOST]/DATABASE")
    .option("--log-schema <NAME>", "PostgreSQL schema of the log (default: truba)")
    .option("--log-password-file <FILE>", "file containing the PostgreSQL password")
    .option("--log-durable-storage", "accept a database with fsync or full_page_writes off")
    .option("--config <FILE>", "configuration file (default: truba.yaml, if it exists)");
  withClusterFlags(backup).action(async (file, options, command) => {
    const { runBackup } = await import("./backup.ts");
    await runBackup(file, {
      ...options,
      hasAddress: command.getOptionValueSource("address") === "cli",
    });
  });
  const verify = backup
    .command("verify")
    .description(
      "load a whole backup or archive to verify it; exit with code 1 if it is damaged or incomplete",
    )
    .argument("<FILE>", sourceHelp)
    .option("--json", "print one line of JSON", false)
    .option(
      "--config <FILE>",
      "for an archive: configuration file (default: truba.yaml, if it exists)",
    );
  withStoreFlags(verify).action(async (file, options) => {
    const { runVerify } = await import("./restore.ts");
    // The parent command has the same flag, and takes it wherever it appears.
    await runVerify(file, { config: backup.opts().config, ...options });
  });

  const restore = program
    .command("restore")
    .description(
      "create a new cluster from a backup or an archive, in a data directory or in PostgreSQL",
    )
    .argument("<FILE>", sourceHelp)
    .option("-d, --data <DIR>", "empty data directory to restore into (default: as for serve)")
    .option("--log <URL>", "restore the log into postgres://USER@HOST[,HOST]/DATABASE")
    .option(
      "--log-schema <NAME>",
      "empty or new PostgreSQL schema to restore into (default: truba)",
    )
    .option("--log-password-file <FILE>", "file containing the PostgreSQL password")
    .option("--log-durable-storage", "accept a database with fsync or full_page_writes off")
    .option("--config <FILE>", "configuration file (default: truba.yaml, if it exists)")
    .option(
      "--at <TIME>",
      "moment of an archive, with a time zone: 2027-01-05T09:41:00Z (default: the newest)",
    )
    .addOption(
      new Option(
        "--purged <QUEUE>",
        "only print the tasks that the first purge or deletion of a queue after --at has dropped, as lines of JSON",
      ).conflicts([
        "data",
        "log",
        "logSchema",
        "partitions",
        "members",
        "name",
        "clusterId",
        "bump",
      ]),
    )
    .option("--without-documents", "do not restore documents", false);
  withStoreFlags(withShapeFlags(restore)).action(async (file, { purged, ...options }) => {
    if (purged !== undefined) {
      const { runRestorePurged } = await import("./restore-purged.ts");
      return runRestorePurged(file, { ...options, purged });
    }
    const { runRestore } = await import("./restore.ts");
    await runRestore(file, options);
  });

  const recover = program
    .command("recover")
    .description("save what is intact in a damaged data directory, or after the loss of a majority")
    .requiredOption("-d, --data <DIR>", "data directory of a stopped node; never modified")
    .requiredOption("--to <DIR>", "empty directory for the recovered data")
    .option("--with <FILE...>", "backups, archives, or data directories of other surviving nodes")
    .option("--without-archive", "do not use the archive that the directory names", false)
    .option(
      "--empty-partitions <LIST>",
      "give up these partitions, which no survivor has, and start them empty: 2,5",
    )
    .option("--list-damaged", "print every item that has a damaged value", false)
    .option(
      "--accept-data-loss",
      "write the new data directory instead of only showing the plan",
      false,
    )
    .addHelpText(
      "after",
      "\nThe connection options are used to check whether the old members are still running.",
    );
  withConnectionFlags(withStoreFlags(withShapeFlags(recover))).action(async (options) => {
    const { runRecover } = await import("./recover.ts");
    await runRecover(options);
  });
}

/** Adds the flags that reach an archive in a bucket. */
function withStoreFlags<
  Arguments extends unknown[],
  Options extends OptionValues,
  Globals extends OptionValues,
>(command: Command<Arguments, Options, Globals>) {
  return command
    .option("--archive-endpoint <URL>", "address of an S3-compatible store (default: as for serve)")
    .option("--archive-region <NAME>", "region of the archive's bucket")
    .option("--archive-credentials-file <FILE>", "file with the keys for that bucket");
}

/** Adds the flags that set the layout of the new cluster. restore-shape.ts parses them. */
function withShapeFlags<Arguments extends unknown[], Options extends OptionValues>(
  command: Command<Arguments, Options>,
) {
  return command
    .option("--partitions <N>", "number of partitions to split into; a multiple of the old number")
    .option("--members <LIST>", "nodes to spread the data over: NAME=HOST:PORT,NAME=HOST:PORT")
    .option(
      "--name <NAME>",
      "with --members: the member whose replicas are written to this directory",
    )
    .option("--cluster-id <ID>", "with --members: an optional label, identical on all members")
    .option("--bump <N>", "skip at least this many operation numbers (default: by the clock)");
}
