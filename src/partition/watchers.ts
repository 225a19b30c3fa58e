/**
 * Blocking reads on this replica that wait for an event of a queue or task, or for a workflow
 * run. A watcher is only woken, and reads again after the turn's entries are applied. So a
 * wake-up caused by a group that is later rolled back is harmless.
 */
import type { ErrorOutcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { RunName } from "../machines/workflows/run-errors.ts";

export interface Watcher {
  /** The name of a queue, {@link subjectOfRun} or {@link subjectOfOutput}. */
  readonly subject: string;
  /** The task to watch, or 0 for any event of the subject. */
  readonly task: number;
  /** Called while an operation is applied, so it must not read yet. A `refusal` ends the wait. */
  wake(refusal?: ErrorOutcome): void;
}

export class Watchers {
  /** The watchers, indexed by subject and then by task. */
  readonly #watchers = new Map<string, Map<number, Set<Watcher>>>();
  /** Whether the state was replaced while watchers were waiting. */
  isStale = false;

  attachTo({ queues, workflows }: MachineStack): void {
    this.isStale = this.#watchers.size > 0;
    queues.watch((queue, task) => {
      if (this.#watchers.size === 0) return;
      const byTask = this.#watchers.get(queue);
      if (byTask === undefined) return;
      const woken = task === undefined ? byTask.keys() : [0, task];
      for (const key of woken) wake(byTask.get(key));
    });
    const wakeReaders = (run: RunName): void =>
      wake(this.#watchers.get(subjectOfOutput(run))?.get(0));
    workflows.watchOutput(wakeReaders);
    workflows.watch((run) => {
      wake(this.#watchers.get(subjectOfRun(run))?.get(0));
      wakeReaders(run);
    });
  }

  enter(watcher: Watcher): void {
    const { subject, task } = watcher;
    const byTask = this.#watchers.get(subject) ?? new Map<number, Set<Watcher>>();
    this.#watchers.set(subject, byTask.set(task, (byTask.get(task) ?? new Set()).add(watcher)));
  }

  leave(watcher: Watcher): void {
    const byTask = this.#watchers.get(watcher.subject);
    const watchers = byTask?.get(watcher.task);
    watchers?.delete(watcher);
    if (watchers?.size === 0) byTask?.delete(watcher.task);
    if (byTask?.size === 0) this.#watchers.delete(watcher.subject);
  }

  wakeAll(refusal?: ErrorOutcome): void {
    this.isStale = false;
    for (const byTask of this.#watchers.values())
      for (const watchers of byTask.values()) wake(watchers, refusal);
  }
}

/** The subject of a workflow run. It cannot collide with a queue name, which has no spaces. */
export function subjectOfRun({ workflow, id }: RunName): string {
  return `${workflow} ${id}`;
}

/** The subject of a run's events, which do not concern those who wait for its result. */
export function subjectOfOutput(run: RunName): string {
  return ` ${subjectOfRun(run)}`;
}

function wake(watchers: Iterable<Watcher> = [], refusal?: ErrorOutcome): void {
  for (const watcher of watchers) watcher.wake(refusal);
}
