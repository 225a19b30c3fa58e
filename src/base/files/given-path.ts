/**
 * Paths as users give them: typed, from a variable or file, or as a URL. Quotes, blanks and
 * invisible characters (a Windows carriage return) are trimmed, and `~` is expanded. An obvious
 * mistake is refused, since it would become a folder of that name in the working directory.
 *
 * An existing path is taken literally: earlier versions made such folders, and any name is legal.
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { fileURLToPath } from "node:url";
import { systemErrorCode } from "../errors.ts";
import { bareText, quotePairs } from "./given-text.ts";
import { limits } from "../limits.ts";

/** A path, or why there is none: to finish "it …". */
export type PathReading = { readonly path: string } | { readonly problem: string };

/** The machine, as far as paths depend on it; tests bring others. */
export interface PathSurroundings {
  readonly platform: NodeJS.Platform;
  readonly home: () => string;
  readonly exists: (path: string) => boolean;
}

const machine: PathSurroundings = { platform: process.platform, home: homedir, exists: existsSync };

const range = `must be a path of 1 to ${limits.pathMaxBytes.toLocaleString("en-US")} bytes`;

/** Invisible characters that would name another folder. Joiners stay: some scripts need them. */
const invisible =
  /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060-\u206f\ufeff]/u;

/** Reads a path from text, or from a `file:` URL as text or object. Never throws. */
export function readPath(given: unknown, surroundings = machine): PathReading {
  const text = isUrl(given) ? given.href : given;
  if (typeof text !== "string") return { problem: `${range}, or a file: URL` };
  if (text !== "" && surroundings.exists(text)) return { path: text };
  return meantPath(text, surroundings);
}

/** As `readPath`, without checking whether the literal path exists. */
export function meantPath(given: string, surroundings = machine): PathReading {
  const text = bareText(given);
  if (/^file:/i.test(text)) return fromUrl(text, surroundings);
  const problem = problemOf(text, surroundings.platform);
  if (problem !== undefined) return { problem };
  return text.startsWith("~") ? fromHome(text, surroundings) : { path: text };
}

/** URLs of other realms (the sandbox of a test runner) are no instances of ours. */
function isUrl(given: unknown): given is URL {
  return (
    typeof given === "object" &&
    given !== null &&
    "href" in given &&
    typeof given.href === "string" &&
    "protocol" in given
  );
}

function fromUrl(text: string, surroundings: PathSurroundings): PathReading {
  // `new URL("file:data")` is /data, but the user means a relative path.
  if (!/^file:\/\//i.test(text))
    return { problem: "must be a path, or a URL that begins with file:///" };
  if (/[?#]/.test(text))
    return { problem: "has a ? or #, which ends the path of a URL; write %3F or %23" };
  let path: string;
  try {
    path = fileURLToPath(text, { windows: surroundings.platform === "win32" });
  } catch (error) {
    return { problem: `is no URL of a file here (${systemErrorCode(error) ?? "malformed"})` };
  }
  const problem = problemOf(path, surroundings.platform);
  return problem === undefined ? { path } : { problem };
}

function fromHome(text: string, { home, platform }: PathSurroundings): PathReading {
  const rest = text.slice(1);
  if (rest !== "" && !rest.startsWith("/") && !(platform === "win32" && rest.startsWith("\\")))
    return { problem: "begins with ~ and a name; only ~ alone stands for a home directory here" };
  let directory = "";
  try {
    directory = home();
  } catch {
    // A user that the system does not know.
  }
  if (directory === "") return { problem: "begins with ~, and this user has no home directory" };
  return { path: `${directory === "/" && rest !== "" ? "" : directory}${rest}` };
}

/** Why the text names nothing that can be meant; completes "it …". */
function problemOf(text: string, platform: NodeJS.Platform): string | undefined {
  if (text === "" || Buffer.byteLength(text) > limits.pathMaxBytes) return range;
  if (invisible.test(text))
    return 'has an invisible character in it; where "\\t" is read as a tab, write "/" for "\\"';
  if (text.includes("\ufffd")) return "has a character that was no UTF-8";
  if (text === ":memory:") return "names no folder";
  if (quotePairs.some(([open = "", close = ""]) => text.startsWith(open) || text.endsWith(close)))
    return "has a quote at one of its ends";
  if (/^[a-z][a-z\d+.-]+:\/\//i.test(text)) return "is the URL of something else than a file";
  if (text.startsWith("-"))
    return 'begins with "-", as an option does; write "./-…" if it is meant';
  if (/[,;]$| #( |$)/.test(text)) return "has a comma, semicolon or comment behind it";
  if (/(^|[\\/])(undefined|null|NaN|\[object \w+\])([\\/]|$)/.test(text))
    return "was made from a value that is not set, or is no text";
  if (
    /(^|[\\/])(\$\w+|\$\{[^}]*\}|\$\(.*\)|\{\{.*\}\}|<[^<>]*>|%\w+%|%[A-Za-z])([\\/]|$)/.test(text)
  )
    return "has a variable or placeholder in it, which nobody replaces here";
  if (platform === "win32") return undefined;
  if (/^[a-z]:([\\/]|$)/i.test(text)) return "names a drive of Windows; there are none here";
  return text.includes("\\") ? 'has a backslash in it; write "/" between folders' : undefined;
}
