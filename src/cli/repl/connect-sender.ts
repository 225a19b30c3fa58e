/** Connects the REPL and the shell's commands to the nodes that their flags name. */
import { TrubaError } from "../../base/errors.ts";
import { SystemClock } from "../../base/time/system-clock.ts";
import { SystemRandom } from "../../base/system-random.ts";
import { addressText } from "../../client/addresses.ts";
import { addressesOf } from "../address.ts";
import { CommandFailure, noConnectionExitCode } from "../command-failure.ts";
import { cellText } from "../output.ts";
import { networkOf, accessErrorHint, connectionErrorText, tokenOf } from "../connection-options.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { ClusterMessages } from "./cluster-messages.ts";
import { CommandSender, interactiveTimeouts } from "./command-sender.ts";

/**
 * `name` appears in the node's list of clients. The caller closes the sender. Throws
 * CommandFailure for bad flags, and if no node accepts the connection.
 */
export async function connectSender(
  flags: NodeFlags,
  name: string,
  news = new ClusterMessages(),
): Promise<CommandSender> {
  const addresses = addressesOf(flags.address);
  const options = {
    network: networkOf(flags),
    clock: new SystemClock({ keepsAlive: true }),
    random: new SystemRandom(),
    addresses,
    token: tokenOf(flags),
    name,
    patience: interactiveTimeouts,
  };
  const sender = new CommandSender(options, news);
  try {
    await sender.connected;
    return sender;
  } catch (error) {
    await sender.close();
    if (!(error instanceof TrubaError)) throw error;
    const { code, message } = error;
    const address = addresses.map(addressText).join(" or ");
    // The node's text for NOAUTH explains HELLO, which the user did not send.
    const reason = code === "NOAUTH" ? "authentication is required" : cellText(message);
    let text = `the node at ${address} refused the connection: ${reason}${accessErrorHint(code)}`;
    if (code === "NOCONNECTION") text = connectionErrorText(cellText(message));
    if (code === "BADANSWER") text = `the server at ${address} is not a Truba node`;
    throw new CommandFailure(text, noConnectionExitCode);
  }
}
