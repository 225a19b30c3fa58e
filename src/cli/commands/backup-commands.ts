/** The definitions of `truba backup`, `restore` and `recover`. Their code loads on demand. */
import type { Command, OptionValues } from "@commander-js/extra-typings";
import { withClusterFlags } from "../address-flag.ts";
import { withReachFlags } from "../reach-flags.ts";

export function addBackupCommands(program: Command): void {
  const backup = program
    .command("backup")
    .description("write a backup of a running node, a stopped folder or a log in PostgreSQL")
    .argument("<FILE>", "the file to write; - is standard output")
    .option("-d, --data <DIR>", "read the data directory of a stopped node instead")
    .option("--log <URL>", "read postgres://USER@HOST[,HOST]/DATABASE instead")
    .option("--log-schema <NAME>", "its schema; without it, truba")
    .option("--log-password-file <FILE>", "file with its password")
    .option("--log-durable-storage", "accept a database with fsync or full_page_writes off")
    .option("--config <FILE>", "configuration file; without it, truba.yaml if that exists");
  withClusterFlags(backup).action(async (file, options, command) => {
    const { runBackup } = await import("./backup.ts");
    await runBackup(file, {
      ...options,
      hasAddress: command.getOptionValueSource("address") === "cli",
    });
  });
  backup
    .command("verify")
    .description("load all that a backup holds; exit code 1 if it is damaged")
    .argument("<FILE>", "the backup; - is standard input")
    .option("--json", "print one line of JSON", false)
    .action(async (file, options) => {
      const { runVerify } = await import("./restore.ts");
      await runVerify(file, options);
    });

  const restore = program
    .command("restore")
    .description("make a new cluster from a backup, in a folder or in PostgreSQL")
    .argument("<FILE>", "the backup; - is standard input")
    .option("-d, --data <DIR>", "an empty data directory; without it, that of serve")
    .option("--log <URL>", "put the log into postgres://USER@HOST[,HOST]/DATABASE")
    .option("--log-schema <NAME>", "an empty or missing schema; without it, truba")
    .option("--log-password-file <FILE>", "file with the password")
    .option("--log-durable-storage", "accept a database with fsync or full_page_writes off")
    .option("--config <FILE>", "configuration file; without it, truba.yaml if that exists")
    .option("--without-documents", "leave the documents out", false);
  withShapeFlags(restore).action(async (file, options) => {
    const { runRestore } = await import("./restore.ts");
    await runRestore(file, options);
  });

  const recover = program
    .command("recover")
    .description("make a new cluster from surviving folders, after the majority is lost for good")
    .requiredOption("-d, --data <DIR>", "the data directory of a stopped survivor; it is only read")
    .requiredOption("--to <DIR>", "an empty data directory for a node of the new cluster")
    .option("--with <FILE...>", "backups or data directories of other survivors")
    .option("--accept-data-loss", "write the new directory; without it, only show the plan", false)
    .addHelpText("after", "\nThe token and the TLS options are for asking the old members.");
  withReachFlags(withShapeFlags(recover)).action(async (options) => {
    const { runRecover } = await import("./recover.ts");
    await runRecover(options);
  });
}

/** restore-shape.ts reads them. */
function withShapeFlags<Arguments extends unknown[], Options extends OptionValues>(
  command: Command<Arguments, Options>,
) {
  return command
    .option("--partitions <N>", "split into more partitions: a multiple of the old count")
    .option("--members <LIST>", "spread the data over these nodes: NAME=HOST:PORT,NAME=HOST:PORT")
    .option("--name <NAME>", "with --members: the one whose share is written here")
    .option("--cluster-id <ID>", "with --members: any new word, the same on all of them")
    .option("--bump <N>", "operation numbers to skip, so that no id is reused (default: 2^36)");
}
