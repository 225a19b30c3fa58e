/** Formats untrusted values for error messages: short, on one line, and safe for a terminal. */
import { temporalTypeOf } from "./realm.ts";

/** Longer values are truncated to this many characters and an ellipsis. */
const shownMaxLength = 64;

/** Quotes and escapes text, names the type of objects, and prints the rest. Never throws. */
export function shown(value: unknown): string {
  if (typeof value === "string") return escaped(JSON.stringify(shortened(value)));
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === "function") return "a function";
  if (typeof value === "object" && value !== null) return objectText(value);
  return shortened(String(value));
}

/** The text on one line, with control and invisible characters as escapes. */
export function escaped(text: string): string {
  return text.replace(/\p{Cc}|[^\S ]|\p{Cf}/gu, (character) => {
    return character
      .split("")
      .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
      .join("");
  });
}

/** Matches the control and invisible characters that `JSON.stringify` leaves as they are. */
export const unescapedInJson = /[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** A Temporal object is shown with its value, as in `Temporal.Duration P1M`. */
function objectText(value: { toString(): string }): string {
  try {
    const type = temporalTypeOf(value);
    if (type !== undefined) return escaped(shortened(`Temporal.${type} ${value.toString()}`));
  } catch {
    // The getters and methods of an untrusted object may throw.
  }
  return "an object";
}

function shortened(text: string): string {
  return text.length > shownMaxLength ? `${text.slice(0, shownMaxLength)}…` : text;
}
