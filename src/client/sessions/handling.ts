/** Runs a handler for each due session of a kind, step by step, until it is deleted or stored. */
import { hasCode, TrubaError } from "../../base/errors.ts";
import type { DeliveredSession } from "../../protocol/verbs/requests.ts";
import type { Attempt, HandlerContext } from "../attempt.ts";
import type { BackoffOptions } from "../backoff.ts";
import { isNodeFull } from "../caller.ts";
import type { Declaration } from "../declarations.ts";
import type { Duration } from "../duration.ts";
import type { HeldSession } from "./held-session.ts";
import { repeatsUsedUp } from "./session-keeper.ts";
import { type Answer, answerOf, type NextOperation, Unstored } from "./next-operation.ts";
import type { NamesOf } from "../options.ts";
import { Session } from "./session.ts";
import { decodeRecord } from "./session-records.ts";
import { SessionPool, type SessionPoolParts } from "./session-pool.ts";
import { processing } from "../traced-caller.ts";
import type { ValueCodec } from "../values.ts";

/** Options of `handle`. Without type arguments, they fit every session kind. */
export interface HandleOptions<In = never, Out = [In] extends [never] ? unknown : In> {
  /** Stops this process's earlier handler with the same name, kind and database, for hot reloads. */
  readonly name?: string | undefined;
  /** The maximum number of sessions handled at a time. Default 1. */
  readonly concurrency?: number | undefined;
  /**
   * The time limit for one operation. On timeout the handler's signal aborts and the session is
   * stored with back-off. Default: none.
   */
  readonly timeout?: Duration | undefined;
  /** The retry delay. Default: 1 s, doubled per consecutive failure up to 5 min, with jitter. */
  readonly backoff?: BackoffOptions | undefined;
  /** Stops the handling: running steps finish, and their sessions go back uncounted. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Receives handler errors, failed session writes, and the error that ended the handling. Default:
   * they are logged (`logger` of `open`, else the console). An error that ends the handling then also
   * ends the process, unless `finished()` is awaited.
   *
   * To type its records, declare the parameter, as in `session?: Session<Step>`.
   */
  readonly onError?: ((error: unknown, session: Session<In, Out> | undefined) => void) | undefined;
}

export const handleNames: NamesOf<HandleOptions> = {
  name: true,
  concurrency: true,
  timeout: true,
  backoff: true,
  signal: true,
  onError: true,
};

/**
 * Returns the next operation, or nothing after using the session's own methods. If it throws, or
 * returns nothing while the session is open, the session is stored with back-off. A `FatalError`
 * makes it dead.
 */
export type SessionHandler<In, Out = In> = (
  session: Session<In, Out>,
  context: HandlerContext,
) => NextOperation<In> | undefined | void | Promise<NextOperation<In> | undefined | void>;

export interface HandlingParts<In, Out> extends SessionPoolParts {
  readonly values: ValueCodec<In, Out>;
  readonly declaration?: Declaration | undefined;
}

/** A running handler. It stops on request, when its signal aborts, or when the database closes. */
export class Handling<In, Out = In> extends SessionPool<Session<never, unknown>> {
  readonly #parts: HandlingParts<In, Out>;
  readonly #handler: SessionHandler<In, Out>;
  #seeksKind = false;
  /** The sessions whose handler is running. */
  readonly #running = new Set<HeldSession>();

