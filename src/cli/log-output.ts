/**
 * The destination of log lines. A line that cannot be written (full device, closed pipe, stalled
 * reader) is dropped. The next successful write reports how many were lost.
 */
import { closeSync, constants, fstatSync, openSync, writeSync } from "node:fs";
import { systemErrorCode } from "../base/errors.ts";

/** How long to wait, once, for a slow pipe reader. Then lines are dropped until it reads again. */
const slowReaderWaitMs = 20;

export class LogOutput {
  readonly #descriptor: number;
  /** Whether the last line was only partly written. */
  #isLineIncomplete = false;
  #lost = 0;

  /** `descriptor` is an open file descriptor, such as 2 for standard error. */
  constructor(descriptor: number) {
    this.#descriptor = reopenNonBlocking(descriptor);
  }

  /** Writes the line synchronously, or drops it. Never throws. */
  write(line: string): void {
    if (this.#lost > 0 && !this.#put(lostLine(this.#lost))) {
      this.#lost++;
      return;
    }
    this.#lost = this.#put(line) ? 0 : 1;
  }

  #put(line: string): boolean {
    const bytes = Buffer.from(this.#isLineIncomplete ? `\n${line}` : line, "utf8");
    let mayWait = this.#lost === 0;
    let at = 0;
    while (at < bytes.length) {
      try {
        at += writeSync(this.#descriptor, bytes, at);
      } catch (error) {
        if (mayWait && systemErrorCode(error) === "EAGAIN") {
          mayWait = false;
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, slowReaderWaitMs);
          continue;
        }
        this.#isLineIncomplete ||= at > 0;
        return false;
      }
    }
    this.#isLineIncomplete = false;
    return true;
  }
}

function lostLine(lost: number): string {
  const time = new Date().toISOString();
  const message = "dropped log lines that could not be written";
  return `${JSON.stringify({ level: "warn", time, pid: process.pid, lost, message })}\n`;
}

/**
 * Reopens a pipe as non-blocking, since an idle pager would otherwise stall the node. Linux only;
 * files and terminals are unchanged.
 */
function reopenNonBlocking(descriptor: number): number {
  try {
    if (!fstatSync(descriptor).isFIFO()) return descriptor;
    const opened = openSync(
      `/proc/self/fd/${descriptor}`,
      constants.O_WRONLY | constants.O_NONBLOCK,
    );
    if (fstatSync(opened).isFIFO()) return opened;
    closeSync(opened);
  } catch {
    // Not Linux, or the pipe belongs to another user: use the original descriptor.
  }
  return descriptor;
}
