/** A list of a run's calls to tick, with a filter for long ones. */
import { useState } from "preact/hooks";
import type { RunStep } from "../../src/protocol/verbs/workflow-fields.ts";
import { State } from "../parts/value.tsx";
import { labelOf } from "../retry-choice.ts";
import { countText } from "../text.ts";

const unfilteredMaxCount = 6;
const shownMaxCount = 300;

interface PickerProps {
  readonly calls: readonly RunStep[];
  readonly ticked: readonly string[];
  readonly onChange: (ticked: readonly string[]) => void;
}

export function CallPicker({ calls, ticked, onChange }: PickerProps) {
  const [filter, setFilter] = useState("");
  const matches = calls.filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase()));
  const toggle = (label: string): void =>
    onChange(ticked.includes(label) ? ticked.filter((each) => each !== label) : [...ticked, label]);
  return (
    <section class="picker" aria-label="Calls to repeat">
      <div class="row">
        <h3>
          Calls to repeat{" "}
          <span class="quiet">
            {countText(ticked.length)} of {countText(calls.length)}
          </span>
        </h3>
        {calls.length > unfilteredMaxCount && (
          <>
            <input
              type="search"
              aria-label="Filter by name"
              placeholder="Filter by name"
              onInput={(event) => setFilter(event.currentTarget.value)}
              onKeyDown={(event) => {
                // Enter would submit the dialog.
                if (event.key === "Enter") event.preventDefault();
              }}
            />
            <button type="button" onClick={() => onChange([])}>
              Untick all
            </button>
          </>
        )}
      </div>
      <ul>
        {matches.slice(0, shownMaxCount).map((call) => (
          <li key={labelOf(call)}>
            <label>
              <input
                type="checkbox"
                checked={ticked.includes(labelOf(call))}
                onChange={() => toggle(labelOf(call))}
              />{" "}
              {call.name} <small>{call.type}</small>
            </label>
            <small class="line">{call.state === "failed" && call.errors.at(-1)?.message}</small>
            <State state={call.state} />
          </li>
        ))}
        {matches.length === 0 && <li class="quiet">No call has such a name.</li>}
        {matches.length > shownMaxCount && (
          <li class="quiet">
            Use the filter to find the other {countText(matches.length - shownMaxCount)}.
          </li>
        )}
      </ul>
    </section>
  );
}
