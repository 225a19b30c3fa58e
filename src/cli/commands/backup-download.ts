/** Reads a backup from a running node, over its client port. */
import { limits } from "../../base/limits.ts";
import { addressText } from "../../client/addresses.ts";
import type { BackupStream } from "../../node/backup/online-backup.ts";
import { RespError, type RespReply } from "../../protocol/resp-reply.ts";
import { encodeRequest } from "../../protocol/resp-request-writer.ts";
import { addressesOf } from "../address.ts";
import { CommandFailure } from "../command-failure.ts";
import { failureOf, replyTo } from "./node-commands.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { RespSocket, connectionTargetOf, firstReachableAddress } from "../resp-connection.ts";

/** The number of requests kept in flight, so that round trips do not limit throughput. */
const windowCount = 8;

/**
 * Like {@link backupOfNode}, from the first of several addresses whose node can begin a backup.
 * Adds a note for each node that responds but cannot, for example because its disk is full.
 */
export async function* backupOfAnyNode(flags: NodeFlags, notes: string[]): BackupStream {
  for (let left = addressesOf(flags.address).map(addressText); ;) {
    const address = await firstReachableAddress({ ...flags, address: left.join() });
    left = left.slice(left.indexOf(address) + 1);
    let hasBegun = false;
    try {
      for await (const chunk of backupOfNode({ ...flags, address })) {
        hasBegun = true;
        yield chunk;
      }
      return;
    } catch (error) {
      if (hasBegun || left.length === 0 || !(error instanceof CommandFailure)) throw error;
      notes.push(`skipped ${address}: ${error.message}`);
    }
  }
}

/** Streams the backup in chunks. Throws CommandFailure if the node rejects it or disconnects. */
export async function* backupOfNode(flags: NodeFlags): BackupStream {
  // Detect a wrong address or token early, because the backup's first bytes may take minutes.
  await replyTo(["PING"], flags);
  const { network, address, login } = connectionTargetOf(flags);
  const replies: RespReply[] = [];
  let lost: string | undefined;
  let wake: (() => void) | undefined;
  const lose = (reason: string): void => {
    lost = reason;
    wake?.();
  };
  const socket = await RespSocket.connect(network, address, {
    reply: (value) => void replies.push(value),
    arrived: () => wake?.(),
    closed: lose,
  });
  const isWaiting = (): boolean => replies.length === 0 && lost === undefined;
  const take = async (): Promise<RespReply> => {
    const { backupSilenceMaxMs: maxMs } = limits;
    const silence = setTimeout(lose, maxMs, `no data received for ${maxMs / 1_000} s`);
    while (isWaiting()) await new Promise<void>((resolve) => (wake = resolve));
    clearTimeout(silence);
    const reply = replies.shift();
    if (reply instanceof RespError) throw failureOf(reply, flags);
    if (reply !== undefined) return reply;
    throw new CommandFailure(`the backup of ${flags.address} is incomplete: ${lost}`);
  };
  const next = ["TRUBA.BACKUP", "NEXT"];
  try {
    const window = Array.from({ length: windowCount }, () => next);
    for (const words of [...login, ["TRUBA.BACKUP", "BEGIN"], ...window])
      socket.send(encodeRequest(words));
    if (login.length > 0) await take();
    for (let piece = await take(); Buffer.isBuffer(piece); piece = await take()) {
      yield piece;
      socket.send(encodeRequest(next));
    }
  } finally {
    socket.close();
  }
}
