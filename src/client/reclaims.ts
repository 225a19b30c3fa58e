/**
 * Moves held tasks or sessions to the client's next connection, while their handlers keep running.
 *
 * The client cannot tell a dead node, whose work is reserved, from a broken connection, after which
 * another worker may have the work. So it gives up after the grace period, unless it learns that
 * PostgreSQL is away: the work then goes on until its lease ends. A reclaim has no request id: it is
 * idempotent, and each attempt must take effect for its own connection.
 */
import { hasCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { afterSilence } from "../base/time/clock.ts";
import { pause } from "../base/time/pause.ts";
import { type Caller, isTriedAgain } from "./caller.ts";
import type { CallOptions } from "../protocol/channel.ts";

export interface Reclaim<Item, Response> {
  /** None of them may have a reclaim in progress. */
  readonly items: readonly Item[];
  /** Shortens the grace period. */
  readonly maxMs?: number;
  /** Whether any of them is still held. */
  isWanted(): boolean;
  send(options: CallOptions): Promise<Response>;
  answered(response: Response): void;
  /** The node has refused, or with NOCONNECTION, has not answered in time. */
  failed(error: TrubaError): void;
}

export class Reclaims<Item> {
  readonly #caller: Caller;
  /** `isStale`: a connection was lost during the current attempt, which may have used it. */
  readonly #pending = new Map<Item, { isStale: boolean }>();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** Whether it is unknown if the client still holds this item. */
  isPending(item: Item): boolean {
    return this.#pending.size > 0 && this.#pending.has(item);
  }

  /** Notes that the connection of these items was lost. Returns those that need a new reclaim. */
  interrupt(items: readonly Item[]): Item[] {
    return items.filter((item) => {
      const pending = this.#pending.get(item);
      if (pending !== undefined) pending.isStale = true;
      return pending === undefined;
    });
  }

  start<Response>(reclaim: Reclaim<Item, Response>): void {
    const state = { isStale: false };
    for (const item of reclaim.items) this.#pending.set(item, state);
    void this.#run(reclaim, state);
  }

  async #run<Response>(
    reclaim: Reclaim<Item, Response>,
    state: { isStale: boolean },
  ): Promise<void> {
    const { clock, channel } = this.#caller;
    const maxMs = Math.round(Math.min(limits.reclaimGraceMs, reclaim.maxMs ?? Infinity));
    const overdue = new AbortController();
    const text = `the connection was lost, and no node confirmed the holder within ${maxMs} ms`;
    const timer = afterSilence(clock, maxMs, () =>
      overdue.abort(new TrubaError("NOCONNECTION", text)),
    );
    let options: CallOptions = { signal: overdue.signal, untilMs: clock.monotonicMs() + maxMs };
    const failed = (error: unknown): undefined => {
      if (hasCode(error, "NOQUORUM") && channel.isOnDatabase === true) {
        timer.cancel();
        options = {};
      }
      if (options.signal === undefined && !reclaim.isWanted()) throw error;
      return ignoreTransient(error);
    };
    const end = (): void => {
      timer.cancel();
      for (const item of reclaim.items) this.#pending.delete(item);
    };
    let response: Response | undefined;
    try {
      for (;;) {
        state.isStale = false;
        response = await reclaim.send(options).catch(failed);
        if (response !== undefined && !state.isStale) break;
        await pause(clock, limits.reclaimRetryMs, overdue.signal);
      }
    } catch (error) {
      end();
      return reclaim.failed(error as TrubaError);
    }
    end();
    reclaim.answered(response);
  }
}

/** A full node is left for another one, and a stream that has ended is opened again. */
function ignoreTransient(error: unknown): undefined {
  const code = error instanceof TrubaError ? error.code : undefined;
  if (code === "DISKFULL" || code === "NOSUBSCRIPTION" || isTriedAgain(error)) return undefined;
  throw error;
}
