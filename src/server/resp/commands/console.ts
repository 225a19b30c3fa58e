/** Carries a request of `db.console()` to the node, and the response back. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { consoleRoles } from "../../../protocol/console.ts";
import { allows } from "../../access.ts";
import { bytesOf, checkSyntax, isWord, textOf } from "../call.ts";
import type { ControlCommand } from "../command.ts";
import { answerChunk } from "../chunked-reply.ts";

const name = "TRUBA.CONSOLE";
const firstBodyIndex = 6;

export const consoleCommand: ControlCommand = {
  kind: "control",
  name,
  arity: -2,
  flags: ["noscript", "no_multi"],
  role: "read",
  group: "server",
  since: "0.6.0",
  usage: "BEGIN role method url headers [body [body ...]] | NEXT",
  help: "For the library: run an HTTP request of a mounted console, with at most the role of this connection. BEGIN returns the status and headers; each NEXT returns a chunk of the body, or null at the end.",
  keys: [0, 0, 0],
  control(call, client) {
    if (call.count === 2 && isWord(call, 1, "NEXT")) return answerChunk(client, name);
    checkSyntax(call.count >= firstBodyIndex && isWord(call, 1, "BEGIN"));
    const wanted = consoleRoles.findIndex((role) => role === textOf(call, 2));
    checkSyntax(wanted >= 0);
    const { mounts } = client.context;
    if (mounts === undefined) throw new TrubaError("NOTSUPPORTED", "this node has no console");
    const grant = must(client.admission.grant);
    const length = call.count - firstBodyIndex;
    const request = {
      role: must(consoleRoles.slice(0, wanted + 1).findLast((role) => allows(grant, role))),
      method: textOf(call, 3),
      url: textOf(call, 4),
      headers: Object.fromEntries(new URLSearchParams(textOf(call, 5))),
      body: Buffer.concat(Array.from({ length }, (_, at) => bytesOf(call, firstBodyIndex + at))),
    };
    answerChunk(client, name, (signal) => mounts.answer(request, signal));
  },
};
