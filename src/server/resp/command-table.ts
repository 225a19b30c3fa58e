/** The table of all RESP commands. */
import { tableVerbs } from "../../protocol/verbs/verbs.ts";
import type { Command } from "./command.ts";
import { archivedCommand } from "./commands/archived.ts";
import { backupCommand } from "./commands/backup.ts";
import { clientCommand } from "./commands/client.ts";
import { clusterCommand } from "./commands/cluster.ts";
import { commandCommand } from "./commands/command.ts";
import { configCommand } from "./commands/config.ts";
import { connectionCommands } from "./commands/connection.ts";
import { consoleCommand } from "./commands/console.ts";
import { documentCommands } from "./commands/documents.ts";
import { functionCommands } from "./commands/functions.ts";
import { infoCommand } from "./commands/info.ts";
import { keyspaceCommands } from "./commands/keyspace.ts";
import { memberCommands } from "./commands/members.ts";
import { nodeCommands } from "./commands/nodes.ts";
import { placementCommand } from "./commands/placement.ts";
import { recordReads } from "./commands/record-reads.ts";
import { manyKeyWrites, recordWrites, setCommand } from "./commands/record-writes.ts";
import { reloadCommand } from "./commands/reload.ts";
import { scanCommand } from "./commands/scan.ts";
import { serverCommands } from "./commands/server.ts";
import { subscriptionCommands } from "./commands/subscriptions.ts";
import { transactionCommands } from "./commands/transactions.ts";
import { finishUpgradeCommand } from "./commands/upgrade.ts";
import { verbCommand } from "./verb-command.ts";

const dataCommands = [
  setCommand,
  ...recordReads,
  ...manyKeyWrites,
  scanCommand,
  ...keyspaceCommands,
  ...recordWrites,
  ...tableVerbs.map(verbCommand),
  ...documentCommands,
  ...subscriptionCommands,
];

/** COMMAND is part of the table and also describes it. */
export function commandTable(): readonly Command[] {
  const table: readonly Command[] = [
    ...dataCommands,
    ...transactionCommands,
    ...functionCommands(dataCommands.filter(({ name }) => name.includes("."))),
    ...connectionCommands,
    clientCommand,
    infoCommand,
    commandCommand(() => table),
    configCommand,
    ...serverCommands,
    ...nodeCommands,
    placementCommand,
    ...memberCommands,
    backupCommand,
    archivedCommand,
    consoleCommand,
    finishUpgradeCommand,
    reloadCommand,
    clusterCommand,
  ];
  return table;
}
