/**
 * Delivers sessions to their handler, one step per request. Each response is written under the
 * epoch of its delivery, so a node that has lost the session cannot change it.
 */
import { TrubaError } from "../base/errors.ts";
import type { Caller } from "../client/caller.ts";
import type { Subscription, SubscriptionSink } from "../protocol/channel.ts";
import { heartbeatsPerSilence, type HeldSession } from "../client/sessions/held-session.ts";
import { repeatsUsedUp, SessionKeeper } from "../client/sessions/session-keeper.ts";
import { Unstored } from "../client/sessions/next-operation.ts";
import { reasonOf } from "../protocol/reason.ts";
import type { DeliveredSession, WaitingSignal } from "../protocol/verbs/requests.ts";
import type { Courier } from "./dispatcher.ts";
import { isFatalReply } from "./failed-reply.ts";
import { readNextStep } from "./next-step.ts";
import { isUncounted, type RemoteHandler } from "./remote-handler.ts";
import { jsonBytes } from "./webhook.ts";

/** With 202 the handler takes over the session as an ordinary client, using the delivered epoch. */
const acceptedStatus = 202;

/** The settings of a kind that its deliveries depend on. */
export interface KindRules {
  /** Determines how often a session is kept alive. */
  readonly silenceMs: number;
  /** 0 = unlimited. */
  readonly maxRepeats: number;
}

export class SessionCourier implements Courier<DeliveredSession> {
  readonly #keeper: SessionKeeper;
  readonly #handler: RemoteHandler;
  readonly #touchEveryMs: number;
  readonly #maxRepeats: number;

  constructor(caller: Caller, handler: RemoteHandler, { silenceMs, maxRepeats }: KindRules) {
    this.#keeper = new SessionKeeper(caller);
    this.#handler = handler;
    this.#touchEveryMs = silenceMs / heartbeatsPerSilence;
    this.#maxRepeats = maxRepeats || Infinity;
    caller.channel.onLoss?.((loss) => this.#keeper.disconnected(loss));
    caller.channel.onNotice?.((notice) => {
      if ("session" in notice) this.#keeper.noticed(notice);
    });
  }

  subscribe(credit: number, sink: SubscriptionSink<DeliveredSession>): Subscription {
    const kinds = [this.#handler.settings.name];
    return this.#keeper.caller.channel.sessions({ kinds, credit }, sink);
  }

  deliver(delivered: DeliveredSession): Promise<void> {
    const keeper = this.#keeper;
    const held = keeper.hold(delivered, { detached: false, touchEveryMs: this.#touchEveryMs });
    // A step that the handler has done waits for a full node, which logs the cause itself.
    held.onFull = () => {};
    // If the final write fails, the session is redelivered after its silence timeout.
    return this.#runSteps(held, delivered)
      .catch((error: unknown) => this.#retryLater(held, delivered, error))
      .catch((error: Error) => keeper.lose(held, error));
  }

  abandon(error: Error): void {
    this.#keeper.loseAll(error);
  }

  async #runSteps(held: HeldSession, delivered: DeliveredSession): Promise<void> {
    const keeper = this.#keeper;
    const { session, kind, epoch, repeats: attempt, createdAtMs: atMs, traceparent } = delivered;
    const records = delivered.records.map(jsonBytes);
    const work = { key: session, attempt, isLast: attempt >= this.#maxRepeats };
    for (let step = 0; held.fate === "held"; step++) {
      // Another request has opened the breaker, so release the session until the handler recovers.
      if (step > 0 && this.#handler.breaker.isOpen) {
        await keeper.release(held);
        return;
      }
      const data = {
        session,
        kind,
        attempt,
        epoch,
        records,
        signals: held.signals.map(jsonSignal),
      };
      held.readSignalsCount = held.signals.length;
      // The creation time distinguishes the sessions of two databases that share a handler.
      const identity = [session, atMs, epoch, step];
      const event = { type: "session.due", identity, atMs, data, traceparent } as const;
      const reply = await this.#handler.ask(work, event, held.signal);
      if (reply.status === acceptedStatus)
        return keeper.lose(
          held,
          new TrubaError("FENCED", "the handler has taken over the session"),
        );
      const { write, end } = readNextStep(reply);
      const last = write && { how: write.how, data: write.record };
      const send = async (): Promise<unknown> =>
        end === undefined
          ? last && keeper[last.how](held, last.data)
          : keeper.finish(held, end, last);
      await (last === undefined ? send() : keeper.recordStep(send));
      if (write?.how === "replace") records.length = 0;
      if (write !== undefined) records.push(jsonBytes(write.record));
    }
    if (held.isDead) this.#handler.failed(repeatsUsedUp(delivered), { id: session, attempt });
  }

  async #retryLater(held: HeldSession, delivered: DeliveredSession, error: unknown): Promise<void> {
    if (held.fate !== "held") return;
    const keeper = this.#keeper;
    const facts = { id: held.session, attempt: keeper.failureNumber(delivered) };
    const afterMs = this.#handler.failed(error, facts);
    if (error instanceof Unstored) await keeper.failToStore(held, error.cause);
    else if (isUncounted(error)) await keeper.release(held, afterMs);
    // The stack would show only this node's code.
    else await keeper.fail(held, afterMs, reasonOf(error), isFatalReply(error));
  }
}

function jsonSignal({ record, atMs }: WaitingSignal): object {
  return { record: jsonBytes(record), at: new Date(atMs).toISOString() };
}
