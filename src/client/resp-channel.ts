/**
 * The channel over TCP: RESP on one pipelined connection at a time. After a loss it tries the next
 * address, with back-off. Requests in flight get UNKNOWNOUTCOME. Unsent requests wait for the next
 * connection, or get NOCONNECTION if no address answers.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import { must } from "../base/assert.ts";
import type { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type {
  AnyDocumentRequest,
  DocumentRequestOf,
  DocumentResponseOf,
  DocumentVerb,
} from "../protocol/document-requests.ts";
import type { DocumentEvent } from "../protocol/documents.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { RespReply } from "../protocol/resp-reply.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  RequestOf,
  ResponseOf,
  Verb,
} from "../protocol/requests.ts";
import { AnswerWatch, type Unsent } from "./answer-watch.ts";
import type { CallOptions, Channel, SubscriptionSink, Watching, WatchSink } from "./channel.ts";
import { Failover, type FailoverOptions } from "./failover.ts";
import { closed, lost, overloaded, unknownOutcome } from "./channel-failures.ts";
import { RespCall } from "./resp-call.ts";
import { documentAnswerIn } from "./resp-documents.ts";
import { RespGroup } from "./resp-group.ts";
import type { RespLink } from "./resp-link.ts";
import { writeRequest } from "./resp-requests.ts";
import { readPush, RespSubscription, type Subject } from "./resp-subscription.ts";
import { type EventsPage, eventsWaiting, takeWaiting } from "./resp-waiting.ts";

export interface RespChannelOptions extends FailoverOptions {
  /** How long a request may take. Default: as long as its connection lasts. */
  readonly timeoutMs?: number;
}

/** A subscription of any kind: pushes are handed to it as they come. */
type AnySubscription =
  | RespSubscription<DeliveredTask>
  | RespSubscription<DeliveredSession>
  | RespSubscription<EventsPage>
  | RespSubscription<DocumentEvent>;

export class RespChannel implements Channel {
  readonly #options: RespChannelOptions;
  readonly #failover: Failover;
  readonly #subscriptions = new Set<AnySubscription>();
  /** Of the present connection, by the node's ids. */
  readonly #byId = new Map<number, AnySubscription>();
  readonly #unsent: Unsent[] = [];
  #lossListeners: (() => void)[] = [];
  #closed = false;
  readonly #watch: AnswerWatch;

