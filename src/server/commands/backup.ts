/** Implements `truba backup`. The client requests each chunk, which provides backpressure. */
import { TrubaError } from "../../base/errors.ts";
import { isWord } from "../call.ts";
import type { ControlCommand } from "../command.ts";
import type { RespClient, WriteReply } from "../resp/resp-client.ts";

export const backupCommand: ControlCommand = {
  kind: "control",
  name: "TRUBA.BACKUP",
  arity: 2,
  flags: ["admin", "noscript", "no_multi"],
  role: "admin",
  group: "server",
  since: "0.5.0",
  usage: "BEGIN | NEXT",
  help: "Stream a backup. BEGIN returns the first chunk; each NEXT returns another, or null at the end. Closing the connection cancels the backup.",
  keys: [0, 0, 0],
  control(call, client) {
    const begins = isWord(call, 1, "BEGIN");
    if (!begins && !isWord(call, 1, "NEXT")) throw new TrubaError("ERR", "syntax error");
    const { gone, context } = client;
    client.answerInTurn(async () => {
      if (begins) {
        await context.backups.get(client)?.return();
        const backup = context.node.backups.stream();
        context.backups.set(client, backup);
        gone.addEventListener("abort", () => void backup.return());
      }
      return nextPiece(client);
    });
  },
};

async function nextPiece(client: RespClient): Promise<WriteReply> {
  const backup = client.context.backups.get(client);
  if (backup === undefined)
    throw new TrubaError(
      "ERR",
      "no backup is in progress on this connection; send TRUBA.BACKUP BEGIN",
    );
  try {
    const { done, value } = await backup.next();
    return (reply) => (done === true ? reply.nullBulk() : reply.bulk(value, 0, value.length));
  } catch (error) {
    // Otherwise the next NEXT would return null, which signals a complete backup.
    client.context.backups.delete(client);
    throw error;
  }
}
