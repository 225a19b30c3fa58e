/**
 * Log time by operation number, as seen in the partitions after each event and in answers. It never
 * goes back, so two known points bound the time between them.
 */
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { type Rule, supports } from "../../../src/machines/rule-levels.ts";

interface Points {
  /** Ascending; `times` and `levels` hold the log time and the feature level of each. */
  readonly numbers: number[];
  readonly times: number[];
  readonly levels: number[];
  /** The indexes of the points at which a full disk paced the delivery of sessions. */
  readonly paced: Set<number>;
}

export class LogTimes {
  readonly #partitions: Points[] = [];

  /**
   * Records the log time at which an operation was applied. Ignores numbers that do not exceed the
   * last one recorded.
   */
  note(
    partition: number,
    number: number,
    timestamp: number,
    { isPaced = false, level = maxLevel }: { isPaced?: boolean; level?: number } = {},
  ): void {
    const { numbers, times, levels, paced } = this.#of(partition);
    if (numbers.length > 0 && number <= must(numbers.at(-1))) return;
    if (isPaced) paced.add(numbers.length);
    numbers.push(number);
    times.push(timestamp);
    levels.push(level);
  }

  /** The latest time at which the operation can have been applied; Infinity if unknown. */
  latest(partition: number, number: number): number {
    const { numbers, times } = this.#of(partition);
    return times[firstAtLeast(numbers, number)] ?? Infinity;
  }

  /** The earliest time at which the operation can have been applied; 0 if unknown. */
  earliest(partition: number, number: number): number {
    const { numbers, times } = this.#of(partition);
    const at = firstAtLeast(numbers, number);
    if (numbers[at] === number) return must(times[at]);
    return times[at - 1] ?? 0;
  }

  /** Whether sessions were paced at one of the two points around the operation. */
  mayBePaced(partition: number, number: number): boolean {
    const { numbers, paced } = this.#of(partition);
    const at = firstAtLeast(numbers, number);
    return paced.has(at) || paced.has(at - 1);
  }

  /** Whether the rule applied to the operation; `undefined` if the level rose around it. */
  hasRule(partition: number, number: number, rule: Rule): boolean | undefined {
    const { numbers, levels } = this.#of(partition);
    const at = firstAtLeast(numbers, number);
    if (supports(levels[numbers[at] === number ? at : at - 1] ?? 0, rule)) return true;
    return supports(levels[at] ?? maxLevel, rule) ? undefined : false;
  }

  #of(partition: number): Points {
    this.#partitions[partition] ??= { numbers: [], times: [], levels: [], paced: new Set() };
    return this.#partitions[partition];
  }
}

/** The index of the first element of an ascending list that is at least `wanted`. */
export function firstAtLeast(list: readonly number[], wanted: number): number {
  let from = 0;
  let to = list.length;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (must(list[middle]) < wanted) from = middle + 1;
    else to = middle;
  }
  return from;
}
