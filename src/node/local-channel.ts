/** The channel to the node in this process: requests go straight to it, without a connection. */
import { offAbort, onAbort } from "../base/abort.ts";
import { type Clock, nextTurn } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { TrubaError } from "../base/errors.ts";
import type { ProcessHold } from "../base/time/process-hold.ts";
import {
  type CallOptions,
  type Channel,
  type KeysPage,
  type Loss,
  type OutputDemand,
  type SessionDemand,
  type Subscription,
  type SubscriptionSink,
  type TaskDemand,
  type Watching,
  type WatchSink,
} from "../protocol/channel.ts";
import type { Insertion } from "../protocol/insertion.ts";
import type { DocumentService } from "../documents/vocabulary.ts";
import type { Owner } from "../machines/owner.ts";
import { supports } from "../machines/rule-levels.ts";
import { recordKey } from "../machines/records/record-request.ts";
import { slotOfName } from "../slots/slots.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { Notice } from "../protocol/notice.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  RequestOf,
  ResponseOf,
  Verb,
} from "../protocol/verbs/requests.ts";
import { verbs } from "../protocol/verbs/verbs.ts";
import { emergencyStop, withFailure } from "./emergency-stop.ts";
import { placeOfSlot, type PlacingNode } from "./key-place.ts";
import { RecordScan } from "./requests/record-scan.ts";
import type { Requests } from "./requests/requests.ts";
import { insertIntoInbox } from "./database/inbox-insert.ts";
import type { TakeSubscription } from "./requests/work-dispatcher.ts";
import type { PartitionRoute } from "./routing/route.ts";

/** The number of calls after which the channel yields to the event loop. */
const turnCalls = 1_024;

/** The parts of a node that the channel needs. */
export interface LocalNode extends PlacingNode {
  readonly identity: { readonly clusterId: string };
  readonly requests: Requests;
  readonly routes: readonly PartitionRoute[];
  readonly documents: DocumentService;
  readonly failure: Error | undefined;
  readonly engine: { disconnect(): void };
}

type Ending = Pick<SubscriptionSink<never>, "ended">;

export class LocalChannel implements Channel {
  /** How the list of a queue's workers describes this channel. */
  via: "embedded" | "handler" = "embedded";
  processLabel: string | undefined;
  readonly #node: LocalNode;
  readonly #requests: Requests;
  readonly #documents: DocumentService;
  readonly #clock: Clock;
  readonly #owner: Owner;
  readonly #subscriptions = new Map<TakeSubscription, Ending | undefined>();
  readonly #watches = new Map<Watching, Ending>();
  /** Shared by the waiting calls that have no signal, since creating one per call is slow. */
  readonly #closing = new AbortController();
  /** Aborts the waiting pops, takes and reads on close. */
  readonly #waiting = new Set([this.#closing]);
  readonly #onClose: () => Promise<void>;
  /** Keeps the process alive while a call is pending. */
  readonly #hold: ProcessHold | undefined;
  /** Calls since the last yield: a loop of instant reads must not starve the event loop. */
  #inTurn = 0;
  readonly #lossListeners = new Set<(loss: Loss) => void>();
  readonly #noticeListeners: ((notice: Notice) => void)[] = [];
  #closed = false;

