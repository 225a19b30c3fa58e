/** The referenced values of a node, and their cache. See docs/inside/value-format.md. */
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import type { ValueStatus } from "../protocol/node-status.ts";
import { PartitionValues, type ValueParts } from "./partition-values.ts";
import { ValueCache } from "./value-cache.ts";
import type { ValueFiles } from "./files/value-files.ts";
import type { UnreadableValues, ValueStorage } from "./value-storage.ts";

interface ValueStoreParts {
  readonly clock: Clock;
  readonly files: ValueFiles;
  /** Set if the log is in a database. There are no value files then. */
  readonly database?: ValueStorage | undefined;
  /** Overrides the size of the cache. */
  readonly cacheBytes: number | undefined;
}

export class ValueStore {
  readonly files: ValueFiles;
  readonly #cacheBytes: number | undefined;
  readonly #shared: ValueParts;
  readonly #partitions = new Map<number, PartitionValues>();

  constructor({ clock, files, database, cacheBytes }: ValueStoreParts) {
    const cache = new ValueCache(cacheBytes ?? limits.valueCacheMinBytes);
    const counters = { hits: 0, misses: 0, readBytes: 0, waitedMs: 0, pendingBytes: 0 };
    this.files = files;
    this.#cacheBytes = cacheBytes;
    this.#shared = { clock, cache, counters, storage: database ?? files };
  }

  /** The values of a partition's next state. Those of its previous state must be closed. */
  newState(partition: number): PartitionValues {
    const values = new PartitionValues(partition, this.#shared);
    this.#partitions.set(partition, values);
    return values;
  }

  /** Called every second. */
  tick(): void {
    const { storage } = this.#shared;
    const { outage, failingAloneMs: forMs = 0 } = storage;
    if (outage !== undefined) {
      const unreadable = { forMs, count: storage.unreadable.count };
      for (const each of this.#partitions.values()) {
        each.failReads("query", { outage });
        if (forMs >= limits.peerSilenceMaxMs)
          each.failReads("delivery", { damage: outage, mayPass: true, unreadable });
      }
    }
    if (storage !== this.files) storage.tick();
    this.files.tick();
  }

  get unreadable(): UnreadableValues {
    return this.#shared.storage.unreadable;
  }

  get cacheBytes(): number {
    return this.#shared.cache.memoryBytes;
  }

  resizeCache(maxBytes: number): void {
    this.#shared.cache.resize(this.#cacheBytes ?? maxBytes);
  }

  get status(): ValueStatus {
    const { hits, misses, readBytes, waitedMs } = this.#shared.counters;
    return {
      liveBytes: [...this.#partitions.values()].reduce((sum, each) => sum + each.liveBytes, 0),
      ...this.files.status,
      cacheBytes: this.cacheBytes,
      hits,
      misses,
      waitedMs: Math.round(waitedMs),
      readBytes,
      damaged: this.#shared.storage.damagedCount,
      unreadable: this.unreadable.count,
    };
  }
}
