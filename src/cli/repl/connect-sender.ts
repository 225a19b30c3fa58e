/** Connects the REPL and the shell's commands to the nodes that their flags name. */
import { addressText } from "../../base/network/addresses.ts";
import { clientOptionsOf, connectionFailure } from "../connection-options.ts";
import type { NodeFlags } from "../connection-flags.ts";
import type { Consistency } from "../consistency-flag.ts";
import { ClusterMessages } from "./cluster-messages.ts";
import { CommandSender, interactiveTimeouts } from "./command-sender.ts";

/**
 * `name` appears in the node's list of clients. The caller closes the sender. Throws
 * CommandFailure for bad flags, and if no node accepts the connection.
 */
export async function connectSender(
  flags: NodeFlags & { readonly consistency?: Consistency },
  name: string,
  { news = new ClusterMessages() } = {},
): Promise<CommandSender> {
  const options = { ...clientOptionsOf(flags), name, patience: interactiveTimeouts };
  const sender = new CommandSender(options, news);
  sender.consistency = flags.consistency ?? "linearizable";
  try {
    await sender.connected;
    return sender;
  } catch (error) {
    await sender.close();
    throw connectionFailure(error, options.addresses.map(addressText).join(" or "));
  }
}
