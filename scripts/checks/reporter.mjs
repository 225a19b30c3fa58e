/**
 * The reporter of `node:test` for a sequence of files (test/file-sequence.ts). It prints each event
 * as a line of JSON after {@link eventMark}, so that the runner can tell it from a test's output.
 */
import { inspect } from "node:util";

export const eventMark = "@test-event ";

/**
 * @typedef {{ type: "pass" } | { type: "fail", title: string, error: string }
 *   | { type: "skip", title: string, reason: string } | { type: "end", cpuMs: number }} TestEvent
 */

/** @param {AsyncIterable<import("node:test/reporters").TestEvent>} events */
export default async function* report(events) {
  let isAtEnd = false;
  for await (const { type, data } of events) {
    if (type === "test:diagnostic") {
      yield isAtEnd
        ? line({ type: "end", cpuMs: Number.parseInt(data.message) })
        : `${data.message}\n`;
      isAtEnd = false;
    }
    if (type !== "test:pass" && type !== "test:fail") continue;
    const title = data.name;
    const isEnd = data.nesting === 0 && title.startsWith("end of test/");
    if (type === "test:pass") {
      const reason = data.skip === true ? "no reason given" : data.skip;
      yield line(reason ? { type: "skip", title, reason } : { type: "pass" });
    } else {
      const { error } = data.details;
      const kind = "failureType" in error ? error.failureType : undefined;
      // When the event loop runs empty, Node cancels the running test and all later ones. The
      // runner starts the later files again.
      if (isEnd && kind === "cancelledByParent") return;
      if (kind !== "subtestsFailed")
        yield line({ type: "fail", title, error: describe(error.cause ?? error) });
    }
    isAtEnd = isEnd;
  }
}

/** @param {unknown} error */
function describe(error) {
  return typeof error === "string" ? error : inspect(error, { depth: 3 });
}

/** @param {TestEvent} event */
function line(event) {
  return `${eventMark}${JSON.stringify(event)}\n`;
}
