/** Client names exclude blanks and line breaks, which could forge a line of CLIENT LIST. */
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import { type Call, textOf } from "./call.ts";

/** The error for an invalid name, labelled `what`. An empty name is valid. */
export function checkClientName(call: Call, index: number, what: string): ErrorOutcome | undefined {
  const bytes = call.end(index) - call.start(index);
  if (bytes > limits.clientNameMaxBytes) {
    return errorOutcome(
      "BADVALUE",
      `${what} is ${bytes} bytes; the limit is ${limits.clientNameMaxBytes}`,
    );
  }
  if (/^[!-~]*$/.test(textOf(call, index))) return undefined;
  return errorOutcome("ERR", `${what} cannot contain spaces, newlines or special characters.`);
}
