/** Shows `only`, `from` and a cancel side by side, each with its dry run, and prefers none. */
import { type Choice, choicesOf } from "../../src/protocol/retry-choices.ts";
import {
  type DryRun,
  type NamedRun,
  type RetryAdvice,
  choiceEffects,
} from "../../src/protocol/retry-preview.ts";
import { Loaded } from "../parts/layout.tsx";
import { usePolled } from "../polling.ts";
import { previewOf } from "../retry-requests.ts";
import { capitalized, counted } from "../text.ts";
import type { Answer } from "../verbs.ts";
import { Calls, RetryEffects } from "./retry-effects.tsx";

interface ChoicesProps {
  readonly run: Answer<"workflow.get">;
  readonly advice: RetryAdvice;
  readonly goBack: (name: string) => void;
  readonly tickFailed: () => void;
}

/** The dry runs of a large run are costly. */
const refreshMs = 60_000;

export function RetryChoices({ run, advice, ...actions }: ChoicesProps) {
  const polled = usePolled(
    () => choicesOf(run, advice, (request) => previewOf(run, request)),
    [run.workflow, run.id, advice.from],
    refreshMs,
  );
  return (
    <Loaded polled={polled}>
      {(choices) => (
        <div class="choices">
          {choices.map((choice) => (
            <OneChoice run={run} choice={choice} {...actions} />
          ))}
        </div>
      )}
    </Loaded>
  );
}

function OneChoice({
  run,
  choice: { request, preview },
  goBack,
  tickFailed,
}: Omit<ChoicesProps, "advice"> & { readonly choice: Choice }) {
  if ("cancel" in request)
    return (
      <section class="choice" aria-label="Cancel">
        <h4>Cancel the run</h4>
        <p>{capitalized(choiceEffects.cancel)}. Close this dialog, and press Cancel.</p>
        {typeof preview === "object" && <Undos run={run} dryRun={preview} />}
      </section>
    );
  const from = "from" in request ? request.from : undefined;
  return (
    <section class="choice" aria-label={from === undefined ? "Only" : "From"}>
      <h4>{from === undefined ? "Repeat only the calls that you tick" : `Go back to ${from}`}</h4>
      {typeof preview === "string" ? (
        <p>Refused: {preview}.</p>
      ) : (
        <>
          {from === undefined ? (
            <button type="button" onClick={tickFailed}>
              Tick all failed calls
            </button>
          ) : (
            <button type="button" onClick={() => goBack(from)}>
              Preview going back to {from}
            </button>
          )}
          <RetryEffects run={run} dryRun={preview} />
        </>
      )}
    </section>
  );
}

function Undos({ run, dryRun }: { run: NamedRun; dryRun: DryRun }) {
  const { undos = [], omitted } = dryRun;
  if (undos.length === 0) return <p>No finished call has an undo to run.</p>;
  return (
    <details open>
      <summary class="bad">
        <b>{counted(undos.length + omitted, "call")}:</b> Will be undone
      </summary>
      <ul class="calls" aria-label="Will be undone" tabIndex={0}>
        <Calls run={run} calls={undos} />
      </ul>
    </details>
  );
}
