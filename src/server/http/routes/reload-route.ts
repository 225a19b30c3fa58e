/** `POST /v1/reload`: the HTTP equivalent of `truba reload`. */
import { reloadReport } from "../../../protocol/reload-report.ts";
import { reload } from "../../reload.ts";
import type { ServerContext } from "../../server-context.ts";
import { type Route, jsonAnswer } from "../route.ts";

export function reloadRoute(context: ServerContext): Route {
  return {
    method: "POST",
    path: "/v1/reload",
    group: "node",
    role: "admin",
    summary: "Reload this node's tokens, certificates and handler secrets",
    description:
      "If any file is invalid, nothing changes. Requests and streams whose token was removed or downgraded are closed.",
    answers: { 200: { description: "the new settings are in effect", json: reloadReport } },
    errors: ["BADCONFIG", "NOTSUPPORTED"],
    handle: (call) => jsonAnswer(reload(context, call)),
  };
}
