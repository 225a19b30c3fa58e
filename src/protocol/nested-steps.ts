/** Orders a run's steps for display. */
import type { RunStep } from "./verbs/workflow-fields.ts";

export interface NestedStep extends RunStep {
  /** The number of scopes around it. */
  readonly depth: number;
}

/** Puts the calls of each scope right after it. Parallel scopes interleave them in the history. */
export function nestedSteps(steps: readonly RunStep[]): NestedStep[] {
  const scopes = new Map<string | undefined, RunStep>();
  const members = new Map<RunStep | undefined, RunStep[]>([[undefined, []]]);
  for (const step of steps) {
    members.get(scopes.get(step.scope))?.push(step);
    if (step.type !== "scope") continue;
    scopes.set(step.name, step);
    members.set(step, []);
  }
  const within = (scope: RunStep | undefined, depth: number): NestedStep[] =>
    (members.get(scope) ?? []).flatMap((step) => [{ ...step, depth }, ...within(step, depth + 1)]);
  return within(undefined, 0);
}

/** What a run's `waitsFor` means. Until that ends, its steps wait too. */
export const obstacleTexts = {
  group: "its turn in its group",
  children: "its cancelled children, before it goes back",
} as const;

/** What ends a cancel's wait for a call of this type. `grace` is how a user gives that option. */
export function cancelRemedy(type: RunStep["type"], grace: string): string {
  if (type === "child") return "the child run needs a worker of its workflow";
  if (type === "undo") return "an undo runs until it succeeds or has used all its attempts";
  return `to limit the wait, cancel again with ${grace}`;
}

/** Whether the run waits for this call. Of an open scope, it awaits only the deadline. */
export function isAwaited({ state, type, untilMs }: RunStep): boolean {
  return state === "waiting" && (type !== "scope" || untilMs !== undefined);
}
