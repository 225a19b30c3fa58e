#!/usr/bin/env node
/** The command line. Commands load on demand, so `truba status` need not load the server. */
import { Command, CommanderError, Option } from "@commander-js/extra-typings";
import { systemErrorCode } from "../base/errors.ts";
import { escaped } from "../base/shown-value.ts";
import { packageVersion } from "../server/package-root.ts";
import { withClusterFlags, withNodeFlags } from "./address-flag.ts";
import { addBackupCommands } from "./commands/backup-commands.ts";
import { addClusterCommands } from "./commands/cluster-commands.ts";
import { badUsageExitCode, CommandFailure } from "./command-failure.ts";
import { configurationFlags } from "./config/configuration-flags.ts";
import { addDocCommands } from "./commands/doc.ts";
import { examplesText } from "./examples-text.ts";
import { addNouns } from "./shell/nouns.ts";

const version = packageVersion();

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
  .description("A durable log for Node.js with the state machines people put on top of one.")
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
    "\ntruba.yaml also takes tokens, sessions, queues and documents;\ndocs/configuration.md shows a whole file.",
  )
  .allowUnknownOption()
  .allowExcessArguments()
  .action(async (flags, command) => {
    const { runServe } = await import("./commands/serve.ts");
    await runServe({ flags, unplaced: command.args, version });
  });
for (const flag of configurationFlags()) serve.addOption(flag);

program
  .command("dev")
  .description("run a cluster on this machine until Ctrl-C")
  .argument("[FLAGS...]", "flags of serve, for every node")
  .option("--nodes <N>", "how many nodes", "3")
  .option("--demo", "also run a small shop, with workers and some failures", false)
  .option("--data <DIR>", "holds a folder for each node (default: ./data-dev, or ./data-demo)")
  .option("--port <PORT>", "the first node's client port; the others follow", "8765")
  .option("--http-port <PORT>", "the first node's HTTP port; the others follow", "8080")
  .allowUnknownOption()
  .action(async (flags, options) => {
    const { runDev } = await import("./commands/dev.ts");
    await runDev(options, flags);
  });

const config = program.command("config").description("check the configuration");
config
  .command("check")
  .description(
    "print its problems, or what holds and where it comes from; exit code 2 if there are problems",
  )
  .option("--config <FILE>", "configuration file; without it, truba.yaml if that exists")
  .option("--json", "print one line of JSON", false)
  .action(async (options) => {
    const { runConfigCheck } = await import("./commands/config-check.ts");
    runConfigCheck(options);
  });

program
  .command("token")
  .description("make a token; print its secret once, and what truba.yaml needs of it")
  .option("--name <NAME>", "the token's name, for logs and AUTH", "app")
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
  .description("type commands to a cluster; from a pipe, one command per line")
  .addOption(
    new Option("-H, --host <HOST>", "instead of --address: a node's host").conflicts("address"),
  )
  .addOption(
    new Option("-P, --port <PORT>", "instead of --address: its client port").conflicts("address"),
  )
  .option("-c, --command <COMMAND>", "do one command and end")
  .addHelpText(
    "after",
    "\nExit codes: 0 all commands succeeded, 1 one failed, 2 wrong usage, 3 no node answered",
  );
withClusterFlags(repl).action(async (options) => {
  const { runRepl } = await import("./repl/run.ts");
  await runRepl(options);
});

program.commandsGroup("Operate a cluster:");

const status = program
  .command("status")
  .description("show the status of a running node")
  .option("--json", "print one line of JSON", false);
withNodeFlags(status).action(async (options) => {
  const { runStatus } = await import("./commands/status.ts");
  await runStatus(options);
});

const where = program
  .command("where")
  .description("show the nodes of a key, the leader first")
  .argument("<KEY>", "a record's key, or a queue's name")
  .option("--json", "print one line of JSON", false);
withNodeFlags(where).action(async (key, options) => {
  const { runWhere } = await import("./commands/node-commands.ts");
  await runWhere(key, options);
});

const set = program
  .command("set")
  .description("change a setting of a running node; it stays so after a restart")
  .argument("<SETTING>", "replication-factor or placement")
  .argument("<VALUE>", "its new value");
withNodeFlags(set).action(async (setting, value, options) => {
  const { runSet } = await import("./commands/node-commands.ts");
  await runSet(setting, value, options);
});

addClusterCommands(program);

const finish = program
  .command("upgrade")
  .description("manage a rolling upgrade")
  .command("finish")
  .description("enable the new version's features once all nodes run it; this ends rollback")
  .option("--without <NAME...>", "skip a dead member that was not upgraded");
withNodeFlags(finish).action(async (options) => {
  const { runFinishUpgrade } = await import("./commands/upgrade.ts");
  await runFinishUpgrade(options);
});

const bench = program
  .command("bench")
  .description("put load on a running node and measure it")
  .option("-c, --connections <N>", "connections", "64")
  .option("-P, --pipeline <N>", "requests in flight on each connection", "1")
  .option("-n, --requests <N>", "requests in all", "100000")
  .option("-s, --value-bytes <N>", "size of a value", "128")
  .option("-k, --keys <N>", "different keys", "100000")
  .option("-t, --test <WORDS>", "set, get or mixed, separated by commas", "set,get")
  .option("--json", "print one line of JSON", false);
withNodeFlags(bench).action(async (options) => {
  const { runBench } = await import("./commands/bench.ts");
  await runBench(options);
});

program.commandsGroup("Back up and repair:");
addBackupCommands(program);

const log = program
  .command("log")
  .description("look at the log of a node that is not running, or make one in PostgreSQL");
log
  .command("init")
  .description("make the tables of a log in PostgreSQL")
  .option("--log <URL>", "postgres://USER@HOST[,HOST]/DATABASE")
  .option("--log-schema <NAME>", "their schema; without it, truba")
  .option("--log-password-file <FILE>", "file with the password")
  .option("--log-durable-storage", "accept a database with fsync or full_page_writes off")
  .option("--config <FILE>", "configuration file; without it, truba.yaml if that exists")
  .option("--print", "print the SQL, with the rights of USER, and connect to nothing", false)
  .action(async (options) => {
    const { runLogInit } = await import("./commands/log-init.ts");
    await runLogInit(options);
  });
log
  .command("dump")
  .description("print every batch and record of the log")
  .option("-d, --data <DIR>", "the data directory", "./data")
  .option("--json", "print one JSON object per line", false)
  .action(async (options) => {
    const { runLogDump } = await import("./commands/log-commands.ts");
    await runLogDump(options);
  });
log
  .command("verify")
  .description("check the log and the checkpoints; exit code 1 if anything is damaged")
  .option("-d, --data <DIR>", "the data directory", "./data")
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
  await program.parseAsync();
} catch (error) {
  if (error instanceof CommanderError) {
    // Commander has printed its message. Help and version are not errors.
    process.exitCode = error.exitCode === 0 ? 0 : badUsageExitCode;
  } else if (error instanceof CommandFailure) {
    process.stderr.write(`truba: ${error.message}\n`);
    // A connection that is still being made must not keep the process.
    process.exit(error.exitCode);
  } else throw error;
}
