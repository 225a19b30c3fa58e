/** The command behind `truba reload`. */
import type { ControlCommand } from "../command.ts";
import { reload } from "../../reload.ts";
import { writeResponse } from "../response-writer.ts";

export const reloadCommand: ControlCommand = {
  kind: "control",
  name: "TRUBA.RELOAD",
  arity: 1,
  flags: ["admin", "noscript", "no_multi", "loading", "stale"],
  role: "admin",
  group: "server",
  since: "0.5.0",
  usage: "",
  help: "Reload this node's tokens, certificates and handler secrets. If any file is invalid, nothing changes. Returns the applied changes and those that need a restart.",
  keys: [0, 0, 0],
  control(_call, client) {
    // Runs exclusively, so that no later request is accepted with a token that the reload removes.
    client.answerExclusively(async () => {
      const report = reload(client.context, client);
      if (!client.admission.renew()) client.closeAfterAnswers();
      return (reply) => writeResponse(report, reply);
    });
  },
};
