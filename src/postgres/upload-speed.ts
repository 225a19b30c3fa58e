/**
 * How long a large query may take to reach the database. The server says nothing while it receives
 * one, and the buffers of the system and of proxies hide its progress. So a slow line would look
 * like a dead one. A connection therefore times a few smaller samples before its first large query.
 * On a fast line they add next to nothing to the deadline.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { SystemRandom } from "../base/system-random.ts";

/** A sample vouches for queries of this many times its size. Lines let short bursts pass faster. */
const reach = 8;
/** The line may be this many times slower than it was, as when both connections use it. */
const margin = 3;

export class UploadSpeed {
  readonly #clock: Clock;
  #knownBytes: number = limits.storeUnmeasuredBytes;
  #msPerByte = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isKnownFor(bytes: number): boolean {
    return bytes <= this.#knownBytes;
  }

  /** The time for sending a query, which does not count as silence. */
  allowedMs(bytes: number): number {
    return margin * this.#msPerByte * bytes;
  }

  /** Times one sample on the way to a query of `bytes`. Rejects as `send` does. */
  async measure(bytes: number, send: (sample: Buffer) => Promise<unknown>): Promise<void> {
    const size = Math.min(this.#knownBytes, Math.ceil((2 * bytes) / reach));
    // Random, since a tunnel may compress.
    const random = new SystemRandom();
    const block = new Uint32Array(16_384).map(() => random.u32());
    const sample = Buffer.alloc(size, new Uint8Array(block.buffer));
    const startMs = this.#clock.monotonicMs();
    await send(sample);
    // Anything longer was a stall of this process.
    const maxMs = limits.storeAnswerMaxMs + this.allowedMs(size);
    this.#msPerByte = Math.min(this.#clock.monotonicMs() - startMs, maxMs) / size;
    this.#knownBytes = reach * size;
  }
}
