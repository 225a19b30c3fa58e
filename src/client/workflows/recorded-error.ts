/** An error as a history keeps it. */
import { present } from "../../base/present.ts";
import { reasonOf } from "../../protocol/reason.ts";
import { stackOf } from "../../protocol/stack.ts";
import type { RecordedError } from "../../protocol/workflow-history.ts";

/** Never throws, whatever was thrown. */
export function recordedError(thrown: unknown): RecordedError {
  const message = reasonOf(thrown);
  try {
    const { name, code } = Object(thrown) as Readonly<Record<string, unknown>>;
    const error = { name: typeof name === "string" ? reasonOf(name) : "Error", message };
    const hasCode = typeof code === "string" || typeof code === "number";
    return {
      ...error,
      ...present({ code: hasCode ? reasonOf(code) : undefined, stack: stackOf(thrown) }),
    };
  } catch {
    return { name: "Error", message };
  }
}
