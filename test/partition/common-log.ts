/**
 * An in-memory log that orders and timestamps the batches of equal replicas, as a database does.
 * Other replicas' entries arrive late, and some appends have an unknown outcome.
 */
import type { Clock } from "../../src/base/time/clock.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { Random } from "../../src/base/random.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "../../src/log/shared-log.ts";
import { stampBatch } from "../../src/partition/batch.ts";

export class CommonDatabase {
  readonly batches: Buffer[] = [];
  readonly clock: Clock;
  readonly random: Random;
  /** The fraction of appends whose outcome is unknown. */
  unknown = 0;

  constructor(clock: Clock, random: Random) {
    this.clock = clock;
    this.random = random;
  }
}

export class CommonLog implements SharedLog {
  readonly #database: CommonDatabase;
  /** Counts connections. Batches sent on an earlier connection may be lost. */
  #term = 1;
  /** The log's end when the connection opened. A replica leads once it has read this far. */
  #begunAt: Position = 0;
  #known: Position = 0;
  #read: Position = 0;
  #listener: () => void = () => {};

  constructor(database: CommonDatabase) {
    this.#database = database;
    this.#hear();
  }

  /** Simulates an isolated or paused node, which sends and receives nothing. */
  isCut = false;

  append(batch: Buffer): TrubaError | undefined {
    if (this.isCut) return undefined;
    const { clock, random, batches, unknown } = this.#database;
    const term = this.#term;
    const isUnknown = chance(random, unknown);
    const isLost = isUnknown && chance(random, 0.5);
    clock.after(1, () => {
      if (!isLost && term === this.#term) {
        const placed = Buffer.from(batch);
        stampBatch(placed, clock.wallMs());
        batches.push(placed);
      }
      if (isUnknown && term === this.#term) this.#connect();
    });
    return undefined;
  }

  readFrom(position: Position): void {
    this.#read = position;
  }

  committed(): readonly LogEntry[] {
    const batch = this.#read < this.#known ? this.#database.batches[this.#read] : undefined;
    return batch === undefined ? [] : [{ position: ++this.#read, batch }];
  }

  async barrier(): Promise<Position> {
    return this.#database.batches.length;
  }

  trim(): void {}

  async resetTo(): Promise<void> {
    throw new TrubaError("STOPPED", "this log does not support checkpoints");
  }

  status(): LogStatus {
    const { length } = this.#database.batches;
    const token = new Uint8Array(0);
    const role = this.leadingTerm > 0 ? "leader" : "follower";
    return {
      role,
      leader: undefined,
      term: this.#term,
      first: 1,
      last: length,
      committed: this.#known,
      token,
    };
  }

  get leadingTerm(): number {
    return this.#read >= this.#begunAt ? this.#term : 0;
  }

  get reachedTerm(): number {
    return this.leadingTerm;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  #connect(): void {
    this.#term++;
    this.#begunAt = this.#database.batches.length;
    this.#listener();
  }

  /** Notices new entries after a random delay. */
  #hear(): void {
    const { clock, random, batches } = this.#database;
    clock.after(1 + randomBelow(random, 20), () => {
      if (!this.isCut && this.#known < batches.length) {
        this.#known = batches.length;
        this.#listener();
      }
      this.#hear();
    });
  }
}