  constructor(options: RespChannelOptions) {
    this.#options = options;
    this.#watch = new AnswerWatch(options.clock, options.timeoutMs, () => ({
      unsent: this.#unsent,
      link: this.#failover.link,
    }));
    this.#failover = new Failover(options, {
      connected: (link) => {
        for (const unsent of this.#unsent.splice(0)) unsent.send(link);
      },
      lost: (_link, reason) => this.#lose(reason),
      unreachable: (error) => this.#refuseUnsent(error),
      push: (items) => this.#push(items),
    });
  }

  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options?: CallOptions,
  ): Promise<ResponseOf<V>>;
  call(verb: Verb, request: object, options: CallOptions = {}): Promise<object> {
    const asked = { verb, request } as AnyRequest;
    if (
      (asked.verb === "queue.pop" || asked.verb === "session.take") &&
      (asked.request.waitMs ?? 0) > 0
    )
      return takeWaiting(this, this.#options, asked, options);
    if (asked.verb === "queue.events" && (asked.request.waitMs ?? 0) > 0)
      return eventsWaiting(this, this.#options, asked.request, options);
    return new Promise((resolve, reject) => {
      const endMs = this.#watch.endMs(options.untilMs);
      const call = new RespCall(endMs, { resolve, reject, lost: () => reject(unknownOutcome()) });
      if (asked.verb === "queue.pop" || asked.verb === "session.take")
        call.abandoned = (response) => this.#giveBack(asked, response);
      if (options.signal !== undefined) {
        call.heed(options.signal);
        if (call.isSettled) return;
      }
      const link = this.#failover.link;
      if (link !== undefined && this.#hasRoom(link)) {
        writeRequest(link.out, asked, options.requestId);
        link.expect(call);
        this.#watch.on();
        return;
      }
      this.#later({
        endMs,
        send(opened) {
          if (call.isSettled) return;
          writeRequest(opened.out, asked, options.requestId);
          opened.expect(call);
        },
        refuse: (error) => call.refuse(error),
      });
    });
  }

  document<V extends DocumentVerb>(
    verb: V,
    request: DocumentRequestOf<V>,
    options?: Omit<CallOptions, "requestId">,
  ): Promise<DocumentResponseOf<V>>;
  document(
    verb: DocumentVerb,
    request: object,
    { signal, untilMs }: Omit<CallOptions, "requestId"> = {},
  ): Promise<object> {
    return new Promise((resolve, reject) => {
      const settled = { resolve, reject, lost: () => reject(unknownOutcome()) };
      const endMs = this.#watch.endMs(untilMs);
      const call = new RespCall(endMs, settled, documentAnswerIn);
      if (signal !== undefined) call.heed(signal);
      this.#later({
        endMs,
        send(link) {
          if (call.isSettled) return;
          writeRequest(link.out, { verb, request } as AnyDocumentRequest, undefined);
          link.expect(call);
        },
        refuse: (error) => call.refuse(error),
      });
    });
  }

  where(key: string, { signal, untilMs }: CallOptions = {}): Promise<KeyPlace> {
    return new Promise((resolve, reject) => {
      const endMs = this.#watch.endMs(untilMs);
      const call = new RespCall(endMs, { resolve, reject, lost: () => reject(unknownOutcome()) });
      if (signal !== undefined) call.heed(signal);
      this.#later({
        endMs,
        send(link) {
          link.write(["TRUBA.WHERE", key]);
          link.expect(call);
        },
        refuse: (error) => call.refuse(error),
      });
    });
  }

  /** Brings the next answer of `queue.events` that has events. */
  events(
    from: { readonly queue: string; readonly after: number },
    sink: SubscriptionSink<EventsPage>,
  ): RespSubscription<EventsPage> {
    return this.#subscribe(from, 1, sink, () => {});
  }

  watch(document: string, sink: WatchSink): Watching {
    return this.#subscribe({ document }, 0, sink, () => {});
  }

  atomic(requests: readonly AnyRequest[], options: CallOptions = {}): Promise<readonly unknown[]> {
    if (requests.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      const { signal, requestId, untilMs } = options;
      const endMs = this.#watch.endMs(untilMs);
      const abort = (): void => reject(must(signal).reason as Error);
      if (signal?.aborted === true) {
        abort();
        return;
      }
      onAbort(signal, abort);
      const done = (): void => offAbort(signal, abort);
      const refuse = (error: TrubaError): void => {
        done();
        reject(error);
      };
      const group = new RespGroup(requests, endMs, {
        resolve: (responses) => {
          done();
          resolve(responses);
        },
        reject: refuse,
        lost: () => refuse(unknownOutcome()),
      });
      this.#later({
        endMs,
        send(link) {
          if (signal?.aborted !== true) group.write(link, requestId);
        },
        refuse,
      });
    });
  }

  tasks(
    request: { readonly queue: string; readonly leaseMs?: number; readonly credit: number },
    sink: SubscriptionSink<DeliveredTask>,
  ): RespSubscription<DeliveredTask> {
    const { queue, leaseMs, credit } = request;
    return this.#subscribe({ queue, leaseMs }, credit, sink, (tasks) =>
      this.#giveBackTasks(queue, tasks),
    );
  }

  sessions(
    request: { readonly kinds: readonly string[]; readonly credit: number },
    sink: SubscriptionSink<DeliveredSession>,
  ): RespSubscription<DeliveredSession> {
    const { kinds, credit } = request;
    return this.#subscribe({ kinds }, credit, sink, (sessions) => this.#giveBackSessions(sessions));
  }

  onLoss(listener: () => void): void {
    this.#lossListeners.push(listener);
  }

  serverNowMs(): number {
    return this.#failover.time.now();
  }

  askTime(): Promise<void> {
    return this.#failover.link?.askTime() ?? Promise.resolve();
  }

  onTimeJump(listener: () => void): void {
    this.#failover.time.onJump(listener);
  }

  /** Resolves when connected. Rejects with CLOSED, or the last error once all addresses failed. */
  ready(untilMs?: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const endMs = this.#watch.endMs(untilMs);
      this.#later({ endMs, send: () => resolve(), refuse: reject });
    });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#watch.end();
    this.#refuseUnsent(closed());
    const over = this.#failover.close();
    this.#endSubscriptions(closed());
    await over;
  }

  #subscribe<Item extends DeliveredTask | DeliveredSession | DocumentEvent | EventsPage>(
    subject: Subject,
    credit: number,
    sink: SubscriptionSink<Item>,
    tooLate: (items: readonly Item[]) => void,
  ): RespSubscription<Item> {
    const subscription = new RespSubscription<Item>({
      subject,
      credit,
      sink,
      tooLate,
      forget: () => this.#forget(subscription as unknown as AnySubscription),
    });
    const kept = subscription as unknown as AnySubscription;
    this.#subscriptions.add(kept);
    this.#later({
      send: (link) =>
        subscription.begin(link, () => void this.#byId.set(must(subscription.id), kept)),
      refuse: (error) => subscription.ended(error),
    });
    return subscription;
  }

  #forget(subscription: AnySubscription): void {
    this.#subscriptions.delete(subscription);
    const { id } = subscription;
    if (id !== undefined && this.#byId.get(id) === subscription) this.#byId.delete(id);
  }

  /** Sends at once, or when there is a connection. */
  #later(unsent: Unsent): void {
    const link = this.#failover.link;
    this.#watch.on();
    if (this.#closed) unsent.refuse(closed());
    else if (link !== undefined) {
      if (this.#hasRoom(link)) unsent.send(link);
      else unsent.refuse(overloaded(link));
    } else if (this.#unsent.length >= limits.clientPendingMaxCount) unsent.refuse(overloaded());
    else this.#unsent.push(unsent);
  }

  #hasRoom(link: RespLink): boolean {
    return (
      link.inFlight < limits.clientPendingMaxCount &&
      link.unsentBytes < limits.clientPendingMaxBytes
    );
  }

  #lose(reason: string): void {
    // Report the loss of held work before any unknown outcome.
    for (const listener of this.#lossListeners) listener();
    this.#endSubscriptions(lost(reason));
  }

  #endSubscriptions(error: TrubaError): void {
    this.#byId.clear();
    for (const subscription of this.#subscriptions) subscription.ended(error);
  }

  #refuseUnsent(error: TrubaError): void {
    for (const unsent of this.#unsent.splice(0)) unsent.refuse(error);
  }

  #push(items: readonly RespReply[]): void {
    const push = readPush(items);
    if (push === undefined) return;
    const subscription = this.#byId.get(push.id);
    if (subscription === undefined) return;
    if (push.error !== undefined) subscription.ended(push.error);
    else subscription.items(push.items as never);
  }

  /** Returns the items of a take whose caller has gone. */
  #giveBack(asked: AnyRequest, response: object): void {
    if (asked.verb === "queue.pop")
      this.#giveBackTasks(asked.request.queue, (response as ResponseOf<"queue.pop">).tasks);
    if (asked.verb === "session.take")
      this.#giveBackSessions((response as ResponseOf<"session.take">).sessions);
  }

  #giveBackTasks(queue: string, tasks: readonly DeliveredTask[]): void {
    if (tasks.length === 0 || this.#closed) return;
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    // If it cannot be told, the lease ends by itself.
    this.call("queue.nack", { queue, leases, uncounted: true }).catch(() => {});
  }

  #giveBackSessions(sessions: readonly DeliveredSession[]): void {
    if (this.#closed) return;
    for (const { session, epoch } of sessions) {
      // If it cannot be told, its silence tells it.
      this.call("session.store", { session, epoch, afterMs: 0 }).catch(() => {});
    }
  }
}
