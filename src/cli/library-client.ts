/** Connects the commands that work through the library. */
import { errorText, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { processLabel } from "../base/process-label.ts";
import { Caller, type ClientWorld } from "../client/caller.ts";
import { RespChannel } from "../client/resp/resp-channel.ts";
import { Truba } from "../client/truba.ts";
import type { RespReply } from "../protocol/resp/resp-reply.ts";
import { CommandFailure } from "./command-failure.ts";
import type { NodeFlags } from "./connection-flags.ts";
import { accessErrorHint, clientOptionsOf, connectionFailure } from "./connection-options.ts";
import { cellText } from "./output.ts";

export interface NodeClient {
  readonly caller: Caller;
  /** Sends a command that is safe to repeat. */
  readonly command: (words: readonly (string | Uint8Array)[]) => Promise<RespReply>;
}

/** Runs `work` with a connected client, and converts a TrubaError into a CommandFailure. */
export function withNode(flags: NodeFlags, work: (db: Truba) => Promise<unknown>): Promise<void> {
  return withChannel(flags, (channel, world) => new Truba(channel, world), work);
}

/** Like {@link withNode}, for work that sends verbs and commands itself. */
export function withClient(
  flags: NodeFlags,
  work: (client: NodeClient) => Promise<unknown>,
): Promise<void> {
  return withChannel(flags, clientOn, work);
}

function clientOn(channel: RespChannel, world: ClientWorld) {
  const caller = new Caller({ ...world, channel, timeoutMs: limits.clientTimeoutMs });
  const command: NodeClient["command"] = (words) =>
    caller.read((call) => channel.command(words, call));
  return { caller, command, close: () => caller.close() };
}

async function withChannel<Client extends { close(): Promise<void> }>(
  flags: NodeFlags,
  open: (channel: RespChannel, world: ClientWorld) => Client,
  work: (client: Client) => Promise<unknown>,
): Promise<void> {
  const options = clientOptionsOf(flags);
  const channel = new RespChannel({ ...options, discover: false, processLabel: processLabel() });
  const client = open(channel, options);
  try {
    await channel.ready().catch((error: unknown) => {
      throw connectionFailure(error, flags.address);
    });
    await work(client);
  } catch (error) {
    throw failureOf(error, flags.address);
  } finally {
    await client.close();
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
