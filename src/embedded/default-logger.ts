/**
 * The log of an embedded node without the option `logger`. It shares standard error with the
 * application, so it omits what needs no action, and limits repeats.
 */
import { consoleLogger } from "../base/console-logger.ts";
import { limits } from "../base/limits.ts";
import { type Logger, silentLogger } from "../base/logger.ts";
import { isRoutine } from "../base/routine-warnings.ts";
import type { Clock } from "../base/time/clock.ts";

export function defaultLogger(clock: Clock, output: Logger = consoleLogger): Logger {
  // Each level has its own limit, so that warnings cannot crowd out an error.
  const limited = (level: "warn" | "error"): Logger["warn"] => {
    const repeats = new RepeatLimit(clock);
    let omittedLines = 0;
    return (fields, message) => {
      if (isRoutine(fields, message)) return;
      if (repeats.admits(message)) {
        output[level](omittedLines === 0 ? fields : { ...fields, omittedLines }, message);
        omittedLines = 0;
      } else omittedLines++;
    };
  };
  return { ...silentLogger, warn: limited("warn"), error: limited("error") };
}

class RepeatLimit {
  readonly #clock: Clock;
  /** The lines of this period, by their message without its numbers. */
  readonly #counts = new Map<string, number>();
  #endMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  admits(message: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#endMs) {
      this.#counts.clear();
      this.#endMs = nowMs + limits.defaultLogPeriodMs;
    }
    const key = message.replaceAll(/\d[\d,.]*/g, "");
    const count = this.#counts.get(key) ?? 0;
    if (count >= limits.defaultLogRepeatsMaxCount) return false;
    if (count === 0 && this.#counts.size >= limits.defaultLogMessagesMaxCount) return false;
    this.#counts.set(key, count + 1);
    return true;
  }
}
