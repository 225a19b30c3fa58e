/**
 * Scans record keys, one partition after the other. A cursor is a safe integer:
 *
 *     10 bits  the partition
 *     11 bits  of the seed of the state that was scanned
 *     32 bits  the hash to go on from (state/row-index.ts)
 *
 * While one replica answers, a record present from the first call to the last is returned exactly
 * once, despite other changes. Each state orders its keys by its own seed, which a restart changes
 * too. So a scan that meets another seed begins that partition again: keys may repeat, but none is
 * missed. One change of replica in 2,048 goes unnoticed by a cursor.
 */
import { must } from "../base/assert.ts";
import { type Clock, nextTurn } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Node } from "./node.ts";
import { type KeysPage, type KeysWanted, recordQueries } from "./routing/record-queries.ts";
import type { Route } from "./routing/route.ts";

const hashes = 2 ** 32;
const seeds = 2 ** 11;
const cursorsOfPartition = seeds * hashes;

/** Whether there can be such a cursor. */
export function isCursor(cursor: number, { routes }: Node): boolean {
  return Number.isSafeInteger(cursor) && cursor >= 0 && cursor < routes.length * cursorsOfPartition;
}

/** One call of a scan, which returns about `count` keys. */
export class RecordScan {
  /** A character for each byte. */
  readonly keys: string[] = [];
  /** Where the next call goes on; 0 = done. */
  cursor: number;
  readonly #routes: readonly Route[];
  readonly #count: number;

  constructor({ routes }: Node, from: { readonly cursor: number; readonly count: number }) {
    this.#routes = routes;
    this.cursor = from.cursor;
    this.#count = from.count;
  }

  /** Reads this node's replicas. The caller takes the barrier. */
  readLocally(): this {
    let page: KeysPage;
    do page = recordQueries["records.keys"](this.#route.mustBeLocal(), this.#wanted);
    while (this.#accept(page));
    return this;
  }

  /** Reads the replicas wherever they are. Rejects with TrubaError. */
  async query(isLocal: boolean): Promise<this> {
    let page: KeysPage;
    do page = await this.#route.query("records.keys", this.#wanted, { isLocal });
    while (this.#accept(page));
    return this;
  }

  get #partition(): number {
    return Math.floor(this.cursor / cursorsOfPartition);
  }

  get #route(): Route {
    return must(this.#routes[this.#partition]);
  }

  get #wanted(): KeysWanted {
    return { from: this.cursor % hashes, count: this.#count - this.keys.length };
  }

  /** Moves the cursor, and reports whether another page is needed. */
  #accept({ keys, next, seed }: KeysPage): boolean {
    const start = this.#partition * cursorsOfPartition;
    const startOfState = start + (seed % seeds) * hashes;
    const from = this.cursor % hashes;
    if (from !== 0 && this.cursor !== startOfState + from) {
      this.cursor = start;
      return true;
    }
    for (const key of keys) this.keys.push(key);
    if (next !== 0) this.cursor = startOfState + next;
    else this.cursor = this.#partition + 1 < this.#routes.length ? start + cursorsOfPartition : 0;
    return next === 0 && this.cursor !== 0 && this.keys.length < this.#count;
  }
}

interface KeysSlice {
  readonly route: Route;
  /** A character for each byte. */
  readonly keys: readonly string[];
  /** The partition begins with this slice. It may begin again, and then its keys repeat. */
  readonly isFirst: boolean;
}

/**
 * The keys of all records of these partitions, one slice in each turn. Throws TrubaError, before
 * the first slice if a partition cannot be read at the start.
 */
export async function* keySlices(
  routes: readonly Route[],
  clock: Clock,
  { isLocal, ...filter }: { readonly isLocal: boolean; readonly slot?: number },
): AsyncIterable<KeysSlice> {
  // One barrier for each state is enough, so the slices need none while the seed stays.
  const seedOf = async (route: Route): Promise<number> =>
    (await route.query("records.count", {}, { isLocal })).seed;
  const seedsAtStart = await Promise.all(routes.map(seedOf));
  for (const [index, route] of routes.entries()) {
    let seed = seedsAtStart[index];
    for (let from = 0; ;) {
      const wanted = { from, count: limits.sweepMaxRows / 2, ...filter };
      const page = await route.query("records.keys", wanted, { isLocal: true });
      if (page.seed !== seed) {
        seed = await seedOf(route);
        from = 0;
        continue;
      }
      yield { route, keys: page.keys, isFirst: from === 0 };
      await nextTurn(clock);
      from = page.next;
      if (from === 0) break;
    }
  }
}
