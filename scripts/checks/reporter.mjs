/**
 * The reporter of `node:test` for a sequence of files (test/support/file-sequence.ts). It prints
 * each event as a line of JSON after {@link eventMark}, so that the runner can tell it from a
 * test's output.
 */
import { inspect } from "node:util";

export const eventMark = "@test-event ";

/**
 * @typedef {{ type: "pass" } | { type: "fail", title: string, error: string }
 *   | { type: "note", text: string } | { type: "skip", title: string, reason: string }
 *   | { type: "end", cpuMs: number }} TestEvent
 */

/** @param {AsyncIterable<import("node:test/reporters").TestEvent>} events */
export default async function* report(events) {
  /** Diagnostics follow the result of their test. A failed test's may name its seed. */
  let previous = "";
  for await (const { type, data } of events) {
    if (type === "test:diagnostic") {
      // Only a test's own diagnostics have a file. The others are totals and stray errors.
      if (data.file === undefined) yield `${data.message}\n`;
      else if (previous === "end")
        yield line({ type: "end", cpuMs: Number.parseInt(data.message) });
      else if (previous === "test:fail") yield line({ type: "note", text: data.message });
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
      if (kind !== "subtestsFailed")
        yield line({ type: "fail", title, error: describe(error.cause ?? error) });
    }
    previous = isEnd ? "end" : type;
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
