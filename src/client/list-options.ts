/** Pages of lists that are sorted by name. */
import { type CallLimits, limitNames } from "./caller.ts";
import type { NamesOf } from "./options.ts";

/** Options of `queues`, `schedules` and `documents`. */
export interface ListOptions extends CallLimits {
  /** Behind this name. */
  readonly after?: string;
  /** At most so many, 1 to 1,000. Default 100. */
  readonly count?: number;
}

export const listNames: NamesOf<ListOptions> = { after: true, count: true, ...limitNames };
