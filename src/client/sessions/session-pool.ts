/**
 * Takes due sessions of one kind and keeps them alive, for session handlers and workflow workers.
 */
import { must } from "../../base/assert.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { YoungMap } from "../../base/young-map.ts";
import type { DeliveredSession } from "../../protocol/verbs/requests.ts";
import type { Running } from "../feed-reader.ts";
import { HandlerPool, type PoolOptions } from "../handler-pool.ts";
import { heartbeatsPerSilence, type HeldSession } from "./held-session.ts";
import type { SessionKeeper } from "./session-keeper.ts";
import { LastingSubscription } from "../lasting-subscription.ts";

export interface SessionPoolParts {
  readonly keeper: SessionKeeper;
  readonly kind: string;
  readonly running: Set<Running>;
}

type Subscription = LastingSubscription<DeliveredSession>;

export abstract class SessionPool<Subject> extends HandlerPool<Subject> {
  readonly #parts: SessionPoolParts;
  #subscription: Subscription | undefined;
  /** Each with the subscription that has delivered it. */
  readonly #held = new YoungMap<HeldSession, Subscription>();
  /** The sessions whose `begin` has no response yet. */
  readonly #beginning = new Set<HeldSession>();
  #silenceMs: number | undefined;
  #drained = Promise.resolve();

  constructor(parts: SessionPoolParts, of: string, options: PoolOptions<Subject>) {
    super(parts.keeper.caller, parts.running, of, options);
    this.#parts = parts;
  }

  /** The number of sessions currently being handled. */
  get inHand(): number {
    return this.#held.size;
  }

  /** Handles one delivery to its end. It must not reject. */
  protected abstract handle(held: HeldSession, delivered: DeliveredSession): Promise<void>;

  protected isBusy(): boolean {
    return this.#held.size > 0;
  }

  protected unsubscribe(): void {
    this.stopDeliveries();
  }

  protected stopRenewals(): void {
    for (const held of this.#held.keys()) this.#parts.keeper.stopHeartbeats(held);
    // If the connection closed first, the node would take them for interrupted ones.
    for (const held of this.#beginning) void this.#release(held);
  }

  /**
   * Subscribes once `silenceOf` resolves with the silence timeout in ms. A rejection stops the
   * pool.
   */
  protected begin(silenceOf: () => Promise<number>): void {
    this.start();
    void this.useSilence(silenceOf());
  }

  /** The timeout applies to the sessions whose deliveries name none. This never rejects. */
  protected useSilence(silence: Promise<number>): Promise<void> {
    return silence.then(
      (silenceMs) => {
        this.#silenceMs = silenceMs;
        this.takeWork();
      },
      (error: unknown) => this.fail(error as Error),
    );
  }

  /** The channel gives back the sessions that are on their way. */
  protected stopDeliveries(): void {
    this.#drained = this.#subscription?.close(this.#drained) ?? this.#drained;
    this.#subscription = undefined;
  }

  protected givenBack(): Promise<void> {
    return this.#drained;
  }

  /** The name by which the next subscription takes sessions. */
  protected takenKind(): string {
    return this.#parts.kind;
  }

  /** Called if a partition lacks the kind. The pool keeps trying to subscribe. */
  protected abstract kindMissing(): void;

  protected takeWork(): void {
    if (!this.mayStart || this.#silenceMs === undefined) return;
    if (this.#subscription !== undefined) return this.#subscription.scheduleFlush();
    const { keeper } = this.#parts;
    const { channel } = keeper.caller;
    const subscription: Subscription = new LastingSubscription({
      caller: keeper.caller,
      wanted: () => this.concurrency - this.#held.size,
      subscribe: (credit, sink) => {
        const flags = { isolates: true, confirms: channel.level === maxLevel };
        return channel.sessions({ kinds: [this.takenKind()], credit, ...flags }, sink);
      },
      items: (sessions) => {
        for (const one of sessions) this.#take(one, subscription);
      },
      settled: () => keeper.caller.resultsWritten(),
      lost: (loss) => {
        const own = [...this.#held].flatMap(([held, from]) => (from === subscription ? held : []));
        keeper.disconnected(loss, new Set(own));
      },
      retries: ({ code }) => {
        if (code === "NOKIND") this.kindMissing();
        return code === "NOKIND";
      },
      ended: (error) => this.fail(error),
    });
    this.#subscription = subscription;
  }

  #take(delivered: DeliveredSession, from: Subscription): void {
    // Another process may have declared another timeout since this pool has started.
    const touchEveryMs = (delivered.silenceMs ?? must(this.#silenceMs)) / heartbeatsPerSilence;
    const held = this.#parts.keeper.hold(delivered, { detached: false, touchEveryMs });
    if (delivered.silenceEndsAtMs !== undefined)
      held.confirmedAtMs = delivered.silenceEndsAtMs - held.extraRetryMs;
    this.#held.set(held, from);
    const round = delivered.alone === true ? undefined : this.isolation.beginWork();
    void this.inContext(() => this.#admit(held, delivered)).finally(() => {
      if (round !== undefined) this.isolation.endWork(round);
      this.#parts.keeper.abandon(held);
      this.#held.delete(held);
      from.finished();
      this.#subscription?.scheduleFlush();
      this.maybeFinish();
    });
  }

  #admit(held: HeldSession, delivered: DeliveredSession): Promise<void> {
    const { keeper } = this.#parts;
    if (delivered.alone !== true) {
      if (this.yieldsToSuspect) return this.#release(held);
      if (delivered.awaitsBegin !== true) return this.handle(held, delivered);
      this.#beginning.add(held);
      // From now on a loss would make it dead, so a shared directory must keep it.
      keeper.startHandler(held);
      const begun = keeper.begin(held).finally(() => this.#beginning.delete(held));
      return begun.then(
        () => (this.isClosed ? this.#release(held) : this.handle(held, delivered)),
        () => this.#release(held),
      );
    }
    const { session, run, repeats } = delivered;
    return this.runAlone({
      name: run === undefined ? `session ${session}` : `run "${run.id}"`,
      // A run has losses to spare, so even one that crashes after hours is found before the limit.
      ...(run && { patience: 2 ** (repeats - limits.runLossesBeforeIsolationCount - 1) }),
      mayStart: () => held.fate === "held",
      begin: (signal) => keeper.begin(held, signal),
      run: () => this.handle(held, delivered),
      giveBack: () => this.#release(held),
    });
  }

  async #release(held: HeldSession): Promise<void> {
    const { keeper } = this.#parts;
    if (held.fate !== "held") return;
    // If this fails, the node stores the session when its silence timeout expires.
    await keeper.release(held).catch((error: unknown) => keeper.lose(held, error as Error));
  }
}
