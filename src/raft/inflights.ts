/**
 * The appends in flight to one follower, oldest first. The window is limited in messages and bytes,
 * so a slow follower ties up neither the leader's memory nor the network (thesis 10.2.1,
 * pipelining).
 *
 * The ring buffer grows on demand, because most followers have only a few appends in flight.
 */
import { assert, must } from "../base/assert.ts";
import type { Index } from "./vocabulary.ts";

const firstCapacity = 8;

export class Inflights {
  readonly #maxMessages: number;
  readonly #maxBytes: number;
  /** Parallel arrays: the last entry index of each message, and the size of its entries. */
  #indexes: Index[] = [];
  #sizes: number[] = [];
  #start = 0;
  #count = 0;
  #bytes = 0;

  /** Both limits must be at least 1, and may be `Infinity`. */
  constructor(maxMessages: number, maxBytes: number) {
    assert(maxMessages >= 1, "the in-flight window must allow at least one message");
    assert(maxBytes >= 1, "the in-flight window must allow at least one byte");
    this.#maxMessages = maxMessages;
    this.#maxBytes = maxBytes;
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Whether no further message may be sent. The byte limit is checked only here, so the last
   * message may exceed it. This lets a message of any size be sent.
   */
  get full(): boolean {
    return this.#count >= this.#maxMessages || this.#bytes >= this.#maxBytes;
  }

  /**
   * Records a sent message that ends at `index`. Indexes must not decrease, and the window must not
   * be full.
   */
  add(index: Index, bytes: number): void {
    assert(!this.full, "cannot add a message to a full in-flight window");
    assert(
      this.#count === 0 || index >= must(this.#indexes[this.#at(this.#count - 1)]),
      "messages must be sent in index order",
    );
    if (this.#count === this.#indexes.length) this.#grow();
    const at = this.#at(this.#count);
    this.#indexes[at] = index;
    this.#sizes[at] = bytes;
    this.#count++;
    this.#bytes += bytes;
  }

  /** Frees the messages that end at or before `index`, which the follower has acknowledged. */
  freeLE(index: Index): void {
    while (this.#count > 0 && must(this.#indexes[this.#start]) <= index) {
      this.#bytes -= must(this.#sizes[this.#start]);
      this.#start = this.#at(1);
      this.#count--;
    }
    if (this.#count === 0) this.#start = 0;
  }

  /** Frees all messages. */
  reset(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }

  /** The ring position of the message that is `offset` places after the oldest. */
  #at(offset: number): number {
    const at = this.#start + offset;
    return at < this.#indexes.length ? at : at - this.#indexes.length;
  }

  #grow(): void {
    const capacity = Math.min(Math.max(firstCapacity, this.#count * 2), this.#maxMessages);
    const indexes: Index[] = [];
    const sizes: number[] = [];
    for (let offset = 0; offset < capacity; offset++) {
      const held = offset < this.#count;
      indexes.push(held ? must(this.#indexes[this.#at(offset)]) : 0);
      sizes.push(held ? must(this.#sizes[this.#at(offset)]) : 0);
    }
    this.#indexes = indexes;
    this.#sizes = sizes;
    this.#start = 0;
  }
}
