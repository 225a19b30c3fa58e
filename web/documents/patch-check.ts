/** Checks a JSON Patch while it is typed (RFC 6902 §3, §4), and locates each mistake in the text. */
import type { Operation } from "./operations.ts";

export interface TextRange {
  readonly from: number;
  readonly to: number;
}

type Mistake = TextRange & { readonly text: string };

interface CheckedPatch {
  /** Empty if there is a mistake. */
  readonly operations: readonly Operation[];
  readonly mistakes: readonly Mistake[];
}

const names = ["add", "remove", "replace", "move", "copy", "test"];

export function checkPatch(text: string): CheckedPatch {
  const whole = { from: 0, to: text.length };
  if (text.trim() === "") return failed();
  let patch: unknown;
  try {
    patch = JSON.parse(text);
  } catch (error) {
    return failed(syntaxMistake(text, (error as Error).message));
  }
  if (!Array.isArray(patch))
    return failed({ text: "A JSON Patch is an array of operations: [ … ].", ...whole });
  const ranges = elementRanges(text);
  const mistakes = patch.flatMap((operation, at) =>
    operationMistakes(operation).map((mistake) => ({
      text: `Operation ${at}: ${mistake}`,
      ...(ranges[at] ?? whole),
    })),
  );
  return { operations: mistakes.length === 0 ? (patch as Operation[]) : [], mistakes };
}

function failed(...mistakes: Mistake[]): CheckedPatch {
  return { operations: [], mistakes };
}

function operationMistakes(operation: unknown): string[] {
  if (typeof operation !== "object" || operation === null || Array.isArray(operation))
    return ["it must be an object."];
  const { op, path, from, value } = operation as Readonly<Record<string, unknown>>;
  const needsValue = op === "add" || op === "replace" || op === "test";
  const isKnown = typeof op === "string" && names.includes(op);
  return [
    !isKnown &&
      `"op" is ${JSON.stringify(op) ?? "missing"}; it must be one of ${names.join(", ")}.`,
    pointerMistake("path", path),
    (op === "move" || op === "copy") && pointerMistake("from", from),
    needsValue && value === undefined && `"value" is missing; ${op} needs one, which may be null.`,
    op === "move" &&
      typeof from === "string" &&
      typeof path === "string" &&
      path.startsWith(`${from}/`) &&
      "a value cannot be moved into itself.",
    Object.hasOwn(operation, "~") && `the member "~" is reserved for Truba.`,
  ].filter((mistake) => mistake !== false);
}

function pointerMistake(name: string, pointer: unknown): string | false {
  if (pointer === undefined) return `"${name}" is missing.`;
  if (typeof pointer !== "string") return `"${name}" must be a string.`;
  if (pointer !== "" && !pointer.startsWith("/"))
    return `"${name}" is ${JSON.stringify(pointer)}; a JSON Pointer is empty or begins with /.`;
  return (
    /~(?![01])/.test(pointer) && `"${name}" has a ~ that is neither ~0 (for ~) nor ~1 (for /).`
  );
}

function syntaxMistake(text: string, message: string): Mistake {
  const cause = message.replace(
    /,? ?(?:"[^]*" )?(?:in JSON )?(?:at position [^]*|is not valid JSON)$/,
    "",
  );
  // Browsers do not always report a position.
  const position = /position (\d+)/.exec(message)?.[1];
  if (position === undefined && !message.includes("end of"))
    return { text: `Not JSON: ${cause}.`, from: 0, to: text.length };
  const from = Number(position ?? text.length);
  const lines = text.slice(0, from).split("\n");
  const place = `line ${lines.length}, column ${(lines.at(-1) ?? "").length + 1}`;
  return { text: `Not JSON at ${place}: ${cause}.`, from, to: from + 1 };
}

const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},]|[^\s"[\]{},]+/g;

/** Where the elements of an array are in its text, which must be valid JSON. */
export function elementRanges(text: string): TextRange[] {
  const ranges: TextRange[] = [];
  let element: { from: number; to: number } | undefined;
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(jsonToken)) {
    if (token === "]" || token === "}") depth--;
    if (depth === 0 || (depth === 1 && token === ",")) element = undefined;
    else if (element === undefined) ranges.push((element = { from: index, to: index }));
    if (element !== undefined) element.to = index + token.length;
    if (token === "[" || token === "{") depth++;
  }
  return ranges;
}
