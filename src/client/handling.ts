/** Runs a handler for each due session of a kind, step by step, until it is deleted or stored. */
import { TrubaError } from "../base/errors.ts";
import type { DeliveredSession } from "../protocol/requests.ts";
import type { HandlerContext } from "./attempt.ts";
import type { BackoffOptions } from "./backoff.ts";
import { isNodeFull } from "./caller.ts";
import type { Duration } from "./duration.ts";
import type { Running } from "./feed-reader.ts";
import { HandlerPool } from "./handler-pool.ts";
import {
  type HeldSession,
  repeatsUsedUp,
  type SessionKeeper,
  signsInSilence,
} from "./held-session.ts";
import { LastingSubscription } from "./lasting-subscription.ts";
import { type Answer, answerOf, type NextOperation, Unstored } from "./next-operation.ts";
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
  /** Delay of a failed session: 1 s, doubled per failure in a row up to 5 min, with jitter. */
  readonly backoff?: BackoffOptions;
  /** Stops the handling: running steps finish, and their sessions go back uncounted. */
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
      const silenceMs = Math.min(
        ...kinds.map((one) => (one.kind === kind ? one.silenceMs : Infinity)),
      );
      if (silenceMs === Infinity)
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
    const { keeper } = this.#parts;
    let session: Session<In, Out> | undefined;
    const { kind: destination, session: id, repeats: attempt, traceparent } = delivered;
    const run = async (): Promise<void> => {
      try {
        session = await this.#sessionOf(held, delivered);
        do await this.#step(session, held);
        while (!session.settled && (this.isTaking || !keeper.caller.hasLevel2));
        // The handling stops, and another one goes on with the next step.
        if (!session.settled) await keeper.release(held);
      } catch (error) {
        const failure = error instanceof Unstored ? error.cause : error;
        await this.#putOff(held, delivered, error).catch((last: unknown) => {
          // The node stores it after its silence.
          keeper.lose(held, last as Error);
          this.report(last, session, { session: id });
        });
        throw failure;
      }
      if (held.isDead) throw repeatsUsedUp(delivered);
    };
    const work = { destination, id, attempt, traceparent };
    await processing(keeper.caller, work, run).catch((error: unknown) =>
      this.report(error, session, { session: id }),
    );
  }

  async #sessionOf(held: HeldSession, delivered: DeliveredSession): Promise<Session<In, Out>> {
    const { keeper, values } = this.#parts;
    const { kind, repeats, createdAtMs } = delivered;
    const records = await Promise.all(delivered.records.map((record) => values.decode(record)));
    return new Session({ held, keeper, values }, { kind, repeats, createdAtMs, records });
  }

  /** Calls the handler once and applies its answer. */
  async #step(session: Session<In, Out>, held: HeldSession): Promise<void> {
    const attempt = this.attempt(held);
    try {
      const next = await attempt.run(() => this.#handler(session, attempt));
      if (held.lostBy !== undefined) throw held.lostBy;
      if (session.settled) return;
      if (typeof next !== "object" || next === null) {
        const text = `the handler of session ${session.id} returned without deleting or storing it`;
        throw new TrubaError("BADVALUE", text);
      }
      await this.#apply(session, held, answerOf(next));
    } finally {
      attempt.end();
    }
  }

  async #apply(session: Session<In, Out>, held: HeldSession, answer: Answer<In>): Promise<void> {
    const { keeper, values } = this.#parts;
    const { write, end } = answer;
    const send = async (): Promise<unknown> => {
      if (end === undefined) return write && session[write.how](write.record);
      const last = write && { how: write.how, data: await values.encode(write.record) };
      held.mustBeHeld();
      return keeper.finish(held, end, last);
    };
    const onFull = (error: unknown, tries: number): void => {
      if (!this.isTaking) throw error;
      if (tries === 1) this.report(error, session, { session: session.id });
    };
    await (write === undefined ? send() : keeper.recordStep(held, send, onFull));
  }

  async #putOff(held: HeldSession, delivered: DeliveredSession, failure: unknown): Promise<void> {
    if (held.fate !== "held") return;
    const { keeper } = this.#parts;
    const afterMs = this.backoff.delayMs(keeper.failureNumber(delivered));
    if (failure instanceof Unstored) await keeper.failToStore(held, afterMs, failure.cause);
    // A step that a stop has interrupted has not failed.
    else if (this.isClosed || (!this.isTaking && isNodeFull(failure))) await keeper.release(held);
    else await keeper.fail(held, afterMs, failure);
  }
}
