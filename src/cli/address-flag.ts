/** `--address`, with the flags for the token and TLS: how every command names a running node. */
import { type Command, Option, type OptionValues } from "@commander-js/extra-typings";
import {
  addressVariable,
  connectionHeading,
  type NodeFlags,
  withReachFlags,
} from "./reach-flags.ts";

/** For a command that talks to one node. Of several addresses, it gets the first that answers. */
export function withNodeFlags<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
) {
  return withClusterFlags(command).hook("preAction", async (running) => {
    const flags = running.opts() as NodeFlags;
    if (!flags.address.includes(",")) return;
    const { firstAnswering } = await import("./resp-connection.ts");
    running.setOptionValue("address", await firstAnswering(flags));
  });
}

/** For a command that chooses among several addresses by itself. */
export function withClusterFlags<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
) {
  const local = "127.0.0.1:8765";
  const address = new Option(
    "-a, --address <HOST:PORT>",
    "a node's client port, or several with commas",
  ).default(process.env[addressVariable] || local, `${addressVariable}, or ${local}`);
  return withReachFlags(command.optionsGroup(connectionHeading).addOption(address));
}
