/**
 * Bounds the removals by keep rules in one log entry, which may end thousands of tasks. Each end
 * adds two, so a surplus always shrinks. Entries are applied whole, so all replicas count alike.
 */
import { limits } from "../../base/limits.ts";
import type { Moment } from "../machine.ts";

export class TrimBudget {
  #position = -1;
  #leftCount = 0;

  /** For one end: repeats the step until it returns false, or the budget is used up. */
  spend({ position }: Moment, maybeTrim: () => boolean): void {
    this.#leftCount = position === this.#position ? this.#leftCount + 2 : limits.sweepMaxRows;
    this.#position = position;
    while (this.#leftCount > 0 && maybeTrim()) this.#leftCount--;
  }
}
