/** Connects the commands that work through the library. */
import { errorText, TrubaError } from "../base/errors.ts";
import { processLabel } from "../base/process-label.ts";
import { RespChannel } from "../client/resp/resp-channel.ts";
import { Truba } from "../client/truba.ts";
import { CommandFailure } from "./command-failure.ts";
import type { NodeFlags } from "./connection-flags.ts";
import { accessErrorHint, clientOptionsOf, connectionFailure } from "./connection-options.ts";
import { cellText } from "./output.ts";

/** Runs `work` with a connected client, and converts a TrubaError into a CommandFailure. */
export async function withNode(
  flags: NodeFlags,
  work: (db: Truba) => Promise<unknown>,
): Promise<void> {
  const options = clientOptionsOf(flags);
  const channel = new RespChannel({ ...options, discover: false, processLabel: processLabel() });
  const db = new Truba(channel, options);
  try {
    await channel.ready().catch((error: unknown) => {
      throw connectionFailure(error, flags.address);
    });
    await work(db);
  } catch (error) {
    throw failureOf(error, flags.address);
  } finally {
    await db.close();
  }
}

/** The errors of a failed attempt to reconnect. */
const connectionCodes = new Set(["NOCONNECTION", "NOAUTH", "WRONGPASS", "MAXCONNECTIONS"]);

function failureOf(error: unknown, address: string): Error {
  if (!(error instanceof TrubaError)) return error as Error;
  if (connectionCodes.has(error.code)) return connectionFailure(error, address);
  const text = cellText(errorText(error));
  return new CommandFailure(`${error.code} ${text}${accessErrorHint(error.code)}`);
}
