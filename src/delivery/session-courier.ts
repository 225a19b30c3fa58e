/**
 * Brings sessions to their handler, step by step. Each answer is written under the epoch of its
 * delivery, so a node that has lost the session changes nothing.
 */
import { TrubaError } from "../base/errors.ts";
import type { Caller } from "../client/caller.ts";
import type { Subscription, SubscriptionSink } from "../client/channel.ts";
import { type HeldSession, SessionKeeper, signsInSilence } from "../client/held-session.ts";
import type { DeliveredSession } from "../protocol/requests.ts";
import type { Courier } from "./dispatcher.ts";
import { readNextStep } from "./next-step.ts";
import type { RemoteHandler } from "./remote-handler.ts";
import { jsonBytes } from "./webhook.ts";

/** The handler goes on as an ordinary client, with the epoch that it was given. */
const acceptedStatus = 202;

const noRepeatsLeft = "it stored a session that had no repeats left, so the session is dead";

export class SessionCourier implements Courier<DeliveredSession> {
  readonly #keeper: SessionKeeper;
  readonly #handler: RemoteHandler;
  readonly #touchEveryMs: number;

  constructor(caller: Caller, handler: RemoteHandler, silenceMs: number) {
    this.#keeper = new SessionKeeper(caller);
    this.#handler = handler;
    this.#touchEveryMs = silenceMs / signsInSilence;
  }

  subscribe(credit: number, sink: SubscriptionSink<DeliveredSession>): Subscription {
    const kinds = [this.#handler.settings.name];
    return this.#keeper.caller.channel.sessions({ kinds, credit }, sink);
  }

  async deliver(delivered: DeliveredSession): Promise<void> {
    const keeper = this.#keeper;
    const held = keeper.hold(delivered, { detached: false, touchEveryMs: this.#touchEveryMs });
    try {
      await this.#converse(held, delivered);
    } catch (error) {
      if (held.fate !== "held") return;
      const afterMs = this.#handler.failed(error, { id: held.session, attempt: delivered.repeats });
      // If this write fails too, the session comes back after its silence.
      await keeper.fail(held, afterMs, error).catch((last: Error) => keeper.lose(held, last));
    }
  }

  abandon(error: Error): void {
    this.#keeper.loseAll(error);
  }

  async #converse(held: HeldSession, delivered: DeliveredSession): Promise<void> {
    const keeper = this.#keeper;
    const { session, kind, epoch, repeats: attempt, createdAtMs, traceparent } = delivered;
    const records = delivered.records.map(jsonBytes);
    const data = { session, kind, attempt, epoch, records };
    for (let step = 0; held.fate === "held"; step++) {
      // The time tells apart the sessions of two databases that share a handler.
      const identity = [session, createdAtMs, epoch, step];
      const event = { type: "session.due", identity, data, traceparent } as const;
      const reply = await this.#handler.ask(event, held.signal);
      if (reply.status === acceptedStatus) {
        keeper.lose(held, new TrubaError("FENCED", "the handler has taken the session over"));
        return;
      }
      const next = readNextStep(reply.body);
      if (next.operation === "delete") await keeper.delete(held);
      else if (next.operation === "store") {
        const { status } = await keeper.store(held, next.afterMs);
        if (status === "dead") this.#handler.failed(noRepeatsLeft, { id: session, attempt });
      } else {
        await keeper[next.operation](held, next.record);
        if (next.operation === "replace") records.length = 0;
        records.push(jsonBytes(next.record));
      }
    }
  }
}
