/**
 * Decides which writes of the log a standalone server makes on its event loop. For a small write to
 * a quick disk, the way to the log's thread and back takes about as long as the sync.
 */
import { limits } from "../limits.ts";
import type { Clock } from "../time/clock.ts";
import type { LogWrite } from "./log-file.ts";

/** The mean duration follows about this many writes. */
const meanCount = 16;
/** With fewer small commits in a row the server is busy, and has other work to do during a sync. */
const smallMinCount = 8;

export class QuickWrites {
  /** A disk must first prove quick, and so it must after a stall. */
  #meanMs = 2 * limits.inlineSyncMaxMs;
  #smallCount = 0;
  readonly #clock: Pick<Clock, "monotonicMs">;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  get isDiskQuick(): boolean {
    return this.#meanMs < limits.inlineSyncMaxMs;
  }

  /** Call it for each write. If true, the write must be timed, and may block while the disk is quick. */
  admits({ parts, syncs }: LogWrite): boolean {
    if (!syncs) return false;
    let bytes = 0;
    for (const { length } of parts) bytes += length;
    this.#smallCount = bytes > limits.inlineWriteMaxBytes ? 0 : this.#smallCount + 1;
    return this.#smallCount >= smallMinCount;
  }

  /** Returns the function to call when the write has succeeded. */
  begin(): () => void {
    const startMs = this.#clock.monotonicMs();
    return () => {
      this.#meanMs += (this.#clock.monotonicMs() - startMs - this.#meanMs) / meanCount;
    };
  }
}
