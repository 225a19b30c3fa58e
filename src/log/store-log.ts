/**
 * One partition's log in a {@link LogStore}, as one node sees it. It does no input or output: it
 * gives a request to each exchange of the node (store-logs.ts), and takes the answer.
 *
 *     follows   it is disconnected, or has not read to where the log ended when it connected
 *     leads     it has; the logs of all nodes lead at the same time
 *     adrift    the store lacks its last entry: it waits for a checkpoint, and `resetTo`
 */
import { assert } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import { limits } from "../base/limits.ts";
import type { Cursor, LogAnswer, LogRequest, StoreEntry } from "./log-store.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "./shared-log.ts";
import { markOfToken, tokenOfMark } from "./store-token.ts";

/** The cost of an entry beside its batch, so that many small entries lead to a checkpoint too. */
const entryExtraBytes = 256;

/** All reads that one exchange serves. */
class Barrier {
  resolve: (position: Position) => void = () => {};
  reject: (error: TrubaError) => void = () => {};
  readonly promise = new Promise<Position>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
  isAsked = false;
  /** The end of the log, once the store has named it. */
  position: Position = Infinity;
  looks = 0;
}

export interface StoreLogHost {
  /** Asks for an exchange. */
  want(): void;
  /** The reason why nothing can be written or read now. */
  outage(): string;
}

export class StoreLog implements SharedLog {
  readonly id: number;
  readonly #host: StoreLogHost;
  /** Batches stay here until an exchange with them has succeeded. */
  #unsent: Buffer[] = [];
  /** Fetched entries that {@link committed} has not given out. */
  readonly #held = new Fifo<StoreEntry>();
  #heldBytes = 0;
  #given: Cursor = { position: 0, mark: 0 };
  #fetched = this.#given;
  #last: Position = 0;
  #checkpointed: Position = 0;
  #grownBytes = 0;
  #term = 0;
  /** The end of the log when the term began; Infinity between terms. */
  #leadsFrom: Position = Infinity;
  #barriers: Barrier[] = [];
  #adrift: "trimmed" | "lost" | undefined;
  #failure: TrubaError | undefined;
  #listener: () => void = () => {};

  constructor(id: number, host: StoreLogHost) {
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
    this.#given = { position, mark };
    this.#fetched = this.#given;
    this.#last = Math.max(this.#last, position);
    this.#held.clear();
    this.#heldBytes = 0;
    this.#host.want();
  }

  committed(maxBytes: number): readonly LogEntry[] {
    const from = this.#given.position;
    if (from < this.#checkpointed)
      throw new TrubaError("DATADAMAGED", `entry ${from + 1} of partition ${this.id} was trimmed`);
    const entries: StoreEntry[] = [];
    let bytes = 0;
    while (bytes < maxBytes) {
      const entry = this.#held.shift();
      if (entry === undefined) break;
      entries.push(entry);
      bytes += entry.batch.length;
      this.#given = entry;
    }
    this.#heldBytes -= bytes;
    this.#grownBytes += bytes + entries.length * entryExtraBytes;
    if (bytes > 0) this.#maybeReadOn();
    if (from < this.#leadsFrom && this.leadingTerm > 0) this.#listener();
    return entries;
  }

  barrier(): Promise<Position> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    let barrier = this.#barriers.at(-1);
    if (barrier === undefined || barrier.isAsked || barrier.looks > 0) {
      barrier = new Barrier();
      this.#barriers.push(barrier);
      this.#host.want();
    }
    return barrier.promise;
  }

  /** Deletes nothing: other nodes need the entries until a checkpoint in the store covers them. */
  trim(upTo: Position): void {
    if (this.#failure !== undefined || upTo <= this.#checkpointed) return;
    assert(upTo <= this.#given.position, "only entries that were read are trimmed");
    this.#checkpointed = upTo;
    this.#grownBytes = 0;
  }

  /** The position may be lower than before. */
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
      token: tokenOfMark(this.#given.mark ?? 0),
    };
  }

  get leadingTerm(): number {
    return this.#given.position >= this.#leadsFrom ? this.#term : 0;
  }

  get reachedTerm(): number {
    return this.leadingTerm;
  }

  get outage(): string {
    return this.#host.outage();
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  get adrift(): "trimmed" | "lost" | undefined {
    return this.#adrift;
  }

  /** Entries that are known to be in the store and were not given out. */
  get lag(): number {
    return this.#last - this.#given.position;
  }

  /** The size of the entries since this node's last checkpoint. */
  get grownBytes(): number {
    return this.#grownBytes;
  }

  get hasBarriers(): boolean {
    return this.#barriers.length > 0;
  }

  /** Its part of the next exchange: about `maxBytes` each way. Not asked while it is adrift. */
  request(maxBytes: number): LogRequest {
    for (const barrier of this.#barriers) barrier.isAsked = true;
    const batches: Buffer[] = [];
    let bytes = 0;
    for (const batch of this.#unsent) {
      if (bytes >= maxBytes) break;
      batches.push(batch);
      bytes += batch.length;
    }
    const room = Math.max(0, maxBytes - this.#heldBytes);
    return { log: this.id, cursor: this.#fetched, batches, maxBytes: room };
  }

  /** Takes the store's answer to {@link request}. */
  answered(request: LogRequest, { cursor, last, entries }: LogAnswer): void {
    this.#unsent.splice(0, request.batches.length);
    // The reader has moved meanwhile.
    if (request.cursor !== this.#fetched) return;
    if (cursor !== "found") {
      this.#adrift = cursor;
      for (const barrier of this.#barriers) barrier.position = Infinity;
      this.endTerm();
      return;
    }
    for (const entry of entries) {
      // The next exchange finds the cursor trimmed.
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
    this.#passBarriers();
    if (this.#unsent.length > 0) this.#host.want();
    if (this.#heldBytes === 0) this.#maybeReadOn();
    if (beginsTerm || entries.length > 0) this.#listener();
  }

  /** The connection is lost, or leads to another server. The next answer begins a term. */
  endTerm(): void {
    this.#leadsFrom = Infinity;
    this.#listener();
  }

  /** Called every second: refuses reads that have waited too long. */
  look(): void {
    for (const barrier of this.#barriers) barrier.looks++;
    const retryAfterMs = limits.notLeaderRetryAfterMs;
    while ((this.#barriers[0]?.looks ?? 0) > limits.leaderlessMaxLooks)
      this.#barriers.shift()?.reject(new TrubaError("NOQUORUM", this.outage, { retryAfterMs }));
  }

  fail(cause: Error): void {
    this.#failure ??= new TrubaError("STOPPED", "the log has stopped", { cause });
    for (const barrier of this.#barriers.splice(0)) barrier.reject(this.#failure);
    this.endTerm();
  }

  #maybeReadOn(): void {
    if (this.#fetched.position < this.#last) this.#host.want();
  }

  /** A barrier passes when its entries are here, so that no read depends on the store after it. */
  #passBarriers(): void {
    if (this.#barriers.length === 0) return;
    this.#barriers = this.#barriers.filter((barrier) => {
      if (barrier.isAsked) barrier.position = Math.min(barrier.position, this.#last);
      if (barrier.position > this.#fetched.position) return true;
      barrier.resolve(barrier.position);
      return false;
    });
  }
}
