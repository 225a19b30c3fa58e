#!/usr/bin/env node
/** The command line. Commands load on demand, so `truba status` need not load the server. */
import { Command, CommanderError, Option } from "@commander-js/extra-typings";
import { systemErrorCode } from "../base/errors.ts";
import { escaped } from "../base/shown-value.ts";
import { version } from "../base/version.ts";
import { withClusterFlags, withNodeFlags } from "./address-flag.ts";
import { addBackupCommands } from "./commands/backup/backup-commands.ts";
import { addClusterCommands } from "./commands/cluster-commands.ts";
import { badUsageExitCode, CommandFailure } from "./command-failure.ts";
import { configurationFlags } from "./config/configuration-flags.ts";
import { addDocCommands } from "./commands/doc.ts";
import { addExportCommands } from "./commands/export/export-commands.ts";
import { consistencyOption } from "./consistency-flag.ts";
import { examplesText } from "./examples-text.ts";
import { runAndLeaveFolder, withFolderFlag } from "./folder-flag.ts";
import { addNouns } from "./shell/nouns.ts";

const examples = [
  "dev --demo",
  "status",
  "queue create emails",
  `queue push emails '{"to":"ann"}'`,
  "queue peek emails --state dead",
  "queue list --json",
  "workflow --help",
];

const program = new Command("truba")
  .description(
    "A durable log for Node.js with queues, workflows, sessions, schedules and documents.",
  )
  .version(version)
  .addHelpText("after", examplesText(examples))
  .configureHelp({ subcommandTerm: (command) => [command.name(), ...command.aliases()].join("|") })
  .configureOutput({ outputError: (text, write) => write(text.replace(/.+/g, escaped)) })
  // Must precede the commands, which inherit it.
  .exitOverride()
  .showHelpAfterError("(add --help for help)");

program.commandsGroup("Run nodes:");

const serve = program
  .command("serve")
  .alias("start")
  .description("run a node")
  .addHelpText(
    "after",
    "\ntruba.yaml can also contain the sections tokens, sessions, queues and documents.\nSee docs/reference/configuration.md for a complete example.",
  )
  .allowUnknownOption()
  .allowExcessArguments()
  .action(async (flags, command) => {
    // Until the memory limit is known, since loading the server would add 12 MiB for good.
    (await import("./process-memory.ts")).setYoungGrowth(false);
    const { runServe } = await import("./commands/serve.ts");
    await runServe({ flags, unplaced: command.args, version });
  });
for (const flag of configurationFlags()) serve.addOption(flag);

program
  .command("dev")
  .description("run a cluster on this machine until Ctrl-C")
  .argument("[FLAGS...]", "options of serve to pass to every node")
  .option("--nodes <N>", "number of nodes", "3")
  .option("--demo", "also run a sample shop application with workers and some failures", false)
  .option("--data <DIR>", "parent of the data directories (default: ./data-dev, or ./data-demo)")
  .option("--port <PORT>", "first node's client port; incremented for each further node", "8765")
  .option("--http-port <PORT>", "first node's HTTP port; incremented for each further node", "8080")
  .allowUnknownOption()
  .action(async (flags, options) => {
    const { runDev } = await import("./commands/dev.ts");
    await runDev(options, flags);
  });

const config = program.command("config").description("check the configuration");
config
  .command("check")
  .description(
    "print each effective setting and its source, or list the problems and exit with code 2",
  )
  .option("--config <FILE>", "configuration file (default: truba.yaml, if it exists)")
  .option("--json", "print one line of JSON", false)
  .action(async (options) => {
    const { runConfigCheck } = await import("./commands/config-check.ts");
    runConfigCheck(options);
  });

program
  .command("token")
  .description("create an access token; print its secret and its truba.yaml entry")
  .option("--name <NAME>", "name of the token, used in logs and by AUTH", "app")
  .option("--role <ROLE>", "read, write, admin or peer", "write")
  .option("--json", "print one line of JSON", false)
  .action(async (options) => {
    const { runToken } = await import("./commands/token.ts");
    runToken(options);
  });

program.commandsGroup("Work with data:");
await addNouns(program, process.argv.slice(2));
addDocCommands(program);

const repl = program
  .command("repl")
  .description("run commands interactively, or one per line from standard input")
  .addOption(
    new Option("-H, --host <HOST>", "host of a node (alternative to --address)").conflicts(
      "address",
    ),
  )
  .addOption(
    new Option("-P, --port <PORT>", "client port of a node (alternative to --address)").conflicts(
      "address",
    ),
  )
  .option("-c, --command <COMMAND>", "run a single command and exit")
  .addOption(consistencyOption())
  .addHelpText(
    "after",
    "\nExit codes: 0 all commands succeeded, 1 a command failed, 2 usage error, 3 no connection to a node",
  );
withClusterFlags(withFolderFlag(repl)).action(async (options) => {
  const { runRepl } = await import("./repl/run.ts");
  await runRepl(options);
});

