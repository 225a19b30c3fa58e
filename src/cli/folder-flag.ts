/** The flag that points a command at a data directory instead of an address. */
import { type Command, Option, type OptionValues } from "@commander-js/extra-typings";
import { connectionHeading, type NodeFlags } from "./connection-flags.ts";

const otherWays = ["address", "host", "port", "token", "tls", "ca", "cert", "key"];

/** Call it after adding the command's own options, and before its connection flags. */
export function withFolderFlag<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
): Command<Args, Options> {
  // Some verbs have a field of that name.
  const isTaken = command.options.some(({ long }) => long === "--data");
  const option = folderOption<string>(
    isTaken ? "--data-dir" : "--data",
    "data directory that is shared or not in use, instead of an address",
  );
  command.addOption(option);
  return command.hook("preAction", async (running) => {
    const directory: unknown = running.getOptionValue(option.attributeName());
    if (typeof directory !== "string") return;
    const { joinFolder } = await import("./folder-connection.ts");
    running.setOptionValue("folder", await joinFolder(directory));
    running.setOptionValue("address", directory);
  });
}

/** The flag alone, for a command that joins the directory itself. */
export function folderOption<Flag extends string>(flag: Flag, help: string) {
  const option = new Option(`-d, ${flag} <DIR>` as const, help);
  return option.conflicts(otherWays).helpGroup(connectionHeading);
}

/** Runs the program, and then leaves its command's data directory, even after a failure. */
export async function runAndLeaveFolder(program: Command): Promise<void> {
  let flags: Partial<NodeFlags> = {};
  program.hook("preAction", (_, command) => void (flags = command.opts()));
  await program.parseAsync().finally(() => flags.folder?.close());
}
