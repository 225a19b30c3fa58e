/** Reports the starts and ends of runs for metrics. These events are not replicated state. */
import type { UndoList } from "../../state/undo-list.ts";

export const runEnds = ["done", "failed", "cancelled"] as const;
/** `expired` is a removal by `keepFailed`. Only it comes with the id of its run. */
export type RunEvent = "started" | "expired" | (typeof runEnds)[number];

export class RunEvents {
  /** Called during apply. `deleted` is about the workflow itself. */
  listener: ((workflow: string, event: RunEvent | "deleted", id: string) => void) | undefined;
  readonly #undo: UndoList;

  constructor(undo: UndoList) {
    this.#undo = undo;
  }

  /** An event in a group is reported only if the group commits. */
  report(workflow: string, event: RunEvent | "deleted", id = ""): void {
    const settle = (): void => this.listener?.(workflow, event, id);
    if (this.#undo.active) this.#undo.note({ undo() {}, settle }, 0, 0);
    else settle();
  }
}
