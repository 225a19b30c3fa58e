/** Runs a handler for each due session of a kind, step by step, until it is deleted or stored. */
import { TrubaError } from "../base/errors.ts";
import type { DeliveredSession } from "../protocol/requests.ts";
import type { HandlerContext } from "./attempt.ts";
import type { BackoffOptions } from "./backoff.ts";
import type { Duration } from "./duration.ts";
import type { Running } from "./feed-reader.ts";
import { HandlerPool } from "./handler-pool.ts";
import { type HeldSession, type SessionKeeper, signsInSilence } from "./held-session.ts";
import { LastingSubscription } from "./lasting-subscription.ts";
import type { NamesOf } from "./options.ts";
import { Session } from "./session.ts";
import { processing } from "./traced-caller.ts";
import type { ValueCodec } from "./values.ts";

/** Options of `handle`. */
export interface HandleOptions {
  /** Sessions at one time. Default 1. */
  readonly concurrency?: number;
  /**
   * The time limit for one operation. On timeout the handler's signal aborts and the session is
   * stored with back-off. Default: none.
   */
  readonly timeout?: Duration;
  /** Delay of a failed session: 1 s, doubled per repeat up to 5 min, less up to half at random. */
  readonly backoff?: BackoffOptions;
  /** Stops the handling: no session is taken any more, and those in hand are finished. */
  readonly signal?: AbortSignal;
  /**
   * Receives handler errors, failed session writes, and the error that ended the handling. Default:
   * they are logged (`logger` of `open`, else the console).
   */
  readonly onError?: (error: unknown, session: Session<never, unknown> | undefined) => void;
}

export const handleNames: NamesOf<HandleOptions> = {
  concurrency: true,
  timeout: true,
  backoff: true,
  signal: true,
  onError: true,
};

/**
 * A handler's next step. After `append` and `replace` it is called again with the updated records;
 * `delete` and `store` end its turn.
 */
export type NextOperation<In> =
  | { readonly append: In }
  | { readonly replace: In }
  | { readonly delete: true }
  | { readonly store: Duration };

/**
 * Returns the next operation, or nothing after using the session's own methods. If it throws, or
 * returns nothing while the session is open, the session is stored with back-off.
 */
export type SessionHandler<In, Out> = (
  session: Session<In, Out>,
  context: HandlerContext,
) => NextOperation<In> | undefined | void | Promise<NextOperation<In> | undefined | void>;

export interface HandlingParts<In, Out> {
  readonly keeper: SessionKeeper;
  readonly kind: string;
  readonly values: ValueCodec<In, Out>;
  readonly running: Set<Running>;
}

/** A running handler. It stops on request, when its signal aborts, or when the database closes. */
export class Handling<In, Out> extends HandlerPool<Session<never, unknown>> {
  readonly #parts: HandlingParts<In, Out>;
  readonly #handler: SessionHandler<In, Out>;
  #subscription: LastingSubscription<DeliveredSession> | undefined;
  #touchEveryMs = 1_000;
  readonly #held = new Set<HeldSession>();

  constructor(
    parts: HandlingParts<In, Out>,
    options: HandleOptions,
    handler: SessionHandler<In, Out>,
  ) {
    super(parts.keeper.caller, parts.running, `sessions of kind "${parts.kind}"`, options);
    this.#parts = parts;
    this.#handler = handler;
    this.start();
    void this.#begin();
  }

  /** Sessions that are handled now. */
  get inHand(): number {
    return this.#held.size;
  }

  protected isBusy(): boolean {
    return this.#held.size > 0;
  }

  protected unsubscribe(): void {
    this.#subscription?.close();
  }

