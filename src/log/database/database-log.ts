/**
 * One node's view of a partition's log in a {@link LogDatabase}. It does no I/O: it contributes a
 * request to each of the node's exchanges (database-logs.ts), and processes the response.
 *
 *     follows   disconnected, or not yet caught up with the log as of the time it connected
 *     leads     connected and caught up; the logs of all nodes lead at the same time
 *     adrift    the database lacks this node's last entry; waits for a checkpoint and `resetTo`
 */
import { assert } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import type { Cursor, LogAnswer, LogRequest, DatabaseEntry } from "./log-database.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "../shared-log.ts";
import { markOfToken, tokenOfMark } from "./database-token.ts";
import type { LogPoint } from "./stored-values.ts";

/** The overhead counted per entry, so that many small entries also trigger a checkpoint. */
const entryExtraBytes = 256;

/** The linearizable reads that one exchange serves. */
class Barrier {
  resolve: (position: Position) => void = () => {};
  reject: (error: TrubaError) => void = () => {};
  readonly promise = new Promise<Position>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
  isAsked = false;
  /** The last position of the log, once the database has reported it. */
  position: Position = Infinity;
  ticks = 0;
}

export interface DatabaseLogHost {
  /** Requests an exchange. */
  want(): void;
  /** Explains why the log cannot be read or written at the moment. */
  outage(): string;
  /** Whether the database no longer holds the log. */
  isMissing(): boolean;
}

export class DatabaseLog implements SharedLog {
  readonly id: number;
  readonly #host: DatabaseLogHost;
  /** Batches stay here until an exchange that includes them has succeeded. */
  #unsent: Buffer[] = [];
  /** Fetched entries that {@link committed} has not returned yet. */
  readonly #held = new Fifo<DatabaseEntry>();
  #heldBytes = 0;
  #returned: Cursor = { position: 0, mark: 0 };
  #fetched = this.#returned;
  #last: Position = 0;
  #checkpointed: Position = 0;
  #grownBytes = 0;
  #term = 0;
  /** The last position of the log when the term began; Infinity between terms. */
  #leadsFrom: Position = Infinity;
  #barriers: Barrier[] = [];
  #adrift: "trimmed" | "lost" | undefined;
  #failure: TrubaError | undefined;
  #listener: () => void = () => {};

  constructor(id: number, host: DatabaseLogHost) {
    this.id = id;
    this.#host = host;
  }

