/**
 * Decides when a write may be sent. It waits first for the earlier writes to its targets
 * (write-lines.ts), and then for the client's limit on writes in flight, so that a bulk load runs
 * completely. A write that waits in its line does not count towards that limit: the line of a lost
 * partition must not keep the others waiting.
 *
 * A write needs no timer while it waits, because the writes before it have earlier deadlines. Its
 * own timeout begins anew if they have succeeded.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import { errorText, TrubaError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import type { Channel } from "../protocol/channel.ts";
import { type LinedWrite, WriteLines } from "./write-lines.ts";

/** A write from its call to its end. */
export interface PendingWrite {
  readonly lined: LinedWrite;
  readonly signal: AbortSignal | undefined;
  /** How many writes of the program the request holds. */
  readonly writesCount: number;
  /** How long it is retried. */
  readonly maxMs: number;
  /** Its deadline, by the monotonic clock. */
  endMs: number;
  /** Whether it counts towards the limit on writes in flight. */
  isCounted: boolean;
}

/** A write that waits because of the limit. */
interface WaitingWrite {
  readonly write: PendingWrite;
  readonly sinceMs: number;
  begin(): void;
  refuse(error: Error): void;
}

interface TurnParts {
  readonly channel: Pick<Channel, "explainSilence" | "isNodeReady">;
  readonly clock: Clock;
  readonly timeoutMs: number;
}

export class WriteTurns {
  readonly lines = new WriteLines();
  readonly #parts: TurnParts;
  #writesCount = 0;
  readonly #waiting = new Fifo<WaitingWrite>();

  constructor(parts: TurnParts) {
    this.#parts = parts;
  }

  /** Retries for a partition without a majority must leave capacity for the other partitions. */
  get crowdsOutOthers(): boolean {
    const isReady = this.#parts.channel.isNodeReady === true;
    return isReady && this.#writesCount > limits.clientWritesMaxCount / 2;
  }

  /** Whether no write is in a line, and the next one need not wait for capacity. */
  get isIdle(): boolean {
    return this.lines.isEmpty && this.#writesCount < limits.clientWritesMaxCount;
  }

  /** Returns whether the write may be sent now. If not, it must {@link wait}. */
  maybeAdmit(write: PendingWrite): boolean {
    if (!write.lined.maySend) return false;
    if (!write.isCounted && this.#writesCount < limits.clientWritesMaxCount) this.#count(write);
    return write.isCounted;
  }

  /**
   * Resolves when the write may be sent. Rejects with the signal's reason, or with NOCONNECTION if
   * the writes before it have failed until its deadline.
   */
  async wait(write: PendingWrite): Promise<void> {
    const { lined } = write;
    do {
      if (lined.maySend) await this.#capacity(write);
      else {
        this.#uncount(write);
        await lined.turn(write.signal);
      }
      const { failure } = lined;
      const nowMs = this.#parts.clock.monotonicMs();
      write.endMs = Math.max(write.endMs, failure?.endMs ?? nowMs + write.maxMs);
      if (failure !== undefined && nowMs >= write.endMs) throw this.#overdue(failure.error);
    } while (!this.maybeAdmit(write));
  }

  /** The call has ended. */
  end(write: PendingWrite, hasSucceeded: boolean): void {
    if (!hasSucceeded && this.#parts.clock.monotonicMs() >= write.endMs) this.#refuseOverdue();
    this.#uncount(write);
    write.lined.leave(hasSucceeded);
  }

  #count(write: PendingWrite): void {
    write.isCounted = true;
    this.#writesCount += write.writesCount;
  }

  /** Lets the oldest waiting writes start in place of this one. */
  #uncount(write: PendingWrite): void {
    if (!write.isCounted) return;
    write.isCounted = false;
    this.#writesCount -= write.writesCount;
    while (this.#writesCount < limits.clientWritesMaxCount) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      if (next.write.signal?.aborted === true) continue;
      this.#count(next.write);
      next.begin();
    }
  }

  #capacity(write: PendingWrite): Promise<void> {
    const { signal } = write;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const stop = (): void => reject(signal?.reason as Error);
      onAbort(signal, stop);
      this.#waiting.push({
        write,
        sinceMs: this.#parts.clock.monotonicMs(),
        begin: () => {
          offAbort(signal, stop);
          resolve();
        },
        refuse: (error) => {
          offAbort(signal, stop);
          reject(error);
        },
      });
    });
  }

  /**
   * After a write timed out, rejects the writes that have waited for capacity for over half the
   * timeout, since they would time out too.
   */
  #refuseOverdue(): void {
    const { clock, channel, timeoutMs } = this.#parts;
    const beforeMs = clock.monotonicMs() - timeoutMs / 2;
    const text = `not sent: earlier writes got no response within ${timeoutMs} ms`;
    let cause: string | undefined;
    for (;;) {
      const next = this.#waiting.first;
      if (next === undefined || next.sinceMs > beforeMs) return;
      this.#waiting.shift();
      cause ??= channel.explainSilence?.() ?? "";
      next.refuse(new TrubaError("NOCONNECTION", text + cause));
    }
  }

  /** The write gets the error of its line, unless that would call its own outcome unknown. */
  #overdue(cause: TrubaError): TrubaError {
    const code = cause.code === "UNKNOWNOUTCOME" ? "NOCONNECTION" : cause.code;
    const text = `not sent: earlier writes did not succeed within ${this.#parts.timeoutMs} ms: ${errorText(cause)}`;
    return new TrubaError(code, text, { cause });
  }
}
