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
      ...(typeof code === "number" && { hasNumericCode: true }),
    };
  } catch {
    return { name: "Error", message };
  }
}

/** The error that the code receives. Version 0.5.0 gave it every code as text. */
export function thrownError(
  { hasNumericCode, ...fields }: RecordedError,
  hasNewRules: boolean,
): Error {
  const code = hasNumericCode && hasNewRules ? Number(fields.code) : fields.code;
  return Object.assign(new Error(), fields, present({ code }));
}
