/**
 * The stack that is stored with a failure: the error's name, message and first frames, and the same
 * for each of its causes.
 *
 *     TypeError: fetch failed
 *         at send (file:///app/mail.js:12:9)
 *     Caused by: Error [ECONNREFUSED]: connect ECONNREFUSED 10.0.0.7:25
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { causesOf, truncated } from "./reason.ts";

const errorsMaxCount = 4;
/** The reason has the whole message. */
const headMaxBytes = 200;
const indent = "    ";
const causedBy = "Caused by: ";

/** Returns `undefined` if the thrown value has no stack. Never throws. */
export function stackOf(thrown: unknown): string | undefined {
  try {
    if (!hasStack(thrown)) return undefined;
    const errors = new Set([thrown]);
    for (const error of errors)
      for (const cause of causesOf(error))
        if (hasStack(cause) && errors.size < errorsMaxCount) errors.add(cause);
    // Each error gets a share, since the last cause is often the one that matters.
    const maxBytes = Math.floor(limits.stackMaxBytes / errors.size) - causedBy.length - 1;
    return [...errors].map((error) => partOf(error, maxBytes)).join(`\n${causedBy}`);
  } catch {
    return undefined;
  }
}

/** Returns a request's truncated stack, or "" if it has none. Throws TrubaError BADVALUE. */
export function checkedStack({ stack = "", reason }: { stack?: string; reason?: string }): string {
  if (stack === "") return stack;
  if (reason === undefined) throw new TrubaError("BADVALUE", "a stack requires a reason");
  return truncated(stack, limits.stackMaxBytes);
}

/** The names and messages in a stack. */
export function withoutFrames(stack: string): string {
  return stack.replace(/^[ \t].*/gm, "");
}

/** Whether two stacks differ only in their names and messages. Stored rows depend on this. */
export function haveSameFrames(a: string, b: string): boolean {
  const head = /^[^ \t].*/gm;
  return a.replace(head, "") === b.replace(head, "");
}

type WithStack = Error & { readonly stack: string; readonly code?: unknown };

function hasStack(value: unknown): value is WithStack {
  const { stack, message } = Object(value) as Partial<Error>;
  return typeof stack === "string" && typeof message === "string";
}

function partOf({ name, message, code, stack }: WithStack, maxBytes: number): string {
  const label = typeof code === "string" ? `${name} [${code}]` : name;
  const head = truncated(`${label}: ${message}`, headMaxBytes).replace(/\s+/g, " ");
  // An error that was rebuilt from a stored stack has its causes in that text.
  const lines = stack.split("\n").flatMap((line) => {
    if (line.startsWith(causedBy)) return line;
    return isFrame(line) ? indent + line.trim() : [];
  });
  const whole = [head, ...lines].join("\n");
  const part = truncated(whole, maxBytes);
  const lastBreak = part.lastIndexOf("\n");
  return part === whole || lastBreak === head.length ? part : part.slice(0, lastBreak);
}

/** Recognizes the frames of V8 and those of Firefox and Safari, except Node's and Truba's. */
function isFrame(line: string): boolean {
  return (
    /^\s+at |^[^@]*@.*:\d+:\d+$/.test(line) && !/[ (]node:|node_modules[\\/]truba[\\/]/.test(line)
  );
}
