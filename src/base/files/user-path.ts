/**
 * Parses paths that users supply: typed, from a variable or file, or as a URL. Quotes, whitespace
 * and invisible characters (a Windows carriage return) are trimmed, and `~` is expanded. An obvious
 * mistake is rejected, since it would create a directory of that name in the working directory.
 *
 * An existing path is taken literally: earlier versions created such directories, and any name is
 * legal.
 */
import { existsSync, realpathSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { systemErrorCode } from "../errors.ts";
import { isUrl } from "../realm.ts";
import { bareText, quotePairs } from "./user-text.ts";
import { limits } from "../limits.ts";

/** A path, or a problem phrased to complete the sentence "it …". */
export type PathReading = { readonly path: string } | { readonly problem: string };

/** The parts of the system that affect path parsing. Tests replace them. */
export interface PathSurroundings {
  readonly platform: NodeJS.Platform;
  readonly home: () => string;
  readonly exists: (path: string) => boolean;
}

const machine: PathSurroundings = { platform: process.platform, home: homedir, exists: existsSync };

/** A function, because the first use of a locale takes about 15 ms. */
const range = (): string =>
  `must be a path of 1 to ${limits.pathMaxBytes.toLocaleString("en-US")} bytes`;

/** Invisible characters that would change a path. Joiners are allowed: some scripts need them. */
const invisible =
  /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060-\u206f\ufeff]/u;

/** Reads a path from text, or from a `file:` URL as text or object. Never throws. */
export function readPath(given: unknown, surroundings = machine): PathReading {
  const text = isUrl(given) ? given.href : given;
  if (typeof text !== "string") return { problem: `${range()}, or a file: URL` };
  if (text !== "" && surroundings.exists(text)) return { path: text };
  return intendedPath(text, surroundings);
}

/** A path that a later `chdir` does not affect. As for the system, `link/..` is the target's parent. */
export function absolutePath(path: string): string {
  const [, start, rest = ""] = /^(.*\/\.\.)(\/.*)?$/.exec(path) ?? [];
  if (start === undefined || !existsSync(start)) return resolve(path);
  return resolve(realpathSync.native(start) + rest);
}

/** An absolute path without symbolic links, as far as it exists. */
export function realPath(given: string): string {
  const path = absolutePath(given);
  try {
    return realpathSync.native(path);
  } catch {
    return dirname(path) === path ? path : join(realPath(dirname(path)), basename(path));
  }
}

/** Like `readPath`, but does not check whether the literal path exists. */
export function intendedPath(given: string, surroundings = machine): PathReading {
  const text = bareText(given);
  if (/^file:/i.test(text)) return fromUrl(text, surroundings);
  const problem = problemOf(text, surroundings.platform);
  if (problem !== undefined) return { problem };
  return text.startsWith("~") ? fromHome(text, surroundings) : { path: text };
}

function fromUrl(text: string, surroundings: PathSurroundings): PathReading {
  // `new URL("file:data")` is /data, but the user means a relative path.
  if (!/^file:\/\//i.test(text))
    return { problem: "must be a path, or a URL that begins with file:///" };
  if (/[?#]/.test(text))
    return { problem: "contains ? or #, which ends the path in a URL; write %3F or %23" };
  let path: string;
  try {
    path = fileURLToPath(text, { windows: surroundings.platform === "win32" });
  } catch (error) {
    return {
      problem: `is not a valid file URL on this system (${systemErrorCode(error) ?? "malformed"})`,
    };
  }
  const problem = problemOf(path, surroundings.platform);
  return problem === undefined ? { path } : { problem };
}

function fromHome(text: string, { home, platform }: PathSurroundings): PathReading {
  const rest = text.slice(1);
  if (rest !== "" && !rest.startsWith("/") && !(platform === "win32" && rest.startsWith("\\")))
    return { problem: "begins with ~NAME, which is not expanded; use ~/ or an absolute path" };
  let directory = "";
  try {
    directory = home();
  } catch {
    // The user has no entry in the system's user database.
  }
  if (directory === "") return { problem: "begins with ~, but this user has no home directory" };
  return { path: `${directory === "/" && rest !== "" ? "" : directory}${rest}` };
}

/** Explains why the text is unlikely to be an intended path, completing the sentence "it …". */
function problemOf(text: string, platform: NodeJS.Platform): string | undefined {
  if (text === "" || Buffer.byteLength(text) > limits.pathMaxBytes) return range();
  if (invisible.test(text))
    return 'contains an invisible character; if "\\t" was read as a tab, use "/" instead of "\\"';
  if (text.includes("\ufffd")) return "contains a character that is not valid UTF-8";
  if (text === ":memory:") return "is not a directory name";
  if (quotePairs.some(([open = "", close = ""]) => text.startsWith(open) || text.endsWith(close)))
    return "begins or ends with a quote";
  if (/^[a-z][a-z\d+.-]+:\/\//i.test(text)) return "is a URL, but not a file: URL";
  if (text.startsWith("-"))
    return 'begins with "-" like an option; write "./-…" if that is intended';
  if (/[,;]$|\s#(\s|$)/.test(text)) return "ends with a comma, a semicolon or a comment";
  if (/(^|[\\/])(undefined|null|NaN|\[object \w+\])([\\/]|$)/.test(text))
    return "appears to be built from a value that is unset or is not a string";
  if (
    /(^|[\\/])(\$\w+|\$\{[^}]*\}|\$\(.*\)|\{\{.*\}\}|<[^<>]*>|%\w+%|%[A-Za-z])([\\/]|$)/.test(text)
  )
    return "contains an unexpanded variable or placeholder";
  if (platform === "win32") return undefined;
  if (/^[a-z]:([\\/]|$)/i.test(text))
    return "begins with a Windows drive letter, but this system is not Windows";
  return text.includes("\\") ? 'contains a backslash; separate directories with "/"' : undefined;
}
