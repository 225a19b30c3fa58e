/**
 * The REPL's history, stored in a private file with the newest line last. Lines that contain a
 * token or start with a space are never saved. File errors are ignored.
 */
import * as fs from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import { retryWhileBusySync } from "../../base/files/busy-file.ts";

const keptMaxCount = 1_000;
const lineMaxBytes = 4_096;
/** Lines are appended one at a time. Above this size, the file is compacted when it is opened. */
const fileMaxBytes = 1_048_576;

const ownerOnly = 0o600;

/** `$XDG_STATE_HOME/truba/repl_history`, by default in `~/.local/state` (XDG Base Directory). */
export function historyPath(environment: Readonly<Record<string, string | undefined>>): string {
  const given = environment["XDG_STATE_HOME"] ?? "";
  // The specification requires ignoring a relative path.
  const state = isAbsolute(given) ? given : join(homedir(), ".local", "state");
  return join(state, "truba", "repl_history");
}

/** Whether a line may be saved in the history. */
export function isKept(line: string): boolean {
  if (line === "" || /^\s/.test(line) || Buffer.byteLength(line) > lineMaxBytes) return false;
  return !/\p{Cc}/u.test(line) && !/(^|\s)auth(\s|$)/i.test(line);
}

export class LineHistory {
  readonly maxCount = keptMaxCount;
  /** The lines of earlier sessions, oldest first. */
  readonly lines: readonly string[];
  readonly #path: string | undefined;

  private constructor(path: string | undefined, lines: readonly string[]) {
    this.#path = path;
    this.lines = lines;
  }

  /** Reads the file, and restricts its permissions to the owner. */
  static open(path: string): LineHistory {
    try {
      fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      const file = fs.openSync(path, "a+", ownerOnly);
      try {
        fs.fchmodSync(file, ownerOnly);
        const text = fs.readFileSync(file, "utf8");
        const kept = text.split("\n").filter(isKept).slice(-keptMaxCount);
        if (Buffer.byteLength(text) > fileMaxBytes) replace(path, kept);
        return new LineHistory(path, kept);
      } finally {
        fs.closeSync(file);
      }
    } catch {
      return new LineHistory(undefined, []);
    }
  }

  /** Saves a line, unless {@link isKept} excludes it. */
  add(line: string): void {
    if (this.#path === undefined || !isKept(line)) return;
    try {
      fs.appendFileSync(this.#path, `${line}\n`, { mode: ownerOnly });
    } catch {
      // The disk is full or the directory was deleted. The line stays in the in-memory history.
    }
  }
}

/** Replaces the file atomically, so that a crash leaves either the old file or the new one. */
function replace(path: string, lines: readonly string[]): void {
  const fresh = `${path}.${process.pid}`;
  fs.writeFileSync(fresh, lines.map((line) => `${line}\n`).join(""), { mode: ownerOnly });
  retryWhileBusySync(() => fs.renameSync(fresh, path));
}
