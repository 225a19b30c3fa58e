/** A document's server-sent events. The same path accepts WebSockets: see document-socket.ts. */
import { must } from "../../../base/assert.ts";
import { document as documentName } from "../../../protocol/verbs/document-results.ts";
import type { DocumentStreams } from "../document-streams.ts";
import { type Route, eventAnswers, eventsAnswer } from "../route.ts";
import { mustAcceptEvents } from "./subscription-routes.ts";

export const documentEventsPath = "/v1/documents/{name}/events";

export function documentEventRoute(streams: DocumentStreams): Route {
  return {
    method: "GET",
    path: documentEventsPath,
    group: "documents",
    role: "read",
    summary: "Watch a document over server-sent events or WebSocket",
    description: [
      "The first event, `snapshot`, contains the document. Each `change` event contains verdicts and a JSON Patch from the previous state to the current one.",
      "A slow client gets a new `snapshot` instead of the changes it missed. The last event, `ended`, contains problem details.",
      "Over WebSocket, each event is one JSON message with its name in `kind`. A document that does not exist is watched as {}.",
    ].join(" "),
    parameters: { name: documentName },
    answers: eventAnswers,
    errors: ["BADDOCUMENTNAME", "DOCUMENTDAMAGED"],
    handle: (call) => {
      mustAcceptEvents(call);
      const name = must(call.parameters["name"]);
      return eventsAnswer((output) => streams.open(name, output));
    },
  };
}
