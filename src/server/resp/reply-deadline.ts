/**
 * Answers a write that has no request id before its client resends it. redis-py resends a command,
 * or its whole pipeline, after 5 s of silence, but never after an error. Both would be applied.
 *
 * So from such a write until the connection has no request left, every request has a deadline.
 * Time stands still while the connection waits on purpose, as for a blocking pop, or for its client
 * to read. Truba's library has its own timeout, and resends only what is safe to repeat.
 *
 * A request costs neither a timer nor a reading of the clock: it notes the time of the last tick.
 */
import { limits } from "../../base/limits.ts";
import { type Clock, type Timer, processStallMs } from "../../base/time/clock.ts";
import { errorOutcome } from "../../machines/outcome.ts";
import type { ReplyQueue } from "./reply-queue.ts";

/** These members are documented at `ClientConnection`. */
interface WaitingClient {
  readonly context: { readonly clock: Clock };
  readonly queue: ReplyQueue;
  readonly libraryName: string;
  readonly isPaused: boolean;
  readonly waitsForNode: boolean;
  flush(): void;
}

const cause = `the disk, the other replicas or PostgreSQL are slow or unreachable (see "truba status")`;

export const unconfirmedWrite = errorOutcome(
  "UNKNOWNOUTCOME",
  `the write was not confirmed within 4 s, and may still be applied: ${cause}. Check its effect before you repeat it. A write with REQUEST id waits longer, and is safe to repeat`,
);

export const unstartedWrite = errorOutcome(
  "OVERLOADED",
  `the command could not start within 4 s, and was not applied: ${cause}. Send it again later`,
  limits.overloadedRetryAfterMs,
);

export const unfinishedRead = errorOutcome(
  "NOQUORUM",
  `the read did not finish within 4 s, in a pipeline with a write that has no request id: ${cause}. Repeat only the read`,
  limits.notLeaderRetryAfterMs,
);

const tickMs = 250;

export class ReplyDeadline {
  /** Set while input that has missed the deadline is executed. Its writes must be refused. */
  isMissed = false;
  readonly #client: WaitingClient;
  #isActive = false;
  #timer: Timer | undefined;
  /** For how long the connection has waited, as of the last tick. */
  #waitedMs = 0;
  /** When the timer was set (monotonic). */
  #setMs = 0;

  constructor(client: WaitingClient) {
    this.#client = client;
  }

  /** Called before new input is executed. */
  received(): void {
    const { queue, isPaused } = this.#client;
    queue.arrivedMs = this.#waitedMs;
    if (this.#isActive && queue.length === 0 && !isPaused) this.#isActive = false;
  }

  /** Called for each write without a request id. */
  start(): void {
    if (this.#isActive || this.#client.libraryName === "truba") return;
    this.#isActive = true;
    if (this.#timer === undefined) this.#setTimer();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #setTimer(): void {
    const { clock } = this.#client.context;
    this.#setMs = clock.monotonicMs();
    this.#timer = clock.after(tickMs, () => this.#tick());
  }

  #tick(): void {
    const client = this.#client;
    const { queue } = client;
    this.#isActive &&= queue.length > 0 || client.isPaused;
    this.#timer = undefined;
    if (!this.#isActive) return;
    // After a pause of this process, the outcomes need a moment to arrive.
    const elapsedMs = Math.min(client.context.clock.monotonicMs() - this.#setMs, processStallMs);
    this.#setTimer();
    if (!client.waitsForNode) return;
    this.#waitedMs += Math.round(elapsedMs);
    const dueMs = this.#waitedMs - limits.writeReplyMaxMs;
    queue.giveUp(dueMs);
    this.isMissed = queue.length === 0 && queue.arrivedMs <= dueMs;
    client.flush();
    this.isMissed = false;
  }
}
