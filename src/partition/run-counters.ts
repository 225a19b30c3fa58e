/**
 * Counts workflow runs that start and end in the partitions that this node leads. Only leaders
 * count, so the counts of all nodes can be summed, and replaying the log after a restart counts
 * nothing twice.
 */
import type { RunEvent } from "../machines/workflows/run-events.ts";

export class RunCounters {
  readonly #byWorkflow = new Map<string, Record<RunEvent, number>>();

  get workflows(): Iterable<string> {
    return this.#byWorkflow.keys();
  }

  of(workflow: string): Record<RunEvent, number> {
    return this.#byWorkflow.get(workflow) ?? { started: 0, done: 0, failed: 0, cancelled: 0 };
  }

  forget(workflow: string): void {
    this.#byWorkflow.delete(workflow);
  }

  add(workflow: string, event: RunEvent): void {
    const counts = this.of(workflow);
    counts[event]++;
    this.#byWorkflow.set(workflow, counts);
  }
}
