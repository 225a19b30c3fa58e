/** `POST /v1/reload`: as `truba reload`. */
import * as z from "zod";
import { reload } from "../../reload.ts";
import type { ServerContext } from "../../server-context.ts";
import { type Route, jsonAnswer } from "../route.ts";
import { object, text } from "../wire-fields.ts";

const reportSchema = object({
  node: text({ description: "name of the node", example: "node-1" }),
  changed: z.array(text({ description: "now in effect", example: "token app: added" })),
  needsRestart: z.array(
    text({ description: "a changed setting that waits for the next start", example: "listen" }),
  ),
});

export function reloadRoute(context: ServerContext): Route {
  return {
    method: "POST",
    path: "/v1/reload",
    group: "node",
    role: "admin",
    summary: "Rereads this node's tokens, certificates and handler secrets",
    description:
      "If a file is bad, nothing changes. Requests and streams whose token was removed or lowered are closed.",
    answers: { 200: { description: "the new settings are in effect", json: reportSchema } },
    errors: ["BADCONFIG", "NOTSUPPORTED"],
    handle: (call) => jsonAnswer(reload(context, call)),
  };
}