program.commandsGroup("Operate a cluster:");

const status = program
  .command("status")
  .description("show the status of a running node")
  .option("--json", "print one line of JSON", false);
withNodeFlags(withFolderFlag(status)).action(async (options) => {
  const { runStatus } = await import("./commands/status/status.ts");
  await runStatus(options);
});

const where = program
  .command("where")
  .description("list the nodes that store a key, leader first")
  .argument("<KEY>", "record key or queue name")
  .option("--json", "print one line of JSON", false);
withNodeFlags(where).action(async (key, options) => {
  const { runWhere } = await import("./commands/node-commands.ts");
  await runWhere(key, options);
});

const set = program
  .command("set")
  .description("change a setting at runtime; the change survives restarts")
  .argument("<SETTING>", "replication-factor or placement")
  .argument("<VALUE>", "new value");
withNodeFlags(set).action(async (setting, value, options) => {
  const { runSet } = await import("./commands/node-commands.ts");
  await runSet(setting, value, options);
});

addClusterCommands(program);

const finish = program
  .command("upgrade")
  .description("manage a rolling upgrade")
  .command("finish")
  .description("finish an upgrade now, instead of after a day; prevents rollback")
  .option("--without <NAME...>", "skip a dead member that was not upgraded");
withNodeFlags(withFolderFlag(finish)).action(async (options) => {
  const { runFinishUpgrade } = await import("./commands/upgrade.ts");
  await runFinishUpgrade(options);
});

const bench = program
  .command("bench")
  .description("measure the throughput and latency of a running node")
  .option("-c, --connections <N>", "number of connections", "64")
  .option("-P, --pipeline <N>", "requests in flight on each connection", "1")
  .option("-n, --requests <N>", "total number of requests per test", "100000")
  .option("-s, --value-bytes <N>", "size of each value in bytes", "128")
  .option("-k, --keys <N>", "number of distinct keys", "100000")
  .option("-t, --test <TESTS>", "comma-separated tests to run: set, get, mixed", "set,get")
  .option("--json", "print one line of JSON", false);
withNodeFlags(bench).action(async (options) => {
  const { runBench } = await import("./commands/bench.ts");
  await runBench(options);
});

program.commandsGroup("Back up and repair:");
addBackupCommands(program);
addExportCommands(program);

const log = program
  .command("log")
  .description("inspect the log of a stopped node, or create a log in PostgreSQL");
log
  .command("init")
  .description("create or migrate the tables of a PostgreSQL log")
  .option("--log <URL>", "database URL: postgres://USER@HOST[,HOST]/DATABASE")
  .option("--log-schema <NAME>", "PostgreSQL schema of the log (default: truba)")
  .option("--log-password-file <FILE>", "file containing the PostgreSQL password")
  .option("--log-durable-storage", "accept a database with fsync or full_page_writes off")
  .option("--config <FILE>", "configuration file (default: truba.yaml, if it exists)")
  .option("--print", "print the SQL, including grants for USER, instead of running it", false)
  .action(async (options) => {
    const { runLogInit } = await import("./commands/log-init.ts");
    await runLogInit(options);
  });
log
  .command("dump")
  .description("print every batch and record of the log")
  .option("-d, --data <DIR>", "data directory (default: as for serve)")
  .option("--config <FILE>", "configuration file (default: truba.yaml, if it exists)")
  .option("--json", "print one JSON object per line", false)
  .action(async (options) => {
    const { runLogDump } = await import("./commands/log-commands.ts");
    await runLogDump(options);
  });
for (const parent of [program, log])
  parent
    .command("verify")
    .description("check a stopped node's files; exit with code 1 if anything is damaged")
    .option("-d, --data <DIR>", "data directory (default: as for serve)")
    .option("--config <FILE>", "configuration file (default: truba.yaml, if it exists)")
    .option("--json", "print one line of JSON", false)
    .action(async (options) => {
      const { runLogVerify } = await import("./commands/log-commands.ts");
      await runLogVerify(options);
    });

program.commandsGroup("Help:").helpCommand(true);

// Standard error is only for people, so failed writes are ignored.
process.stderr.on("error", () => {});
process.stdout.on("error", (error) => {
  // The reader may stop early: `truba log dump | head`.
  if (systemErrorCode(error) === "EPIPE") process.exit();
  process.stderr.write(`truba: standard output: ${error.message}\n`);
  process.exit(1);
});

try {
  await runAndLeaveFolder(program);
} catch (error) {
  if (error instanceof CommanderError) {
    // Commander has printed its message. Help and version are not errors.
    process.exitCode = error.exitCode === 0 ? 0 : badUsageExitCode;
  } else if (error instanceof CommandFailure) {
    process.stderr.write(`truba: ${error.message}\n`);
    // A pending connection attempt must not keep the process alive.
    process.exit(error.exitCode);
  } else throw error;
}
