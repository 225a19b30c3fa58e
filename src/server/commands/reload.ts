/** The command behind `truba reload`. */
import type { ControlCommand } from "../command.ts";
import { reload } from "../reload.ts";
import { writeResponse } from "../resp/response-writer.ts";

export const reloadCommand: ControlCommand = {
  kind: "control",
  name: "TRUBA.RELOAD",
  arity: 1,
  flags: ["admin", "noscript", "no_multi", "loading", "stale"],
  role: "admin",
  group: "server",
  since: "0.5.0",
  usage: "",
  help: "Rereads this node's tokens, certificates and handler secrets: all of them, or none if a file is bad. Answers what has changed, and which changed settings need a restart.",
  keys: [0, 0, 0],
  control(_call, client) {
    // Alone, so that no later request is accepted under a token that the reload removes.
    client.answerAlone(async () => {
      const report = reload(client.context, client);
      if (!client.admission.renew()) client.closeAfterAnswers();
      return (reply) => writeResponse(report, reply);
    });
  },
};
