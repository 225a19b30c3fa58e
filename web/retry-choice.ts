/** Decides which calls the console's retry dialog offers, and names them. */
import { type DryRun, isSameRun } from "../src/protocol/retry-preview.ts";
import type { ResponseOf } from "../src/protocol/verbs/requests.ts";
import type { RunStep } from "../src/protocol/verbs/workflow-fields.ts";

type Run = Pick<ResponseOf<"workflow.get">, "workflow" | "id" | "steps" | "failedCalls">;

/** A retry's options. Calls are named by {@link labelOf}. */
export interface RetryChoice {
  readonly only?: readonly string[] | undefined;
  readonly from?: string | undefined;
  readonly force?: boolean | undefined;
}

/** A dry run, or the message of its refusal. */
export type Preview = DryRun | string;

/** The name with its type, which no other call of the run has. */
export function labelOf({ type, name }: Pick<RunStep, "type" | "name">): string {
  return `${type === "map" || type === "item" ? "scope" : type}:${name}`;
}

/** The calls that can be ticked, with the failed ones first. */
export function offeredCalls(run: Run): RunStep[] {
  const failed = new Set(failedLabels(run));
  const calls = currentCalls(run);
  return [
    // A child whose failure the code has not received still appears as waiting.
    ...calls
      .filter((call) => failed.has(labelOf(call)))
      .map((call) => ({ ...call, state: "failed" as const })),
    ...calls.filter((call) => !failed.has(labelOf(call)) && hasEnded(call)),
  ];
}

export function failedLabels(run: Run): string[] {
  const calls = callsByName(run);
  return (run.failedCalls ?? []).flatMap((name) => calls.get(name) ?? []).map(labelOf);
}

/** The node adds a call's type only where its name is ambiguous, so this has both forms. */
export function callsByName(run: Run): ReadonlyMap<string | undefined, RunStep> {
  const calls = currentCalls(run);
  return new Map([
    ...calls.map((call) => [call.name, call] as const),
    ...calls.map((call) => [labelOf(call), call] as const),
  ]);
}

/** The run's own calls that a dry run repeats or resumes. A map stands for those in it. */
export function repeatedLabels(run: Run, preview: Preview | undefined): string[] {
  if (typeof preview !== "object") return [];
  const labels = preview.calls
    .filter((call) => isSameRun(call, run) && call.effect !== "keepOrSetAside")
    .map((call) => labelOf(call.map === undefined ? call : { type: "map", name: call.map }));
  return [...new Set(labels)];
}

function currentCalls({ steps = [] }: Run): RunStep[] {
  return steps.filter(({ type, state }) => type !== "undo" && state !== "skipped");
}

function hasEnded({ type, state }: RunStep): boolean {
  // A map stands for its failed items.
  if (type === "map") return state === "failed";
  return type !== "scope" && ["done", "failed", "timeout"].includes(state);
}