  append(batch: Buffer): TrubaError | undefined {
    if (this.#failure !== undefined) return this.#failure;
    if (batch.length > limits.raftEntryMaxBytes) {
      const text = `a batch has ${batch.length} bytes; the limit is ${limits.raftEntryMaxBytes}`;
      return new TrubaError("TOOLARGE", text);
    }
    if (this.#leadsFrom === Infinity) return new TrubaError("NOTLEADER", this.outage);
    this.#unsent.push(batch);
    this.#host.want();
    return undefined;
  }

  readFrom(position: Position, token?: Uint8Array): void {
    const mark = token === undefined || token.length === 0 ? undefined : markOfToken(token);
    this.#returned = { position, mark };
    this.#fetched = this.#returned;
    this.#last = Math.max(this.#last, position);
    this.#held.clear();
    this.#heldBytes = 0;
    this.#host.want();
  }

  committed(maxBytes: number): readonly LogEntry[] {
    const from = this.#returned.position;
    if (from < this.#checkpointed)
      throw new TrubaError("DATADAMAGED", `entry ${from + 1} of partition ${this.id} was trimmed`);
    const entries: DatabaseEntry[] = [];
    let bytes = 0;
    while (bytes < maxBytes) {
      const entry = this.#held.shift();
      if (entry === undefined) break;
      entries.push(entry);
      bytes += entry.batch.length;
      this.#returned = entry;
    }
    this.#heldBytes -= bytes;
    this.#grownBytes += bytes + entries.length * entryExtraBytes;
    if (bytes > 0) this.#maybeFetchMore();
    if (from < this.#leadsFrom && this.leadingTerm > 0) this.#listener();
    return entries;
  }

  barrier(): Promise<Position> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    let barrier = this.#barriers.at(-1);
    if (barrier === undefined || barrier.isAsked || barrier.ticks > 0) {
      barrier = new Barrier();
      this.#barriers.push(barrier);
      this.#host.want();
    }
    return barrier.promise;
  }

  /**
   * Deletes nothing: other nodes need the entries until a checkpoint in the database covers them.
   */
  trim(upTo: Position): void {
    if (this.#failure !== undefined || upTo <= this.#checkpointed) return;
    assert(upTo <= this.#returned.position, "cannot trim entries that were not read");
    this.#checkpointed = upTo;
    this.#grownBytes = 0;
  }

  /** Unlike in a Raft log, `position` may be lower than the current one. */
  async resetTo(position: Position, token: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#adrift = undefined;
    this.#unsent = [];
    this.#last = position;
    this.#checkpointed = position;
    this.#grownBytes = 0;
    this.readFrom(position, token);
    this.endTerm();
  }

  status(): LogStatus {
    const role = this.leadingTerm > 0 ? "leader" : "follower";
    return {
      role: this.#failure === undefined ? role : "stopped",
      leader: undefined,
      term: this.#term,
      first: this.#checkpointed + 1,
      last: this.#last + this.#unsent.length,
      committed: this.#last,
      token: tokenOfMark(this.#returned.mark ?? 0),
    };
  }

  get leadingTerm(): number {
    return this.#returned.position >= this.#leadsFrom ? this.#term : 0;
  }

  get reachedTerm(): number {
    return this.leadingTerm;
  }

  get outage(): string {
    return this.#host.outage();
  }

  get isMissing(): boolean {
    return this.#host.isMissing();
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  /** The last entry that {@link committed} has returned. */
  get point(): LogPoint {
    return { log: this.id, position: this.#returned.position, mark: this.#returned.mark ?? 0 };
  }

  get adrift(): "trimmed" | "lost" | undefined {
    return this.#adrift;
  }

  /** The number of entries known to be in the database that were not returned to the reader yet. */
  get lag(): number {
    return this.#last - this.#returned.position;
  }

  /** The size of the entries since this node's last checkpoint. */
  get grownBytes(): number {
    return this.#grownBytes;
  }

  get hasBarriers(): boolean {
    return this.#barriers.length > 0;
  }

  /**
   * Builds this log's part of the next exchange, about `maxBytes` each way. Not called if adrift.
   */
  request(maxBytes: number): LogRequest {
    for (const barrier of this.#barriers) barrier.isAsked = true;
    const batches: Buffer[] = [];
    let bytes = 0;
    for (const batch of this.#unsent) {
      if (bytes >= maxBytes) break;
      batches.push(batch);
      bytes += batch.length;
    }
    const capacity = Math.max(0, maxBytes - this.#heldBytes);
    return { log: this.id, cursor: this.#fetched, batches, maxBytes: capacity };
  }

  /** Processes the database's response to {@link request}. */
  answered(request: LogRequest, { cursor, last, entries }: LogAnswer): void {
    this.#unsent.splice(0, request.batches.length);
    // The reader's position changed during the exchange, so the response is stale.
    if (request.cursor !== this.#fetched || this.#adrift !== undefined) return;
    if (cursor !== "found") return this.setAdrift(cursor);
    for (const entry of entries) {
      // A gap means a concurrent trim. The next exchange reports the cursor as trimmed.
      if (entry.position !== this.#fetched.position + 1) break;
      this.#held.push(entry);
      this.#heldBytes += entry.batch.length;
      this.#fetched = entry;
    }
    this.#last = last;
    const beginsTerm = this.#leadsFrom === Infinity;
    if (beginsTerm) {
      this.#term++;
      this.#leadsFrom = last;
    }
    this.#resolveBarriers();
    if (this.#unsent.length > 0) this.#host.want();
    if (this.#heldBytes === 0) this.#maybeFetchMore();
    if (beginsTerm || entries.length > 0) this.#listener();
  }

  /** Called when the database lacks something that this node needs in order to continue. */
  setAdrift(why: "trimmed" | "lost"): void {
    this.#adrift ??= why;
    for (const barrier of this.#barriers) barrier.position = Infinity;
    this.endTerm();
  }

  /** Called when the connection is lost or the server changed. The next response starts a term. */
  endTerm(): void {
    this.#leadsFrom = Infinity;
    this.#listener();
  }

  /** Called every second. Rejects reads that have waited too long. */
  tick(): void {
    for (const barrier of this.#barriers) barrier.ticks++;
    const retryAfterMs = limits.notLeaderRetryAfterMs;
    while ((this.#barriers[0]?.ticks ?? 0) > limits.leaderlessMaxLooks)
      this.#barriers.shift()?.reject(new TrubaError("NOQUORUM", this.outage, { retryAfterMs }));
  }

  fail(cause: Error): void {
    this.#failure ??= new TrubaError("STOPPED", "the log has stopped", { cause });
    for (const barrier of this.#barriers.splice(0)) barrier.reject(this.#failure);
    this.endTerm();
  }

  #maybeFetchMore(): void {
    if (this.#fetched.position < this.#last) this.#host.want();
  }

  /**
   * A barrier resolves only once its entries are fetched, so its reads need no further exchange.
   */
  #resolveBarriers(): void {
    if (this.#barriers.length === 0) return;
    this.#barriers = this.#barriers.filter((barrier) => {
      if (barrier.isAsked) barrier.position = Math.min(barrier.position, this.#last);
      if (barrier.position > this.#fetched.position) return true;
      barrier.resolve(barrier.position);
      return false;
    });
  }
}
