/**
 * Counts workflow runs that start and end in the partitions that this node leads. Only leaders
 * count, so the counts of all nodes can be summed, and replaying the log after a restart counts
 * nothing twice.
 */
import type { Logger } from "../base/logger.ts";
import type { RunName } from "../machines/workflows/run-errors.ts";
import type { RunEvent } from "../machines/workflows/run-events.ts";
import { runText } from "../protocol/workflow-names.ts";

export class RunCounters {
  readonly #byWorkflow = new Map<string, Record<RunEvent, number>>();

  get workflows(): Iterable<string> {
    return this.#byWorkflow.keys();
  }

  of(workflow: string): Record<RunEvent, number> {
    return (
      this.#byWorkflow.get(workflow) ?? { started: 0, done: 0, failed: 0, cancelled: 0, expired: 0 }
    );
  }

  forget(workflow: string): void {
    this.#byWorkflow.delete(workflow);
  }

  /** Call it before {@link add}. Logs a workflow's first expiry; an outage can cause thousands. */
  maybeWarnOfExpiry(run: RunName, logger: Logger): void {
    if (this.of(run.workflow).expired > 0) return;
    const text = `keepFailed has removed ${runText(run)}; the metric truba_workflow_runs_expired_total counts further ones`;
    // The application's logger must not run during apply.
    queueMicrotask(() => logger.warn({ ...run }, text));
  }

  add(workflow: string, event: RunEvent): void {
    const counts = this.of(workflow);
    counts[event]++;
    this.#byWorkflow.set(workflow, counts);
  }
}
