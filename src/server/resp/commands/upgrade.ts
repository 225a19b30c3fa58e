/** The command behind `truba upgrade finish`. */
import { textOf } from "../call.ts";
import type { ControlCommand } from "../command.ts";

export const finishUpgradeCommand: ControlCommand = {
  kind: "control",
  name: "TRUBA.FINISHUPGRADE",
  arity: -1,
  flags: ["admin", "noscript", "no_multi"],
  role: "admin",
  group: "cluster",
  since: "0.5.0",
  usage: "[skipped [skipped ...]]",
  help: "Finish an upgrade now, instead of a day after the last old process: enable the features of this node's version, and return their level. All members must support them, except dead members named as arguments. Older versions cannot run afterwards.",
  keys: [0, 0, 0],
  control(call, client) {
    const without = Array.from({ length: call.count - 1 }, (_, at) => textOf(call, at + 1));
    client.answerInTurn(async () => {
      const level = await client.context.node.upgrade.finish(without);
      return (reply) => reply.integer(level);
    });
  },
};