  constructor(
    parts: HandlingParts<In, Out>,
    options: HandleOptions<In, Out>,
    handler: SessionHandler<In, Out>,
  ) {
    // A pool of `Session<In, Out>` would keep users from putting different handlings into one
    // array.
    super(parts, `sessions of kind "${parts.kind}"`, options as HandleOptions);
    this.#parts = parts;
    this.#handler = handler;
    this.begin(() => this.#awaitKind());
  }

  protected isWorking(): boolean {
    // A lost session is given back in the background, while its handler may still clean up.
    return [...this.#running].some((held) => held.writesCount === 0 || held.fate === "lost");
  }

  /** A partition may get a new kind late, or the node may have returned with other data. */
  protected kindMissing(): void {
    if (this.#seeksKind) return;
    this.#seeksKind = true;
    void this.useSilence(this.#awaitKind()).then(() => (this.#seeksKind = false));
  }

  /** Resolves with the kind's silence timeout in ms, once the kind exists and has its settings. */
  #awaitKind(): Promise<number> {
    const { keeper, kind: name, declaration } = this.#parts;
    const { declarations } = keeper.caller;
    return this.awaitSource(async (limited) => {
      const { kinds } = await keeper.caller.call("session.kinds", {}, limited);
      const named = kinds.filter(({ kind }) => kind === name);
      if (named.length === 0) {
        declarations.forget({ type: "kind", name });
        throw new TrubaError("NOKIND", `session kind "${name}" does not exist`);
      }
      await declarations.apply(declaration, limited.signal)?.catch((error: unknown) => {
        // The sessions of a closed kind are still delivered.
        if (!hasCode(error, "KINDCLOSED")) throw error;
      });
      return Math.min(...named.map(({ silenceMs }) => silenceMs));
    });
  }

  protected async handle(held: HeldSession, delivered: DeliveredSession): Promise<void> {
    const { keeper } = this.#parts;
    let session: Session<In, Out> | undefined;
    const { kind: destination, session: id, repeats: attempt, traceparent } = delivered;
    held.onFull = (error, tries) => {
      if (!this.isTaking) throw error;
      if (tries === 1) this.report(error, session, { session: id });
    };
    const context = (held.attempt = this.attempt([held]));
    const run = async (): Promise<void> => {
      try {
        session = await this.#sessionOf(held, delivered);
        let isFirst = true;
        for (; !session.settled && this.#mayStep(delivered, isFirst); isFirst = false)
          await this.#step(session, held, context);
        // This handler is stopping or paused, so let another handler continue with the next step.
        if (!session.settled) await keeper.release(held);
      } catch (error) {
        const failure = error instanceof Unstored ? error.cause : error;
        const wasAborted = this.isClosed;
        await this.#retryLater(held, delivered, error).catch((last: unknown) => {
          // The node stores the session when its silence timeout expires.
          keeper.lose(held, last as Error);
          if (!this.isClosed) this.report(last, session, { session: id });
          else if (!wasAborted) this.reportUnconfirmed(failure, session);
        });
        throw failure;
      }
      if (held.isDead) throw repeatsUsedUp(delivered);
    };
    const work = { destination, id, attempt, traceparent };
    await processing(keeper.caller, work, run).catch((error: unknown) =>
      this.report(error, session, { session: id }),
    );
    context.end();
  }

  #mayStep({ alone }: DeliveredSession, isFirst: boolean): boolean {
    if (this.yieldsToSuspect && alone !== true) return false;
    return !this.isPaused && (isFirst || this.isTaking);
  }

  async #sessionOf(held: HeldSession, delivered: DeliveredSession): Promise<Session<In, Out>> {
    const { keeper, values } = this.#parts;
    const { kind, repeats, createdAtMs } = delivered;
    const records = await Promise.all(
      delivered.records.map(async (record) =>
        keeper.caller.unready.checked(decodeRecord(values, record)),
      ),
    );
    return new Session({ held, keeper, values }, { kind, repeats, createdAtMs, records });
  }

  /** Calls the handler once and applies the operation that it returns. */
  async #step(session: Session<In, Out>, held: HeldSession, attempt: Attempt): Promise<void> {
    for (let wait; (wait = this.#parts.keeper.confirmStart(held));) await wait;
    this.#running.add(held);
    this.#parts.keeper.startHandler(held, this.timeoutMs);
    const next = await attempt
      .run(() => this.#handler(session, attempt))
      .finally(() => this.#running.delete(held));
    if (held.lostBy !== undefined) throw held.lostBy;
    if (session.settled) return;
    if (typeof next !== "object" || next === null) {
      const text = `the handler of session ${session.id} returned without deleting or storing it`;
      throw new TrubaError("BADVALUE", text);
    }
    await this.#apply(session, held, answerOf(next)).catch((error: unknown) => {
      if (this.isClosed) this.reportUnconfirmed(error, session);
      throw error;
    });
  }

  async #apply(session: Session<In, Out>, held: HeldSession, answer: Answer<In>): Promise<void> {
    const { keeper, values } = this.#parts;
    const { write, end } = answer;
    const send = async (): Promise<unknown> => {
      if (end === undefined) return write && session[write.how](write.record);
      const { unready } = keeper.caller;
      const last = write && {
        how: write.how,
        data: await unready.checked(values.encode(write.record)),
      };
      held.mustBeHeld();
      return keeper.finish(held, end, last);
    };
    await (write === undefined ? send() : keeper.recordStep(send));
  }

  async #retryLater(
    held: HeldSession,
    delivered: DeliveredSession,
    failure: unknown,
  ): Promise<void> {
    if (held.fate !== "held") return;
    const { keeper } = this.#parts;
    const afterMs = this.backoff.delayMs(keeper.failureNumber(delivered), failure);
    if (failure instanceof Unstored) await keeper.failToStore(held, failure.cause);
    // A step that was interrupted by shutdown does not count as failed.
    else if (this.isClosed || (!this.isTaking && isNodeFull(failure))) await keeper.interrupt(held);
    else await keeper.fail(held, afterMs, failure);
  }
}
