/**
 * Starts and ends of runs in the partitions that this node leads. So the counts of all nodes add
 * up, and the replay of the log after a restart counts nothing again.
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

  add(workflow: string, event: RunEvent): void {
    const counts = this.of(workflow);
    counts[event]++;
    this.#byWorkflow.set(workflow, counts);
  }
}
