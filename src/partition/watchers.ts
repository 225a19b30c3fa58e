/**
 * Blocking reads on this replica that wait for an event of a queue or task, or for a workflow
 * run. A watcher is only woken, and reads again after the turn's entries are applied. So a
 * wake-up caused by a group that is later rolled back is harmless.
 */
import { YoungMap } from "../base/young-map.ts";
import type { ErrorOutcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { RunName } from "../machines/workflows/run-errors.ts";

export interface Watcher {
  /** The name of a queue, the names of a question, {@link subjectOfRun} or {@link outputSubject}. */
  readonly subject: string;
  /** The number of the task or run to watch, or 0 for any event of the subject. */
  readonly item: number;
  /** Called while an operation is applied, so it must not read yet. A `refusal` ends the wait. */
  wake(refusal?: ErrorOutcome): void;
}

export class Watchers {
  /** The watchers, indexed by subject and then by item. */
  readonly #watchers = new YoungMap<string, Map<number, Set<Watcher>>>();
  /** Whether the state was replaced while watchers were waiting. */
  isStale = false;

  attachTo({ queues, workflows }: MachineStack): void {
    this.isStale = this.#watchers.size > 0;
    queues.watch((queue, task) => {
      if (this.#watchers.size === 0) return;
      const byItem = this.#watchers.get(queue);
      if (byItem === undefined) return;
      const woken = task === undefined ? byItem.keys() : [0, task];
      for (const key of woken) wake(byItem.get(key));
    });
    const wakeReaders = (run: number): void => wake(this.#watchers.get(outputSubject)?.get(run));
    workflows.questions.onChange = (names) => wake(this.#watchers.get(names)?.get(0));
    workflows.watchOutput(wakeReaders);
    workflows.watch((run, number) => {
      wake(this.#watchers.get(subjectOfRun(run))?.get(0));
      wakeReaders(number);
    });
  }

  enter(watcher: Watcher): void {
    const { subject, item } = watcher;
    const byItem = this.#watchers.get(subject) ?? new Map<number, Set<Watcher>>();
    this.#watchers.set(subject, byItem.set(item, (byItem.get(item) ?? new Set()).add(watcher)));
  }

  leave(watcher: Watcher): void {
    const byItem = this.#watchers.get(watcher.subject);
    const watchers = byItem?.get(watcher.item);
    watchers?.delete(watcher);
    if (watchers?.size === 0) byItem?.delete(watcher.item);
    if (byItem?.size === 0) this.#watchers.delete(watcher.subject);
  }

  wakeAll(refusal?: ErrorOutcome): void {
    this.isStale = false;
    for (const byItem of this.#watchers.values())
      for (const watchers of byItem.values()) wake(watchers, refusal);
  }
}

/** The subject of a workflow run. It cannot collide with a queue name, which has no spaces. */
export function subjectOfRun({ workflow, id }: RunName): string {
  return `${workflow} ${id}`;
}

/** The subject of the events of all runs, which do not concern those who wait for a result. */
export const outputSubject = " ";

function wake(watchers: Iterable<Watcher> = [], refusal?: ErrorOutcome): void {
  for (const watcher of watchers) watcher.wake(refusal);
}
