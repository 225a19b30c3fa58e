/** Opens the library's connection to one chosen node, for commands that must not fail over. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { staggeredAnswers } from "../base/network/staggered-answers.ts";
import { addressText } from "../base/network/addresses.ts";
import { LogTime } from "../base/time/log-time.ts";
import type { FailoverOptions } from "../client/resp/failover.ts";
import { type LinkOptions, RespLink } from "../client/resp/resp-link.ts";
import type { RespReply } from "../protocol/resp/resp-reply.ts";
import type { NodeFlags } from "./connection-flags.ts";
import { clientOptionsOf, connectionFailure } from "./connection-options.ts";

/** Even a busy node replies to most commands immediately. */
const usualAnswerMaxMs = 5_000;
/** Matches the REPL's connection timeout. */
const probeMaxMs = 2_000;

/** Connects to the first address, without periodic heartbeats. Rejects like `RespLink.open`. */
export function openLink(
  client: FailoverOptions,
  own: Partial<Pick<LinkOptions, "address" | "owner" | "signal">> = {},
  connectMs = usualAnswerMaxMs,
): Promise<RespLink> {
  return RespLink.open({
    ...client,
    address: must(client.addresses[0]),
    time: new LogTime(client.clock),
    patience: { connectMs, beatMs: Infinity, silentBeats: 0 },
    owner: {},
    ...own,
  });
}

/**
 * Sends the commands over a new connection, and resolves with a RESP3 reply or error reply for
 * each. Throws CommandFailure for bad flags, and if the node is silent or refuses the connection.
 */
export async function askNode(
  flags: NodeFlags,
  commands: readonly (readonly string[])[],
  answerMaxMs = usualAnswerMaxMs,
): Promise<readonly RespReply[]> {
  try {
    const link = await openLink(clientOptionsOf(flags));
    const replies = Promise.all(commands.map((words) => link.command(words, answerMaxMs)));
    return await replies.finally(() => link.destroy());
  } catch (error) {
    throw connectionFailure(error, flags.address);
  }
}

/**
 * Returns the first address at which a node responds, even if with a refusal. If none does, returns
 * the last one, so that the command reports a failure as it does for a single address.
 */
export async function firstReachableAddress(flags: NodeFlags): Promise<string> {
  const client = clientOptionsOf(flags);
  const { addresses, clock } = client;
  const last = addressText(must(addresses.at(-1)));
  if (addresses.length === 1) return last;
  const found = new AbortController();
  const answers = staggeredAnswers(clock, addresses, async (address) => {
    try {
      (await openLink(client, { address, signal: found.signal }, probeMaxMs)).destroy();
      return true;
    } catch (error) {
      return error instanceof TrubaError && error.code !== "NOCONNECTION";
    }
  });
  for await (const [address, responds] of answers) {
    if (!responds) continue;
    found.abort();
    return addressText(address);
  }
  return last;
}
