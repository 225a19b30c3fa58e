/** A run's events as server-sent events. A browser's EventSource resumes them by itself. */
import { offAbort, onAbort } from "../../../base/abort.ts";
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { shown } from "../../../base/shown-value.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import type { RequestOf, ResponseOf } from "../../../protocol/verbs/requests.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import type { EventOutput } from "../event-output.ts";
import { problemOf } from "../problem.ts";
import { type HttpCall, type Route, eventAnswers, eventsAnswer } from "../route.ts";
import { mustAcceptEvents } from "./subscription-routes.ts";

export function runEventsRoute(requests: Requests, path: string): Route {
  const { workflow, id, after } = verbs["workflow.events"].request;
  return {
    method: "GET",
    path,
    group: "workflows",
    role: "read",
    summary: "Follow what the steps of a run emit, as server-sent events",
    description: [
      "After `opened`, the events are `value`, `commit`, `discard` and `missed`, each with its number as the id.",
      "The last event is `ended` with the run's state, or `interrupted` with problem details.",
      "A request with Last-Event-ID gets the status 204 if the run has ended and no event follows, which stops an EventSource.",
    ].join(" "),
    parameters: { workflow, id },
    query: { after },
    headers: [
      {
        name: "Last-Event-ID",
        description: "event number to resume after; overrides `after`",
        example: "0",
      },
    ],
    answers: { ...eventAnswers, 204: { description: "the run has ended, and no event follows" } },
    errors: ["NORUN"],
    async handle(call) {
      mustAcceptEvents(call);
      const resumed = lastEventId(call);
      const request = {
        workflow: must(call.parameters["workflow"]),
        id: must(call.parameters["id"]),
        after: resumed ?? Number(call.query["after"] ?? 0),
      };
      try {
        const { ended, last } = await requests.watches.output(
          { ...request, count: 1 },
          call.signal,
        );
        if (ended !== undefined && last === resumed) return { status: 204, body: { kind: "none" } };
      } catch (error) {
        if (!(error instanceof TrubaError && error.retryable)) throw error;
        // An EventSource gives up after any status but 200, and reconnects after a stream's end.
        return eventsAnswer((output) => interrupt(output, error));
      }
      return eventsAnswer((output) => follow(requests, request, output, call.signal));
    },
  };
}

function follow(
  { watches }: Requests,
  request: RequestOf<"workflow.events">,
  output: EventOutput,
  signal: AbortSignal,
): void {
  signal.throwIfAborted();
  const subscription = watches.subscribeToOutput(request, 1, {
    items(pages) {
      for (const page of pages) send(output, page);
      subscription.credit(pages.length);
    },
    isFull: () => output.full,
    ended: (error) => interrupt(output, error),
  });
  const abort = (): void => interrupt(output, signal.reason);
  onAbort(signal, abort);
  output.send("opened", { after: request.after });
  output.onDrained(() => subscription.credit(0));
  output.onClosed(() => {
    offAbort(signal, abort);
    subscription.close();
  });
}

function send(
  output: EventOutput,
  { events, last, missed, ended }: ResponseOf<"workflow.events">,
): void {
  const number = last - events.length;
  if (missed > 0)
    output.sendText("missed", JSON.stringify({ number, type: "missed", missed }), number);
  for (const { data, ...event } of events) {
    const json = JSON.stringify(event);
    output.sendText(
      event.type,
      data === undefined ? json : `${json.slice(0, -1)},"value":${data}}`,
      event.number,
    );
  }
  if (ended === undefined) return;
  output.sendText("ended", JSON.stringify({ state: ended }), last);
  output.end();
}

function interrupt(output: EventOutput, error: unknown): void {
  if (error instanceof TrubaError) output.send("interrupted", problemOf(error));
  output.end();
}

function lastEventId({ headers }: HttpCall): number | undefined {
  const text = String(headers["last-event-id"] ?? "");
  if (/^\d{0,15}$/.test(text)) return text === "" ? undefined : Number(text);
  throw new TrubaError(
    "BADVALUE",
    `Last-Event-ID is ${shown(text)}; it must be the number of an event`,
  );
}
