/**
 * Scans record keys, one partition after another. A cursor is a safe integer:
 *
 *     10 bits  the partition
 *     11 bits  the low bits of the seed of the keys' order (state/key-order.ts)
 *     32 bits  the hash to continue from (state/row-index.ts)
 *
 * All replicas of a cluster have one order, also after a restart. So whichever of them respond, a
 * record that exists throughout the scan is returned exactly once, despite other changes.
 *
 * The order differs in a restored cluster, and at a replica that was
 * flooded with colliding keys. A scan that meets another order restarts that partition, unless the
 * 11 bits are equal by chance. The previous release reads the same cursors.
 */
import { must } from "../../base/assert.ts";
import { type Clock, nextTurn } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import { type KeysPage, type KeysWanted, recordQueries } from "../routing/record-queries.ts";
import type { PartitionRoute } from "../routing/route.ts";

const hashes = 2 ** 32;
const seeds = 2 ** 11;
const cursorsPerPartition = seeds * hashes;

interface Routed {
  readonly routes: readonly PartitionRoute[];
}

/** Whether the number is in the valid range for a cursor. */
export function isCursor(cursor: number, { routes }: Routed): boolean {
  return (
    Number.isSafeInteger(cursor) && cursor >= 0 && cursor < routes.length * cursorsPerPartition
  );
}

/** One call of a scan, which returns about `count` keys. */
export class RecordScan {
  /** The keys as latin1 strings, one character per byte. */
  readonly keys: string[] = [];
  /** The cursor for the next call, or 0 if the scan is complete. */
  cursor: number;
  readonly #routes: readonly PartitionRoute[];
  readonly #count: number;

  constructor({ routes }: Routed, from: { readonly cursor: number; readonly count: number }) {
    this.#routes = routes;
    this.cursor = from.cursor;
    this.#count = from.count;
  }

  /** Reads this node's replicas. The caller must first wait for the read barrier. */
  readLocally(): this {
    let page: KeysPage;
    do page = recordQueries["records.keys"](this.#route.mustBeLocal(), this.#wanted);
    while (this.#accept(page));
    return this;
  }

  /** Reads local or remote replicas. Rejects with TrubaError. */
  async query(isLocal: boolean): Promise<this> {
    let page: KeysPage;
    do page = await this.#route.query("records.keys", this.#wanted, { isLocal });
    while (this.#accept(page));
    return this;
  }

  get #partition(): number {
    return Math.floor(this.cursor / cursorsPerPartition);
  }

  get #route(): PartitionRoute {
    return must(this.#routes[this.#partition]);
  }

  get #wanted(): KeysWanted {
    return { from: this.cursor % hashes, count: this.#count - this.keys.length };
  }

  /** Moves the cursor, and reports whether another page is needed. */
  #accept({ keys, next, order }: KeysPage): boolean {
    const start = this.#partition * cursorsPerPartition;
    const startOfOrder = start + (order % seeds) * hashes;
    const from = this.cursor % hashes;
    if (from !== 0 && this.cursor !== startOfOrder + from) {
      this.cursor = start;
      return true;
    }
    for (const key of keys) this.keys.push(key);
    if (next !== 0) this.cursor = startOfOrder + next;
    else this.cursor = this.#partition + 1 < this.#routes.length ? start + cursorsPerPartition : 0;
    return next === 0 && this.cursor !== 0 && this.keys.length < this.#count;
  }
}

interface KeysSlice {
  readonly route: PartitionRoute;
  /** The keys as latin1 strings, one character per byte. */
  readonly keys: readonly string[];
  /** Whether this slice starts the partition. A partition may restart, which repeats its keys. */
  readonly isFirst: boolean;
}

/**
 * Yields the keys of all records in these partitions, one slice per turn. Throws TrubaError. If a
 * partition is unreadable from the start, it throws before the first slice.
 */
export async function* keySlices(
  routes: readonly PartitionRoute[],
  clock: Clock,
  { isLocal, ...filter }: { readonly isLocal: boolean; readonly slot?: number },
): AsyncIterable<KeysSlice> {
  // One read barrier per state is enough, so slices need none while the seed is unchanged.
  const seedOf = async (route: PartitionRoute): Promise<number> =>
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
