/**
 * The open and exhausted runs of each group, in the order in which they execute. It is derived from
 * the rows.
 */
import { must } from "../../base/assert.ts";
import { isOpenRun } from "../../protocol/verbs/workflow-fields.ts";
import type { HeapMeter } from "../../state/heap-meter.ts";
import { LargeMap } from "../../state/large-map.ts";
import { SortedRows } from "../sorted-rows.ts";
import { type RunRow, groupOfRun, groupPlaces } from "./run-row.ts";

type Member = Pick<RunRow, "kind" | "id" | "group">;

const groupBytes = 56;

export class RunGroups {
  /** Each group owns a range of numbers from `base` on, one for each place. */
  readonly #groups: LargeMap<string, { readonly base: number; count: number }>;
  /** Rows of (base + place, run number). */
  readonly #order: SortedRows;
  #lastBase = 0;

  constructor(heap: HeapMeter) {
    this.#groups = new LargeMap(heap, { valueBytes: groupBytes });
    this.#order = new SortedRows(2, heap);
  }

  /** The number of groups and of their runs. */
  get size(): number {
    return this.#groups.size + this.#order.size;
  }

  enter(run: RunRow): void {
    const rank = rankOf(run);
    if (rank === undefined) return;
    const group = this.#groups.get(keyOf(run)) ?? {
      base: (this.#lastBase += groupPlaces.length),
      count: 0,
    };
    if (group.count++ === 0) this.#groups.set(keyOf(run), group);
    this.#order.add(group.base + rank, run.number);
  }

  leave(run: RunRow): void {
    const rank = rankOf(run);
    if (rank === undefined) return;
    const group = must(this.#groups.get(keyOf(run)));
    if (--group.count === 0) this.#groups.delete(keyOf(run));
    this.#order.delete(group.base + rank, run.number);
  }

  /** The number of the first run in this run's group, or 0. */
  first(member: Member): number {
    const group = this.#groups.get(keyOf(member));
    let first = 0;
    if (group === undefined) return first;
    this.#order.each(group.base, (_, number) => {
      first = number;
      return false;
    });
    return first;
  }
}

/** `undefined` for a run that has left its group. */
function rankOf({ state, extension: { groupPlace } }: RunRow): number | undefined {
  if (groupPlace === "exhausted") return groupPlaces.indexOf("current");
  return isOpenRun(state) ? groupPlaces.indexOf(groupPlace) : undefined;
}

function keyOf(member: Member): string {
  return `${member.kind} ${groupOfRun(member)}`;
}
