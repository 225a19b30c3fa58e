/**
 * Graceful shutdown on a signal: requests in flight are answered and made durable; exit code 0.
 *
 * One Ctrl-C can arrive twice: the terminal signals all its processes, and npm forwards the signal.
 * systemd is similar. So a repeat within a second is ignored; a later signal forces an exit.
 */
import type { Logger } from "../base/logger.ts";

const sameSignalMs = 1_000;
const tellAgainMs = 1_000;
const endedEarlyExitCode = 1;

/** Stops the node and returns the exit code. Announces each wait through `waitFor`. */
export type OrderlyStop = (waitFor: (text: string) => void) => Promise<number>;

export class StopSignals {
  readonly #logger: Logger;
  readonly #timeoutMs: number;
  #stop: OrderlyStop | undefined;
  #firstMs: number | undefined;
  #waitsFor = "";

  /** Listens from now on. `timeoutMs`: how long a stop may take. */
  constructor(logger: Logger, timeoutMs: number) {
    this.#logger = logger;
    this.#timeoutMs = timeoutMs;
    // A container's first process gets signals only if it listens. A closed terminal sends SIGHUP.
    for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const)
      process.on(signal, () => void this.#signalled(signal));
  }

  /** How to stop once there is something to be stopped; before that the process just ends. */
  stopBy(stop: OrderlyStop): void {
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
      this.#logger.warn({ signal, ...this.#unfinished }, "ended at once by another signal");
      process.exit(endedEarlyExitCode);
    }
    this.#firstMs = nowMs;
    if (this.#stop === undefined) {
      this.#logger.info({ signal }, "stopped before the node was ready");
      process.exit(0);
    }
    this.#logger.info({ signal }, "stopping");
    setInterval(() => this.#logger.info(this.#unfinished, "still stopping"), tellAgainMs);
    setTimeout(() => {
      const fields = { timeoutMs: this.#timeoutMs, ...this.#unfinished };
      this.#logger.error(fields, "the stop took too long");
      process.exit(endedEarlyExitCode);
    }, this.#timeoutMs);
    process.exit(await this.#stop((text) => (this.#waitsFor = text)));
  }

  get #unfinished(): { waitsFor: string } {
    return { waitsFor: this.#waitsFor };
  }
}
