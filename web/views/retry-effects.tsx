/** Shows what a retry would do to each call, or why it is refused. */
import {
  type DryRun,
  type NamedRun,
  adviceIn,
  effectSections,
  isSameRun,
  needsConfirmation,
  withShortMaps,
} from "../../src/protocol/retry-preview.ts";
import { Notice } from "../parts/layout.tsx";
import { capitalized, countText, counted, sum } from "../text.ts";
import { RunLink } from "./run-link.tsx";

/** A longer list of kept calls begins closed. */
const keptOpenMaxCount = 10;

export function RetryEffects({ run, dryRun }: { run: NamedRun; dryRun: DryRun }) {
  const groups = effectSections(dryRun);
  const dangerousCount = sum(groups.map((group) => (group.isDangerous ? group.calls.length : 0)));
  const hasReacted =
    groups.some(({ isKept }) => isKept) &&
    dryRun.calls.some(({ state, effect }) => state === "failed" && effect !== "keepOrSetAside");
  return (
    <>
      {dryRun.warning !== undefined && <Notice>{capitalized(dryRun.warning)}.</Notice>}
      {dangerousCount > 0 && (
        <Notice>
          {counted(dangerousCount, "call")} may take effect twice. The retry itself undoes nothing.
        </Notice>
      )}
      {dryRun.omitted > 0 && (
        <Notice mild>
          The list is too long, and leaves out {counted(dryRun.omitted, "more call")}.
        </Notice>
      )}
      {!needsConfirmation(dryRun) && (
        <p>
          {groups.length === 0
            ? "No recorded call will run again. The code continues after the last one."
            : "Nothing that has succeeded will run again."}
        </p>
      )}
      {hasReacted && (
        <Notice mild>
          The code went on after the failure, and the retry does not undo that. If a later call has
          made up for a failed one, as a payment by other means would, untick the failed call.
        </Notice>
      )}
      {groups.map(({ text, isDangerous, isKept, calls }) => (
        <details key={text} open={!isKept || calls.length <= keptOpenMaxCount}>
          <summary class={isDangerous ? "bad" : undefined}>
            <b>{counted(calls.length, "call")}:</b> {text}
          </summary>
          <ul class="calls" aria-label={text} tabIndex={0}>
            <Calls run={run} calls={calls} />
          </ul>
        </details>
      ))}
    </>
  );
}

function Calls({ run, calls }: { run: NamedRun; calls: DryRun["calls"] }) {
  const { listed, rests } = withShortMaps(calls);
  return (
    <>
      {listed.map((call) => (
        <li>
          {call.name}{" "}
          <small>
            {call.type}
            {!isSameRun(call, run) && (
              <>
                {" "}
                in <RunLink run={call} />
              </>
            )}
          </small>
        </li>
      ))}
      {rests.map(([map, count]) => (
        <li>
          and {countText(count)} more in the map <b>{map}</b>
        </li>
      ))}
    </>
  );
}

export function RetryRefusal({ run, message }: { run: NamedRun; message: string }) {
  const refused = adviceIn(message)?.run ?? run;
  if (isSameRun(refused, run)) return <Notice>{capitalized(message)}.</Notice>;
  return (
    <Notice>
      The child run <RunLink run={refused} /> needs a retry of its own. Open it and retry it first,
      and then retry this run.
    </Notice>
  );
}
