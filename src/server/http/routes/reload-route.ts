/** `POST /v1/reload`: the HTTP equivalent of `truba reload`. */
import * as z from "zod";
import { reload } from "../../reload.ts";
import type { ServerContext } from "../../server-context.ts";
import { type Route, jsonAnswer } from "../route.ts";
import { object, text } from "../wire-fields.ts";

const reportSchema = object({
  node: text({ description: "name of the node", example: "node-1" }),
  changed: z.array(text({ description: "a change that was applied", example: "token app: added" })),
  needsRestart: z.array(
    text({ description: "a changed setting that needs a restart", example: "listen" }),
  ),
});

export function reloadRoute(context: ServerContext): Route {
  return {
    method: "POST",
    path: "/v1/reload",
    group: "node",
    role: "admin",
    summary: "Reload this node's tokens, certificates and handler secrets",
    description:
      "If any file is invalid, nothing changes. Requests and streams whose token was removed or downgraded are closed.",
    answers: { 200: { description: "the new settings are in effect", json: reportSchema } },
    errors: ["BADCONFIG", "NOTSUPPORTED"],
    handle: (call) => jsonAnswer(reload(context, call)),
  };
}
