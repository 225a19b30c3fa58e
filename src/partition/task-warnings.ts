/** Logs what no worker can report, such as a task that a crash has killed. */
import type { Logger } from "../base/logger.ts";
import type { Clock } from "../base/time/clock.ts";
import type { TaskWarning } from "../machines/notices.ts";

/** A period has one line for each queue and event, up to a limit. One crash can kill thousands. */
const periodMs = 10_000;
const linesMaxCount = 10;

export class TaskWarnings {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #topics = new Set<string>();
  #periodEndsMs = -Infinity;
  #omittedCount = 0;

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  log(warnings: readonly TaskWarning[]): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#periodEndsMs) {
      this.#topics.clear();
      this.#periodEndsMs = nowMs + periodMs;
    }
    let loggedCount = 0;
    for (const { queue, task, what, why } of warnings) {
      const topic = `${queue} ${what}`;
      if (this.#topics.size >= linesMaxCount || this.#topics.has(topic)) continue;
      this.#topics.add(topic);
      const count = warnings.filter((each) => each.queue === queue && each.what === what).length;
      const others = count === 1 ? "" : `, like ${count - 1} more`;
      const omitted = this.#omittedCount > 0 && { tasksSinceTheLastLine: this.#omittedCount };
      const text = `task ${task} of queue "${queue}" ${what}${others}: ${why}`;
      this.#logger.warn({ queue, task, ...omitted }, text);
      this.#omittedCount = 0;
      loggedCount += count;
    }
    this.#omittedCount += warnings.length - loggedCount;
  }
}