  /** The kind's silence says how often a session needs a sign of life. */
  async #begin(): Promise<void> {
    const { keeper, kind } = this.#parts;
    try {
      const { kinds } = await keeper.caller.call("session.kinds", {});
      const silenceMs = kinds.find((one) => one.kind === kind)?.silenceMs;
      if (silenceMs === undefined)
        throw new TrubaError("NOKIND", `the node knows no kind of sessions "${kind}"`);
      this.#touchEveryMs = silenceMs / signsInSilence;
    } catch (error) {
      this.fail(error as Error);
      return;
    }
    if (!this.isTaking) return;
    const { channel } = keeper.caller;
    this.#subscription = new LastingSubscription({
      caller: keeper.caller,
      credit: this.concurrency,
      subscribe: (credit, sink) => channel.sessions({ kinds: [kind], credit }, sink),
      items: (sessions) => {
        for (const one of sessions) this.#take(one);
      },
      // A session's credit returns only after its last write.
      settled: () => Promise.resolve(),
      lost: (error) => {
        const fenced = new TrubaError("FENCED", `its session was stored: ${error.message}`);
        for (const held of this.#held) keeper.lose(held, fenced);
      },
      ended: (error) => this.fail(error),
    });
  }

  #take(delivered: DeliveredSession): void {
    const touchEveryMs = this.#touchEveryMs;
    const held = this.#parts.keeper.hold(delivered, { detached: false, touchEveryMs });
    this.#held.add(held);
    void this.#handle(held, delivered).finally(() => {
      this.#held.delete(held);
      this.#subscription?.giveBack(1);
      this.maybeFinish();
    });
  }

  async #handle(held: HeldSession, delivered: DeliveredSession): Promise<void> {
    let session: Session<In, Out> | undefined;
    const { kind: destination, session: id, repeats: attempt, traceparent } = delivered;
    const run = async (): Promise<void> => {
      try {
        session = await this.#sessionOf(held, delivered);
        for (let more = true; more;) more = await this.#step(session, held);
      } catch (error) {
        await this.#putOff(held, attempt, session, error);
        throw error;
      }
    };
    const work = { destination, id, attempt, traceparent };
    await processing(this.#parts.keeper.caller, work, run).catch((error: unknown) =>
      this.report(error, session, { session: held.session }),
    );
  }

  async #sessionOf(held: HeldSession, delivered: DeliveredSession): Promise<Session<In, Out>> {
    const { keeper, values } = this.#parts;
    const { kind, repeats, createdAtMs } = delivered;
    const records = await Promise.all(delivered.records.map((record) => values.decode(record)));
    return new Session({ held, keeper, values }, { kind, repeats, createdAtMs, records });
  }

  /** Calls the handler once and applies its answer. True if it must be called again. */
  async #step(session: Session<In, Out>, held: HeldSession): Promise<boolean> {
    const attempt = this.attempt(held);
    try {
      const next = await attempt.run(() => this.#handler(session, attempt));
      if (held.lostBy !== undefined) throw held.lostBy;
      if (session.settled) return false;
      return await doNext(session, next);
    } finally {
      attempt.end();
    }
  }

  async #putOff(
    held: HeldSession,
    repeats: number,
    session: Session<In, Out> | undefined,
    failure: unknown,
  ): Promise<void> {
    if (held.fate !== "held") return;
    try {
      // A handler that the end of the database interrupted has not failed.
      if (this.isClosed) await this.#parts.keeper.store(held, 0);
      else await this.#parts.keeper.fail(held, this.backoff.delayMs(repeats), failure);
    } catch (error) {
      // The node stores it after its silence.
      this.#parts.keeper.lose(held, error as Error);
      this.report(error, session, { session: held.session });
    }
  }
}

async function doNext<In, Out>(
  session: Session<In, Out>,
  next: NextOperation<In> | undefined | void,
): Promise<boolean> {
  if (next === undefined || next === null || typeof next !== "object")
    throw new TrubaError(
      "BADVALUE",
      `the handler of session ${session.id} returned without deleting or storing it`,
    );
  if ("append" in next) await session.append(next.append);
  else if ("replace" in next) await session.replace(next.replace);
  else if ("store" in next) await session.store(next.store);
  else if (next.delete) await session.delete();
  else
    throw new TrubaError(
      "BADVALUE",
      `the handler of session ${session.id} answered ${Object.keys(next).join(", ")}; it may answer append, replace, delete or store`,
    );
  return !session.settled;
}