  /** `onClose` stops the node, if it was opened for this channel. */
  constructor(node: LocalNode, clock: Clock, onClose: () => Promise<void>, hold?: ProcessHold) {
    const { requests, documents } = node;
    this.#node = node;
    this.#requests = requests;
    this.#documents = documents;
    this.#clock = clock;
    this.#owner = requests.openOwner({
      isInProcess: true,
      describe: () => ({ via: this.via, process: this.processLabel }),
      cutOff: (partition, isDone) => this.#cutOff(partition, isDone),
      notice: (notice) => {
        for (const listener of this.#noticeListeners) listener(notice);
      },
    });
    this.#onClose = onClose;
    this.#hold = hold;
  }

  /** In a cluster, installing a peer's checkpoint can lose responses. */
  get isLossless(): boolean {
    return this.#requests.isAlone;
  }

  get lacksIdCapacity(): boolean {
    return this.isLossless && this.#requests.idRoom.isTight;
  }

  get isOnDatabase(): boolean {
    return this.#node.cluster.database !== undefined;
  }

  get level(): number {
    return this.#requests.level;
  }

  async call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options: CallOptions = {},
  ): Promise<ResponseOf<V>> {
    this.#mustBeOpen();
    const isLast = ++this.#inTurn >= turnCalls;
    if (isLast) this.#inTurn = 0;
    this.#hold?.acquire();
    try {
      return await this.#do(verb, request, options);
    } catch (error) {
      throw withFailure(error, this.#node.failure);
    } finally {
      // Delay the response, not the request, so that concurrent calls keep their order.
      if (isLast) await nextTurn(this.#clock);
      this.#hold?.release();
    }
  }

  insert(insertion: Insertion): Promise<void> {
    this.#mustBeOpen();
    const { cluster, identity } = this.#node;
    const at = {
      schema: cluster.database?.schema,
      clusterId: identity.clusterId,
      level: this.level,
      partitions: this.#node.partitions.length,
    };
    return insertIntoInbox(at, insertion);
  }

  #do<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options: CallOptions,
  ): Promise<ResponseOf<V>> {
    const { requestId, signal } = options;
    const owner = this.#owner;
    if (!verbs[verb].traits.waits)
      return this.#requests.call(verb, request, { owner, requestId, signal });
    if (signal === undefined)
      return this.#requests.call(verb, request, { owner, requestId, signal: this.#closing.signal });
    const waiting = new AbortController();
    const abort = (): void => waiting.abort(signal.reason);
    if (signal.aborted) abort();
    onAbort(signal, abort);
    this.#waiting.add(waiting);
    return this.#requests
      .call(verb, request, { owner, requestId, signal: waiting.signal })
      .finally(() => {
        this.#waiting.delete(waiting);
        offAbort(signal, abort);
      });
  }

  async atomic(
    requests: readonly AnyRequest[],
    options: CallOptions = {},
  ): Promise<readonly unknown[]> {
    this.#mustBeOpen();
    this.#hold?.acquire();
    try {
      return await this.#requests.atomic(requests, { ...options, owner: this.#owner });
    } catch (error) {
      throw withFailure(error, this.#node.failure);
    } finally {
      this.#hold?.release();
    }
  }

  tasks(request: TaskDemand, sink: SubscriptionSink<DeliveredTask>): Subscription {
    this.#mustBeOpen();
    return this.#keep(
      this.#requests.takes.tasks(request, this.#owner, this.#explaining(sink)),
      sink,
    );
  }

  sessions(request: SessionDemand, sink: SubscriptionSink<DeliveredSession>): Subscription {
    this.#mustBeOpen();
    return this.#keep(
      this.#requests.takes.sessions(request, this.#owner, this.#explaining(sink)),
      sink,
    );
  }

  /** Like a call that waits, it keeps the process alive and ends with the database. */
  output(
    { credit, ...request }: OutputDemand,
    sink: SubscriptionSink<ResponseOf<"workflow.events">>,
  ): Subscription {
    this.#mustBeOpen();
    const subscription = this.#keep(
      this.#requests.watches.subscribeToOutput(request, credit, this.#explaining(sink)),
    );
    const end = (): void => sink.ended(this.#closing.signal.reason as Error);
    onAbort(this.#closing.signal, end);
    this.#hold?.acquire();
    return {
      credit: (count) => subscription.credit(count),
      close: () => {
        offAbort(this.#closing.signal, end);
        this.#hold?.release();
        subscription.close();
      },
    };
  }

  async where(key: string): Promise<KeyPlace> {
    this.#mustBeOpen();
    return placeOfSlot(this.#node, recordKey(key).slot);
  }

  async recordKeys(cursor: number): Promise<KeysPage> {
    this.#mustBeOpen();
    const scan = new RecordScan(this.#node, { cursor, count: limits.listMaxCount });
    await scan.query(false);
    const keys = scan.keys.map((key) => Buffer.from(key, "latin1").toString());
    return { cursor: scan.cursor, keys };
  }

  watch(document: string, sink: WatchSink): Watching {
    this.#mustBeOpen();
    const watch = this.#documents.watch(document, {
      event: (event) => sink.items([event]),
      // A local watcher bounds its own backlog.
      ready: () => true,
      ended: (error) => {
        this.#watches.delete(watch);
        sink.ended(withFailure(error, this.#node.failure));
      },
    });
    this.#watches.set(watch, sink);
    return {
      close: () => {
        this.#watches.delete(watch);
        watch.close();
      },
    };
  }

  serverNowMs(): number {
    return this.#requests.logTimeMs;
  }

  onLoss(listener: (loss: Loss) => void): void {
    this.#lossListeners.add(listener);
  }

  offLoss(listener: (loss: Loss) => void): void {
    this.#lossListeners.delete(listener);
  }

  onNotice(listener: (notice: Notice) => void): void {
    this.#noticeListeners.push(listener);
  }

  onTimeJump(listener: () => void): void {
    this.#requests.onTimeJump(listener);
  }

  giveUp(): void {
    this.#node.engine.disconnect();
  }

  /** After an emergency stop: ends all that waits for the node, and all held work, with its cause. */
  fail(cause: Error): void {
    if (this.#closed) return;
    for (const waiting of this.#waiting) waiting.abort(emergencyStop(cause));
    for (const [subscription, sink] of [...this.#subscriptions, ...this.#watches]) {
      subscription.close();
      sink?.ended(emergencyStop(cause));
    }
    for (const listener of this.#lossListeners) listener({ failure: emergencyStop(cause) });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#hold?.acquire();
    for (const waiting of this.#waiting) waiting.abort(closed());
    for (const subscription of this.#subscriptions.keys()) subscription.close();
    for (const watch of this.#watches.keys()) watch.close();
    this.#requests.closeOwner(this.#owner, true);
    await this.#onClose();
  }

  /**
   * A node that learns of its own death is back, so its workers resume what nobody else has got.
   * Their reclaims precede their pops, which wait until the node has a new writer.
   */
  #cutOff(partition: number, isDone: boolean): void {
    const requests = this.#requests;
    const resumes = isDone && supports(this.level, "lateResults");
    if (!resumes) requests.owners.giveBack(this.#owner, partition);
    const loss: Loss = {
      spares: (name) => requests.routeOf(slotOfName(name)).id !== partition,
      reclaim: resumes ? (verb, request, options) => this.call(verb, request, options) : undefined,
    };
    for (const listener of this.#lossListeners) listener(loss);
  }

  /** A failing node ends some subscriptions itself, with an error that invites a retry. */
  #explaining<Item>(sink: SubscriptionSink<Item>): SubscriptionSink<Item> {
    return {
      items: (items) => sink.items(items),
      ended: (error) => sink.ended(withFailure(error, this.#node.failure)),
    };
  }

  #keep(subscription: TakeSubscription, sink?: Ending): Subscription {
    this.#subscriptions.set(subscription, sink);
    return {
      credit: (count, ahead) => subscription.credit(count, ahead),
      close: () => {
        this.#subscriptions.delete(subscription);
        subscription.close();
      },
      drained: () => subscription.drained?.(),
    };
  }

  #mustBeOpen(): void {
    if (this.#closed) throw closed();
    if (this.#node.failure !== undefined) throw emergencyStop(this.#node.failure);
  }
}

function closed(): TrubaError {
  return new TrubaError("CLOSED", "the database is closed");
}
