/** The steps of a run in time, with buttons to go back to them. */
import { nestedSteps } from "../../src/protocol/nested-steps.ts";
import { type RunStep, isFinished } from "../../src/protocol/verbs/workflow-fields.ts";
import { href } from "../address.ts";
import { useNowMs } from "../node-context.ts";
import { DialogAction } from "../parts/action.tsx";
import { Empty } from "../parts/layout.tsx";
import { StackTrace } from "../parts/stack-trace.tsx";
import { State, TextBlock, Time } from "../parts/value.tsx";
import { failedLabels, labelOf } from "../retry-choice.ts";
import { counted, spanText } from "../text.ts";
import type { Answer } from "../verbs.ts";
import { MapProgress } from "./map-progress.tsx";
import { RetryDialog } from "./retry-dialog.tsx";
import { RunLink } from "./run-link.tsx";

type RunDetails = Answer<"workflow.get">;

export function Timeline({ run, steps }: { run: RunDetails; steps: RunDetails["steps"] }) {
  const nowMs = useNowMs();
  if (steps === undefined) return <Empty>The history of this run is no longer kept.</Empty>;
  if (steps.length === 0)
    return <Empty>A step appears here when its first attempt has ended.</Empty>;
  const failed = new Set(failedLabels(run));
  const endMs = run.endedAtMs ?? nowMs;
  const percent = (ms: number): string => `${(100 * ms) / Math.max(1, endMs - run.createdAtMs)}%`;
  return (
    <ol class="timeline">
      {nestedSteps(steps).map((step, at) => {
        const { type, name, attempts, startedAtMs, errors, output, child, queue } = step;
        // The history lacks the failure of a child or task that the code has not received.
        const isListed = failed.has(labelOf(step));
        const state = isListed && step.state === "waiting" ? "failed" : step.state;
        const tookMs = Math.max(0, (step.endedAtMs ?? endMs) - startedAtMs);
        return (
          <li
            key={state === "skipped" ? at : `${type} ${name}`}
            class={state === "skipped" ? state : undefined}
            aria-level={step.depth + 1}
            style={{ "--depth": Math.min(step.depth, 6) }}
          >
            <span class="call">
              <b>{name}</b> <small>{type}</small> {child && <RunLink run={child} />}
              {queue !== undefined && <a href={href(["queues", queue])}>{queue}</a>}
            </span>
            <State
              state={
                type === "map" && state === "waiting" && run.state === "running" ? "running" : state
              }
            />
            <span class="track" aria-hidden="true">
              <span
                class={state}
                style={{ left: percent(startedAtMs - run.createdAtMs), width: percent(tookMs) }}
              />
            </span>
            <span class="number">
              {spanText(tookMs)} {attempts > 1 && <small>{counted(attempts, "attempt")}</small>}
            </span>
            <span class="back">
              <GoBack run={run} step={step} isListed={isListed} />
            </span>
            <MapProgress run={run} step={step} />
            {errors.length > 0 && step.items === undefined && (
              <ul class="errors">
                {errors.map(({ atMs, message, stack }) => (
                  <li>
                    <small>
                      <Time ms={atMs} />
                    </small>
                    <p>{message}</p>
                    <StackTrace
                      stack={stack}
                      isOpen={
                        state === "waiting" &&
                        stack === errors.findLast((each) => each.stack)?.stack
                      }
                    />
                  </li>
                ))}
              </ul>
            )}
            {output !== undefined && (
              <details>
                <summary>
                  <code>{output.slice(0, 200)}</code>
                </summary>
                <TextBlock label={`Result of ${name}`} text={output} />
              </details>
            )}
          </li>
        );
      })}
    </ol>
  );
}

interface GoBackProps {
  readonly run: RunDetails;
  readonly step: RunStep;
  /** Whether the step is among the run's `failedCalls`. */
  readonly isListed: boolean;
}

function GoBack({ run, step, isListed }: GoBackProps) {
  const { type, name, state } = step;
  const isBusy = run.state === "running" || run.cancelRequested || run.waitsFor === "children";
  if (isBusy || isFinished(run) || state === "skipped" || type === "undo") return null;
  const label = `Go back to ${type} ${name}`;
  const isBetweenAttempts = state === "waiting" && step.attempts > 0 && step.untilMs !== undefined;
  const isFailure = state === "failed" || isListed || (isBetweenAttempts && run.state === "failed");
  if (state === "setAside" || (isFailure && run.state === "failed")) return null;
  // Going back to a failed call would also repeat later ones.
  return isFailure ? (
    <DialogAction
      label={`Retry ${type} ${name}`}
      dialog={<RetryDialog run={run} first={{ only: [labelOf(step)] }} />}
    >
      Retry
    </DialogAction>
  ) : (
    <DialogAction label={label} dialog={<RetryDialog run={run} first={{ from: labelOf(step) }} />}>
      Go back
    </DialogAction>
  );
}
