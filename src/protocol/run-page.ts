/** Follows the cursor of a search of runs, for the library, the REPL and the console. */
import { limits } from "../base/limits.ts";

/** What differs between the requests for one page. */
export interface PageRest {
  readonly after?: string;
  readonly count?: number;
}

/** Returns fewer than `count` runs only if no further run matches. The first `rest` is empty. */
export async function fullRunPage<Run>(
  ask: (rest: PageRest) => Promise<{ readonly runs: readonly Run[]; readonly next?: string }>,
  count: number = limits.runListDefaultCount,
): Promise<Run[]> {
  const found: Run[] = [];
  for (let rest: PageRest = {}; ;) {
    const { runs, next } = await ask(rest);
    if (found.push(...runs) >= count || next === undefined) return found;
    rest = { after: next, count: count - found.length };
  }
}
