/** Implements `db.archived()` for shared directories, and the same wait for Redis clients. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { untilArchived } from "../../../node/archive/archive-wait.ts";
import { checkSyntax, isWord } from "../call.ts";
import type { ControlCommand } from "../command.ts";
import { millisecondsOf } from "../verb-fields.ts";

export const archivedCommand: ControlCommand = {
  kind: "control",
  name: "TRUBA.ARCHIVED",
  arity: -1,
  flags: ["blocking", "noscript", "no_multi"],
  // It causes uploads, which cost money.
  role: "write",
  group: "server",
  since: "0.7.0",
  usage: "[WAIT seconds]",
  help: `Wait until the archive has all acknowledged writes, and the earlier writes of this connection. Fails with NOTARCHIVED after WAIT, by default ${limits.clientTimeoutMs / 1_000} seconds.`,
  keys: [0, 0, 0],
  control(call, client) {
    checkSyntax(call.count === 1 || (call.count === 3 && isWord(call, 1, "WAIT")));
    const timeoutMs = call.count === 1 ? limits.clientTimeoutMs : millisecondsOf(call, 2, "WAIT");
    const { context, ended: signal } = client;
    client.answerInTurn(async () => {
      try {
        await untilArchived(context.node.archive, context.clock, { timeoutMs, signal });
      } catch (error) {
        if (!signal.aborted) throw error;
        throw new TrubaError("CLOSED", "the client has half-closed the connection during its wait");
      }
      return (reply) => reply.ok();
    });
  },
};
