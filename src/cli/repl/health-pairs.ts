/** The lines of `queue stats --health` that show the queue's health. */
import { spanText } from "../../base/time/span-text.ts";
import { drainText, percentilesText, troubleOf } from "../../protocol/health-text.ts";
import type { QueueHealth } from "../../protocol/results/queue-results.ts";

export function healthPairs(health: QueueHealth): [string, string][] {
  const { oldestWaitMs, retrying, planned, recent, wait, run, error, longest } = health;
  const trouble = troubleOf(health);
  const pairs = {
    "oldest wait": spanText(oldestWaitMs),
    retrying: String(retrying),
    planned: String(planned),
    "last 5 min": `${recent.added} added, ${recent.done} done, ${recent.failed} failed, ${recent.dead} dead`,
    "common error": error && `${error.reason} (task ${error.task})`,
    "wait p50 / p95": wait && percentilesText(wait),
    "run p50 / p95": run && percentilesText(run),
    "longest run": longest && `${spanText(longest.runMs)} (task ${longest.task})`,
    backlog: drainText(health),
    warning: trouble && `the queue ${trouble.text}. ${trouble.advice}`,
  };
  return Object.entries(pairs).flatMap(([name, text]) => (text ? [[name, text]] : []));
}
