/** Formats failures in full, for people. */
import { cellText } from "../output.ts";

/** A title, and below it the whole reason and the stack. */
export function failureText(
  title: string,
  reason: string | undefined,
  stack: string | undefined,
): string {
  // A stack begins with the error's message, but may have only its start.
  const isRepeated = reason === undefined || stack?.includes(reason) === true;
  const lines = [isRepeated ? undefined : reason, stack].flatMap(
    (text) => text?.split(/\r?\n/) ?? [],
  );
  return [title, ...lines.map((line) => `  ${line.replaceAll("\t", "    ")}`)]
    .map(cellText)
    .join("\n");
}
