/**
 * Estimates how long a large query takes to reach the database. The server sends nothing while it
 * receives a query, and OS and proxy buffers hide the progress, so a slow network would look like a
 * dead connection. A connection therefore times a few smaller samples before its first large query.
 * On a fast network the estimate adds almost nothing to the deadline.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { SystemRandom } from "../base/system-random.ts";

/**
 * A sample is trusted for queries up to this multiple of its size, since short bursts run faster.
 */
const extrapolationFactor = 8;
/** The network may be this many times slower than measured, as when both connections use it. */
const margin = 3;

export class UploadSpeed {
  readonly #clock: Clock;
  #knownBytes: number = limits.databaseUnmeasuredBytes;
  #msPerByte = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isKnownFor(bytes: number): boolean {
    return bytes <= this.#knownBytes;
  }

  /** The time allowed for sending a query, which does not count toward the response timeout. */
  allowedMs(bytes: number): number {
    return margin * this.#msPerByte * bytes;
  }

  /** Times one sample in preparation for a query of `bytes`. Rejects if `send` rejects. */
  async measure(bytes: number, send: (sample: Buffer) => Promise<unknown>): Promise<void> {
    const size = Math.min(this.#knownBytes, Math.ceil((2 * bytes) / extrapolationFactor));
    // Random data, because a tunnel may compress the traffic.
    const random = new SystemRandom();
    const block = new Uint32Array(16_384).map(() => random.u32());
    const sample = Buffer.alloc(size, new Uint8Array(block.buffer));
    const startMs = this.#clock.monotonicMs();
    await send(sample);
    // Cap the measurement: anything longer must have been a stall of this process.
    const maxMs = limits.storeAnswerMaxMs + this.allowedMs(size);
    this.#msPerByte = Math.min(this.#clock.monotonicMs() - startMs, maxMs) / size;
    this.#knownBytes = extrapolationFactor * size;
  }
}
