/** The option `onExhausted` of a workflow, a step or a task. */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";

/**
 * What happens when a call has used up its attempts. `"throw"` throws the last error into the code.
 * `"fail"` fails the run with EXHAUSTED instead: nothing is undone, and a retry continues the call.
 */
export type OnExhausted = "throw" | "fail";

/** Throws TrubaError BADVALUE. */
export function onExhaustedGiven(given: unknown, of: string): OnExhausted | undefined {
  if (given === undefined || given === "throw" || given === "fail") return given;
  const text = `onExhausted of ${of} is ${shown(given)}; it must be "throw" or "fail"`;
  throw new TrubaError("BADVALUE", text);
}
