/** The commands behind `truba member`. */
import { TrubaError } from "../../../base/errors.ts";
import { isWord, textOf } from "../call.ts";
import type { Command } from "../command.ts";
import { beginRemoval, membersOf } from "../../members.ts";
import { writeResponse } from "../response-writer.ts";

const facts = { group: "cluster", since: "0.5.0", keys: [0, 0, 0] } as const;

export const memberCommands: readonly Command[] = [
  {
    ...facts,
    kind: "plain",
    name: "TRUBA.MEMBERS",
    arity: 1,
    flags: ["noscript", "loading", "stale", "fast"],
    role: "read",
    usage: "",
    help: "List members like TRUBA.NODES, including those being removed, whose removal field shows the current step.",
    run: (_call, client, reply) => writeResponse(membersOf(client.context, client.local), reply),
  },
  {
    ...facts,
    kind: "control",
    name: "TRUBA.REMOVEMEMBER",
    arity: -2,
    flags: ["admin", "noscript", "no_multi"],
    role: "admin",
    usage: "name [FORCE]",
    help: "Start removing a member and return its id. The removal cannot be cancelled, and is complete when TRUBA.MEMBERS no longer lists that id. FORCE allows a removal that leaves fewer voters.",
    control(call, client) {
      const force = call.count === 3 && isWord(call, 2, "FORCE");
      const isWellFormed = call.count === 2 || force;
      const name = textOf(call, 1);
      client.answerInTurn(async () => {
        if (!isWellFormed)
          throw new TrubaError("ERR", "syntax error: only FORCE may follow the name");
        const id = await beginRemoval(client.context, { name, force });
        return (reply) => reply.integer(id);
      });
    },
  },
];
