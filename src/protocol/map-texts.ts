/** Describes maps and their items to an operator, in the console and in the shell. */
import type { ItemCounts, ItemState } from "./results/workflow-results.ts";
import { itemStates } from "./verbs/workflow-fields.ts";

/** `in progress` for `inProgress`. */
export function stateText(state: string): string {
  return state.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

/** How the names of the calls in a map begin. They lack its suffix, such as `#2`. */
export function itemPrefixOf({ name }: { readonly name: string }): string {
  return `${name.replace(/#\d+$/, "")}/`;
}

/** The states that some item has, each with its count. */
export function countsByState(counts: ItemCounts): [ItemState | "notStarted", number][] {
  const started = itemStates.map((state): [ItemState, number] => [state, counts[state] ?? 0]);
  const left = started.reduce(
    (rest, [state, count]) => (isInTotal(state) ? rest - count : rest),
    counts.total,
  );
  const all: [ItemState | "notStarted", number][] = [...started, ["notStarted", left]];
  return all.filter(([, count]) => count > 0);
}

/** Items from before going back may be missing from the map's present list. */
export function isInTotal(state: ItemState | "notStarted"): boolean {
  return state !== "skipped";
}

/** The number of items of which `failedItems` has the first. */
export function failedCountOf({ failed, undoFailed = 0 }: ItemCounts): number {
  return failed + undoFailed;
}
