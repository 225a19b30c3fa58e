/** An error as a history keeps it. */
import { limits } from "../../../../base/limits.ts";
import { present } from "../../../../base/present.ts";
import { reasonOf, truncated } from "../../../../protocol/reason.ts";
import { stackOf } from "../../../../protocol/stack.ts";
import type { RecordedError } from "../../../../protocol/workflow-history.ts";
import { restoreTraits, traitsOf } from "../../../error-traits.ts";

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
      ...present({ traitsJson: traitsOf(thrown) }),
    };
  } catch {
    return { name: "Error", message };
  }
}

/** For a history that is short of space. It keeps what code is likely to test. */
export function shortError(whole: RecordedError): RecordedError {
  const { stack: _, traitsJson, ...error } = whole;
  const keepsTraits = (traitsJson?.length ?? 0) <= 2 * limits.historyShortErrorBytes;
  return {
    ...error,
    name: short(error.name),
    message: short(error.message),
    ...present({ code: error.code && short(error.code) }),
    ...(keepsTraits && present({ traitsJson })),
  };
}

/** The error that the code receives. Under rules 1 every code is text, and only 3 has traits. */
export function thrownError(
  { hasNumericCode, traitsJson, ...fields }: RecordedError,
  rules: number,
): Error {
  const code = hasNumericCode && rules > 1 ? Number(fields.code) : fields.code;
  const error = Object.assign(new Error(), fields, present({ code }));
  if (rules >= 3) restoreTraits(error, traitsJson);
  return error;
}

function short(text: string): string {
  const start = truncated(text, limits.historyShortErrorBytes);
  return start === text ? text : `${start}…`;
}
