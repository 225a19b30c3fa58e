/** One command for a running node, as `truba set` and `truba where` send it. */
import { errorText } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { RespError, type RespReply } from "../protocol/resp-reply.ts";
import { parseAddress } from "./address.ts";
import { badUsageExitCode, CommandFailure } from "./command-failure.ts";
import { networkOf, tokenOf } from "./reach.ts";
import type { ReachFlags } from "./reach-flags.ts";
import { refusalHint, silenceHint } from "./reach-hint.ts";
import { ask } from "./resp-connection.ts";

const answerMaxMs = 5_000;

export interface NodeFlags extends ReachFlags {
  readonly address: string;
}

/** The reply, in RESP3. Throws CommandFailure when no node answers, or when it refuses. */
export async function askNode(command: readonly string[], options: NodeFlags): Promise<RespReply> {
  const address = parseAddress(options.address);
  if (address === undefined) {
    const text = `--address is ${shown(options.address)}; it must be HOST:PORT, an IPv6 address in brackets`;
    throw new CommandFailure(text, badUsageExitCode);
  }
  const token = tokenOf(options);
  const login = token === undefined ? ["PING"] : ["AUTH", token];
  const network = networkOf(options);
  let replies: readonly RespReply[];
  try {
    replies = await ask(network, address, [login, ["HELLO", "3"], command], answerMaxMs);
  } catch (error) {
    const text = errorText(error);
    throw new CommandFailure(`no node answers at ${text}\n${silenceHint(text)}`);
  }
  const refusal = replies.find((reply) => reply instanceof RespError);
  if (refusal !== undefined) throw new CommandFailure(refusal.text + refusalHint(refusal.code));
  return replies.at(-1) ?? null;
}
