/** Formats maps and the lists of their items for people. */
import { countsByState, stateText } from "../../protocol/map-texts.ts";
import type { ItemInfo } from "../../protocol/results/workflow-results.ts";
import type { RunStep } from "../../protocol/verbs/workflow-fields.ts";
import { cellText, counted, momentText, numberColumns, tableText } from "../output.ts";

/** Returns the command that lists the items of a map in one state. */
export type ItemsCommand = (map: string, state: string) => string;

/** The progress of a map, with its first failed and open items. Empty for any other step. */
export function mapText(step: RunStep, commandOf: ItemsCommand): string {
  const { name, items: counts, failedItems = [], openItems = [] } = step;
  if (counts === undefined) return "";
  const parts = countsByState(counts).map(
    ([state, count]) => `${cellText(count)} ${stateText(state)}`,
  );
  const items = [...failedItems, ...openItems];
  const rests = [...new Set(items.map(({ state }) => state))].flatMap((state) => {
    const count = (counts[state] ?? 0) - items.filter((item) => item.state === state).length;
    return count === 0
      ? []
      : cellText(`and ${cellText(count)} more ${stateText(state)}: ${commandOf(name, state)}`);
  });
  const title = `map ${cellText(name)}: ${[counted(counts.total, "item"), ...parts].join(", ")}`;
  const table = items.length === 0 ? [] : [itemListText({ items }, { hasCursors: false })];
  return `${[title, ...table, ...rests].join("\n")}\n`;
}

export function itemListText(
  { items }: { readonly items: readonly ItemInfo[] },
  { hasCursors } = { hasCursors: true },
): string {
  if (items.length === 0) return "No items";
  return tableText(
    [
      "key",
      "state",
      { title: "started at", mayOmit: true },
      { title: "last call", mayOmit: true },
      ...numberColumns("attempts", ...(hasCursors ? ["cursor"] : [])),
      { title: "error", mayTruncate: true },
    ],
    items.map(({ key, state, startedAtMs, call = "-", attempts, cursor, error = "-" }) => [
      key,
      stateText(state),
      momentText(startedAtMs),
      call,
      attempts || "-",
      ...(hasCursors ? [String(cursor)] : []),
      error,
    ]),
  ).trimEnd();
}
