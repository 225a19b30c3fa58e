/**
 * Graceful shutdown on a signal: requests in flight complete durably, and the exit code is 0.
 *
 * One Ctrl-C can arrive twice: the terminal signals all its processes, and npm forwards the signal.
 * systemd is similar. So a repeat within a second is ignored; a later signal forces an exit.
 */
import type { Logger } from "../base/logger.ts";

const sameSignalMs = 1_000;
const progressLogEveryMs = 1_000;
const forcedExitCode = 1;

export interface StopProgress {
  /** Announces a wait. */
  readonly waitFor: (text: string) => void;
  /** The time until the process exits anyway. */
  readonly remainingMs: () => number;
}

/** Stops the node and returns the exit code. */
export type GracefulStop = (progress: StopProgress) => Promise<number>;

export class StopSignals {
  readonly #logger: Logger;
  readonly #timeoutMs: number;
  #stop: GracefulStop | undefined;
  #firstMs: number | undefined;
  #waitsFor = "";

  /** Installs the signal handlers. `timeoutMs` limits how long a shutdown may take. */
  constructor(logger: Logger, timeoutMs: number) {
    this.#logger = logger;
    this.#timeoutMs = timeoutMs;
    // PID 1 in a container ignores signals without a handler. A closed terminal sends SIGHUP.
    for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const)
      process.on(signal, () => void this.#signalled(signal));
  }

  /** Sets the shutdown procedure. Until it is set, a signal exits the process immediately. */
  setStopProcedure(stop: GracefulStop): void {
    this.#stop = stop;
  }

  /** Stops as a signal would, unless a stop is under way. */
  stop(): void {
    if (this.#firstMs === undefined) void this.#signalled(undefined);
  }

  async #signalled(signal: NodeJS.Signals | undefined): Promise<void> {
    const nowMs = performance.now();
    if (this.#firstMs !== undefined) {
      if (nowMs - this.#firstMs < sameSignalMs) return;
      this.#logger.warn(
        { signal, ...this.#unfinished },
        "received a second signal; exiting immediately",
      );
      process.exit(forcedExitCode);
    }
    this.#firstMs = nowMs;
    if (this.#stop === undefined) {
      this.#logger.info({ signal }, "stopped before the node was ready");
      process.exit(0);
    }
    this.#logger.info({ signal }, "stopping");
    setInterval(() => this.#logger.info(this.#unfinished, "still stopping"), progressLogEveryMs);
    setTimeout(() => {
      const fields = { timeoutMs: this.#timeoutMs, ...this.#unfinished };
      this.#logger.error(fields, "shutdown timed out");
      process.exit(forcedExitCode);
    }, this.#timeoutMs);
    const progress: StopProgress = {
      waitFor: (text) => (this.#waitsFor = text),
      remainingMs: () => Math.max(0, nowMs + this.#timeoutMs - performance.now()),
    };
    process.exit(await this.#stop(progress));
  }

  get #unfinished(): { waitsFor: string } {
    return { waitsFor: this.#waitsFor };
  }
}
