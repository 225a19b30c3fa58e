/** What the row of a map shows in a timeline: its progress, and its first failed and open items. */
import {
  countsByState,
  failedCountOf,
  isInTotal,
  stateText,
} from "../../src/protocol/map-texts.ts";
import type { NamedRun } from "../../src/protocol/retry-preview.ts";
import type { RunStep } from "../../src/protocol/verbs/workflow-fields.ts";
import { Find } from "../parts/search.tsx";
import { countText, counted } from "../text.ts";
import { ItemTable, itemHref, itemsHref } from "./item-table.tsx";

export function MapProgress({ run, step }: { run: NamedRun; step: RunStep }) {
  const { name: map, items: counts, failedItems = [], openItems = [] } = step;
  if (counts === undefined) return null;
  const of = { workflow: run.workflow, id: run.id, map };
  const parts = countsByState(counts);
  const restCount = failedCountOf(counts) - failedItems.length;
  // Items that simply run would change with every poll.
  const shown = [...failedItems, ...openItems.filter(({ error }) => error !== undefined)];
  return (
    <section class="map" aria-label={`Map ${map}`}>
      <div class="shares" aria-hidden="true">
        {parts
          .filter(([state]) => isInTotal(state))
          .map(([state, count]) => (
            <span key={state} class={state} style={{ flexGrow: count }} />
          ))}
      </div>
      <div class="row">
        <a href={itemsHref(of)}>{counted(counts.total, "item")}</a>
        {parts.map(([state, count]) => (
          <span key={state} class={`share ${state}`}>
            {state === "notStarted" ? (
              `${countText(count)} not started`
            ) : (
              <a href={itemsHref(of, { state })}>
                {countText(count)} {stateText(state)}
              </a>
            )}
          </span>
        ))}
        {counts.total > 0 && <Find label="Key of an item" hrefOf={(key) => itemHref(of, key)} />}
      </div>
      {shown.length > 0 && <ItemTable label="Items with errors" of={of} items={shown} />}
      {restCount > 0 && (
        <a href={itemsHref(of, { state: failedItems.at(-1)?.state })}>
          and {counted(restCount, "more failed item")}
        </a>
      )}
    </section>
  );
}
