/** Reads a backup from a running node, over its client port. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { addressText } from "../../../base/network/addresses.ts";
import type { BackupStream } from "../../../node/backup/online-backup.ts";
import { RespError } from "../../../protocol/resp/resp-reply.ts";
import { addressesOf } from "../../address.ts";
import { CommandFailure } from "../../command-failure.ts";
import { failureOf } from "../node-commands.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { clientOptionsOf, connectionFailure } from "../../connection-options.ts";
import { firstReachableAddress, openLink } from "../../node-link.ts";

/** The number of requests kept in flight, so that round trips do not limit throughput. */
const windowCount = 16;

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
  let lossReason = "";
  const owner = { lost: (reason: string) => (lossReason = reason) };
  const link = await openLink(clientOptionsOf(flags), { owner }).catch((error: unknown) => {
    throw connectionFailure(error, flags.address);
  });
  const { backupSilenceMaxMs: maxMs } = limits;
  const replies = [link.ask(["TRUBA.BACKUP", "BEGIN"])];
  try {
    for (;;) {
      while (replies.length <= windowCount) replies.push(link.ask(["TRUBA.BACKUP", "NEXT"]));
      const silence = setTimeout(() => link.lose(`no data received for ${maxMs / 1_000} s`), maxMs);
      const reply = await must(replies.shift());
      clearTimeout(silence);
      if (reply instanceof RespError) throw failureOf(reply, flags);
      if (reply === undefined)
        throw new CommandFailure(`the backup of ${flags.address} is incomplete: ${lossReason}`);
      if (!Buffer.isBuffer(reply)) return;
      yield reply;
    }
  } finally {
    link.destroy();
  }
}
