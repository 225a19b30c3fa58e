/**
 * The destination of log lines. A line that cannot be written (full device, closed pipe, stalled
 * reader) is dropped. The next successful write reports how many were lost.
 */
import { closeSync, constants, fstatSync, openSync, writeSync } from "node:fs";
import { systemErrorCode } from "../base/errors.ts";

/** A slow pipe reader gets this long, once; then lines are dropped until it reads again. */
const patienceMs = 20;

export class LogOutput {
  readonly #descriptor: number;
  /** The last line was written in part. */
  #cut = false;
  #lost = 0;

  /** Writes to an open file of the process: 2 is standard error. */
  constructor(descriptor: number) {
    this.#descriptor = unblocked(descriptor);
  }

  /** Writes the line before it returns, or loses it. Never throws. */
  write(line: string): void {
    if (this.#lost > 0 && !this.#put(lostLine(this.#lost))) {
      this.#lost++;
      return;
    }
    this.#lost = this.#put(line) ? 0 : 1;
  }

  #put(line: string): boolean {
    const bytes = Buffer.from(this.#cut ? `\n${line}` : line, "utf8");
    let patient = this.#lost === 0;
    let at = 0;
    while (at < bytes.length) {
      try {
        at += writeSync(this.#descriptor, bytes, at);
      } catch (error) {
        if (patient && systemErrorCode(error) === "EAGAIN") {
          patient = false;
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, patienceMs);
          continue;
        }
        this.#cut ||= at > 0;
        return false;
      }
    }
    this.#cut = false;
    return true;
  }
}

function lostLine(lost: number): string {
  const time = new Date().toISOString();
  const message = "lines of this log could not be written";
  return `${JSON.stringify({ level: "warn", time, pid: process.pid, lost, message })}\n`;
}

/**
 * Reopens a pipe as non-blocking, since an idle pager would otherwise stall the node. Linux only;
 * files and terminals are unchanged.
 */
function unblocked(descriptor: number): number {
  try {
    if (!fstatSync(descriptor).isFIFO()) return descriptor;
    const opened = openSync(
      `/proc/self/fd/${descriptor}`,
      constants.O_WRONLY | constants.O_NONBLOCK,
    );
    if (fstatSync(opened).isFIFO()) return opened;
    closeSync(opened);
  } catch {
    // Another system, or a pipe that belongs to another user: it is written as it is.
  }
  return descriptor;
}
