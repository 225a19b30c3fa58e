/**
 * Parses untrusted JSON text, and checks its size and depth first. `JSON.parse` accepts any depth,
 * so code that later walks the value could overflow the stack.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { isFiniteJson } from "./json-value.ts";
import type { Json } from "../base/json.ts";

/**
 * `what` names the text in errors. Throws TrubaError BADJSON, or TOOLARGE beyond `documentMaxBytes`
 * or `documentDepthMaxCount` (plus two levels for a patch). `__proto__` is an ordinary member.
 */
export function parseJson(text: string, what: string): Json {
  const maxBytes = limits.documentMaxBytes;
  if (text.length > maxBytes)
    throw new TrubaError(
      "TOOLARGE",
      `${what} is ${text.length} characters; the limit is ${maxBytes} (documentMaxBytes)`,
    );
  const max = limits.documentDepthMaxCount + patchLevels;
  if (isDeeper(text, max))
    throw new TrubaError(
      "TOOLARGE",
      `${what} nests deeper than ${max} levels (documentDepthMaxCount)`,
    );
  let value: Json;
  try {
    value = JSON.parse(text) as Json;
  } catch (error) {
    const { message } = error as Error;
    throw new TrubaError("BADJSON", `${what} is not JSON: ${message}${causeOf(text)}`);
  }
  if (mayBeInfinite.test(text) && !isFiniteJson(value))
    throw new TrubaError("BADJSON", `${what} contains a number that is too large for a double`);
  return value;
}

/** A hint for common prefixes that the parser's message does not explain. */
function causeOf(text: string): string {
  if (text.startsWith("\ufeff")) return "; it begins with a byte-order mark";
  return /^\s*(?:\/[/*]|#)/.test(text) ? "; it begins with a comment, and JSON has none" : "";
}

/**
 * The first duplicate name within an object, or `undefined`. Parsing would keep only its last value
 * (RFC 7493 §2.3). The text must be JSON.
 */
export function repeatedName(text: string): string | undefined {
  const outer: Set<string>[] = [];
  let names = new Set<string>();
  for (const [token, colon] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?|[{}]/gs)) {
    if (token === "{") {
      outer.push(names);
      names = new Set();
    } else if (token === "}") names = outer.pop() ?? names;
    else if (colon !== undefined) {
      const name = JSON.parse(token.slice(0, -colon.length)) as string;
      if (names.has(name)) return name;
      names.add(name);
    }
  }
  return undefined;
}

/**
 * The first number that does not survive a round trip through an IEEE 754 double (RFC 8259 §6), or
 * `undefined`. `0.1` and `1.0` survive; `12345678901234567890` and `1e400` do not. The text must be
 * JSON. A long form is a fraction as C prints a double, such as `0.10000000000000001` for 0.1.
 */
export function inexactNumber(text: string, acceptsLongForms = false): string | undefined {
  if (!mayBeInexact.test(text)) return undefined;
  // Strings are matched as whole tokens, so digits inside them are not mistaken for numbers.
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/gs)) {
    if (token.startsWith('"') || (token.length <= exactDigits && /^-?\d+(?:\.\d+)?$/.test(token)))
      continue;
    const number = Number(token);
    if (!Number.isFinite(number)) return token;
    const shortest = String(number);
    if (token === shortest || isSameDecimal(token, shortest)) continue;
    const mayBeLong = acceptsLongForms && /[.eE]/.test(token);
    if (!mayBeLong || !isSameDecimal(token, number.toPrecision(exactDigits + 2))) return token;
  }
  return undefined;
}

/** Throws TrubaError BADVALUE, citing `what`, if the text has an {@link inexactNumber}. */
export function refuseInexact(text: string, what: string, acceptsLongForms = false): void {
  // Every value that is read comes here.
  const inexact = mayBeInexact.test(text) ? inexactNumber(text, acceptsLongForms) : undefined;
  if (inexact === undefined) return;
  const digits =
    inexact.length > shownDigitsMaxCount ? `${inexact.slice(0, shownDigitsMaxCount)}…` : inexact;
  throw new TrubaError(
    "BADVALUE",
    `${what} has the number ${digits}, which would become ${Number(inexact)}; send it as a string`,
  );
}

const shownDigitsMaxCount = 60;

/** Only a number with more than 15 digits, or an exponent of three, can be inexact. */
const mayBeInexact = /(?:^|[:,[])\s*-?(?:[\d.]{16}|[\d.]+[eE][+-]?\d{3})/;

/** A plain decimal of up to this length always round-trips, because a double holds 15 digits. */
const exactDigits = 15;

function isSameDecimal(a: string, b: string): boolean {
  const left = decimalOf(a);
  const right = decimalOf(b);
  return (
    left.digits === right.digits &&
    (left.digits === "" || (left.exponent === right.exponent && left.negative === right.negative))
  );
}

interface Decimal {
  readonly negative: boolean;
  /** The significant digits, without leading or trailing zeros. Empty for zero. */
  readonly digits: string;
  /** The decimal exponent of the first digit. */
  readonly exponent: number;
}

function decimalOf(text: string): Decimal {
  const [mantissa = "", power = "0"] = text.toLowerCase().split("e");
  const negative = mantissa.startsWith("-");
  const [whole = "", fraction = ""] = mantissa.replace("-", "").split(".");
  const all = whole + fraction;
  const digits = all.replace(/^0+/, "");
  const exponent = whole.length - (all.length - digits.length) + Number(power);
  let { length } = digits;
  // A regular expression would take quadratic time on runs of zeros.
  while (length > 0 && digits.charCodeAt(length - 1) === zero) length--;
  return { negative, digits: digits.slice(0, length), exponent };
}

function isDeeper(text: string, max: number): boolean {
  // Most texts are too short to be too deep.
  if (text.length <= max) return false;
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === quote) {
      at = endOfString(text, at);
    } else if (code === openBracket || code === openBrace) {
      depth++;
      if (depth > max) return true;
    } else if (code === closeBracket || code === closeBrace) depth--;
  }
  return false;
}

/** The index of the closing quote of the string at `start`, or the end of the text. */
function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let slashes = 0;
    while (text.charCodeAt(at - 1 - slashes) === backslash) slashes++;
    if (slashes % 2 === 0) return at;
  }
  return text.length;
}

/** A patch nests its values two levels deep: in an operation, inside the array of operations. */
const patchLevels = 2;

/** Only text that matches this pattern can contain a number above 1.8e308. */
const mayBeInfinite = /\d[eE]|\d{300}/;

const zero = 0x30;
const quote = 0x22;
const backslash = 0x5c;
const openBracket = 0x5b;
const closeBracket = 0x5d;
const openBrace = 0x7b;
const closeBrace = 0x7d;
