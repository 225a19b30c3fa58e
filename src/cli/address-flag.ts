/** The `--address`, token and TLS flags, which every command uses to connect to a running node. */
import { type Command, Option, type OptionValues } from "@commander-js/extra-typings";
import {
  addressVariable,
  connectionHeading,
  type NodeFlags,
  withConnectionFlags,
} from "./connection-flags.ts";

const local = "127.0.0.1:8765";

export function defaultAddress(): string {
  return process.env[addressVariable] ?? local;
}

/** Adds the flags to a command that uses one node: the first listed address that responds. */
export function withNodeFlags<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
) {
  return withClusterFlags(command).hook("preAction", async (running) => {
    const flags = running.opts() as NodeFlags;
    if (flags.folder !== undefined || !flags.address.includes(",")) return;
    const { firstReachableAddress } = await import("./node-link.ts");
    running.setOptionValue("address", await firstReachableAddress(flags));
  });
}

/** Adds the flags to a command that handles a list of addresses itself. */
export function withClusterFlags<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
) {
  const address = new Option(
    "-a, --address <HOST:PORT>",
    "client address of a node, or a comma-separated list",
  ).default(defaultAddress(), `${addressVariable}, or ${local}`);
  return withConnectionFlags(command.optionsGroup(connectionHeading).addOption(address));
}
