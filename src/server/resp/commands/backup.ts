/** Implements `truba backup`. */
import { TrubaError } from "../../../base/errors.ts";
import { isWord } from "../call.ts";
import type { ControlCommand } from "../command.ts";
import { answerChunk } from "../chunked-reply.ts";

export const backupCommand: ControlCommand = {
  kind: "control",
  name: "TRUBA.BACKUP",
  arity: 2,
  flags: ["admin", "noscript", "no_multi"],
  role: "admin",
  group: "server",
  since: "0.5.0",
  usage: "BEGIN | NEXT",
  help: "Stream a backup. BEGIN returns the first chunk; each NEXT returns another, or null at the end. A backup that lacks values ends with DATADAMAGED instead. Closing the connection cancels the backup.",
  keys: [0, 0, 0],
  control(call, client) {
    const begins = isWord(call, 1, "BEGIN");
    if (!begins && !isWord(call, 1, "NEXT")) throw new TrubaError("ERR", "syntax error");
    const { backups } = client.context.node;
    answerChunk(client, "TRUBA.BACKUP", begins ? () => backups.stream() : undefined);
  },
};
