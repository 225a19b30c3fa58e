/**
 * A client's transport: RESP, HTTP, or the node in this process. All three take the same requests,
 * so queues, sessions, records and workers are written once.
 */
import { TrubaError } from "../base/errors.ts";
import type {
  DocumentRequestOf,
  DocumentResponseOf,
  DocumentVerb,
} from "../protocol/document-requests.ts";
import type { DocumentEvent } from "../protocol/documents.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { Notice } from "../protocol/notice.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  RequestOf,
  ResponseOf,
  Verb,
} from "../protocol/requests.ts";
import type { Insertion } from "./queues/transaction.ts";

const waiting = ["queue.pop", "session.take", "queue.events", "workflow.result"] as const;

/** The verbs that the library sends with `waitMs`. */
export const waitingVerbs: ReadonlySet<Verb> = new Set(waiting);
export type WaitingRequest = Extract<AnyRequest, { verb: (typeof waiting)[number] }>;

export interface CallOptions {
  /** Makes a write exactly once (P3): the same id with the same request has the same outcome. */
  readonly requestId?: string | undefined;
  /** Ends the wait for tasks or for an answer. A sent request may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** Deadline, by the monotonic clock. Default: the client's `timeout` plus any `waitMs`. */
  readonly untilMs?: number | undefined;
}

export interface TaskDemand {
  readonly queue: string;
  readonly leaseMs?: number;
  readonly credit: number;
  /** The part of the credit for tasks that cannot start at once. Needs feature level 2. */
  readonly ahead?: number | undefined;
}

export interface SessionDemand {
  readonly kinds: readonly string[];
  readonly credit: number;
}

/** Receives the items of a subscription. */
export interface SubscriptionSink<Item> {
  /** At most as many as there was credit for. */
  items(items: readonly Item[]): void;
  /**
   * The channel or the queue has ended. With NOCONNECTION, the delivered items have gone back too.
   * Called once, and not after `close`.
   */
  ended(error: Error): void;
}

export interface Subscription {
  /** Allows `count` more items. With `ahead` (see {@link TaskDemand}), `count` may be 0. */
  credit(count: number, ahead?: number): void;
  /** Stops deliveries. Delivered items stay held. */
  close(): void;
  /** Called after `close`, once no item is held. Some channels keep a stream open until then. */
  release?(): void;
}

/** Gets a snapshot, then consecutive changes. A new snapshot replaces too large a backlog. */
export type WatchSink = SubscriptionSink<DocumentEvent>;
export type Watching = Pick<Subscription, "close">;

/** The tasks of one queue that a client holds. */
export interface QueueLeases {
  readonly queue: string;
  /** None is held, and every settlement is answered. */
  readonly isIdle: boolean;
}

export interface Channel {
  /** The network is unreliable, as in a browser: answers get lost in ordinary use. */
  readonly comesAndGoes?: boolean;
  /** An answer is lost only with the node, so writes need no request ids. */
  readonly isLossless?: boolean;
  /** The feature level that the node has reported. Default 1. */
  readonly level?: number;
  /** The node accepts the request id of a document change, but would apply a repeat again. */
  readonly ignoresDocumentIds?: boolean;
  /** How often the channel has switched to another node. */
  readonly moves?: number;
  /** The channel is looking for another node, which the next request would go to. */
  readonly isMoving?: boolean;
  /**
   * Sends one request. Rejects with the signal's reason or with TrubaError: the node's code,
   * NOCONNECTION (not sent), UNKNOWNOUTCOME (sent but unanswered), or CLOSED after `close`.
   */
  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options?: CallOptions,
  ): Promise<ResponseOf<V>>;
  /**
   * Applies several writes atomically, with a response for each. Rejects as `call`, or with
   * EXECABORT if the group was not applied; the cause is then a {@link GroupRefusal}.
   */
  atomic(requests: readonly AnyRequest[], options?: CallOptions): Promise<readonly unknown[]>;
  /** Writes a push into the inbox of a log in PostgreSQL, within the transaction. */
  insert?(insertion: Insertion): Promise<void>;
  /** Brings tasks of a queue as they come, as far as there is credit; each is leased. */
  tasks(request: TaskDemand, sink: SubscriptionSink<DeliveredTask>): Subscription;
  /** Brings due sessions of these kinds, as far as there is credit. */
  sessions(request: SessionDemand, sink: SubscriptionSink<DeliveredSession>): Subscription;
  /** As `call`, for documents. The request id of a change is a field of its request. */
  document<V extends DocumentVerb>(
    verb: V,
    request: DocumentRequestOf<V>,
    options?: Omit<CallOptions, "requestId">,
  ): Promise<DocumentResponseOf<V>>;
  /** The nodes of a key. Rejects as `call`. */
  where?(key: string, options?: Omit<CallOptions, "requestId">): Promise<KeyPlace>;
  /** Reports the changes of a document. A missing document appears as `{}`. */
  watch(document: string, sink: WatchSink): Watching;
  /**
   * Calls `listener` when a connection is lost and its tasks and sessions, unless detached, have
   * gone back. Absent in a channel without connections. A channel with several connections reports
   * the loss of the one that owns `leases`, or without them of the one that owns the sessions.
   */
  onLoss?(listener: () => void, leases?: QueueLeases): void;
  /** Calls `listener` with news of the tasks and sessions that are held, unless detached. */
  onNotice?(listener: (notice: Notice) => void): void;
  /** Estimated log time, ms since 1970; leases end by it. A reading from the node may lower it. */
  serverNowMs(): number;
  /**
   * Asks the node for its time. Resolves when {@link serverNowMs} is updated or the request has
   * failed. Absent in a channel that knows log time exactly.
   */
  askTime?(): Promise<void>;
  /** Calls `listener` when log time has jumped ahead. */
  onTimeJump?(listener: () => void): void;
  /** Held tasks and sessions go back at once and uncounted, unless they are detached. */
  close(): Promise<void>;
}

/** Why an atomic group was not applied. */
export interface GroupRefusal {
  /** Which of its requests was refused, from 0. */
  readonly index: number;
  readonly code: string;
  readonly text: string;
}

export function channelClosed(): TrubaError {
  return new TrubaError("CLOSED", "the client is closed");
}

export function connectionLost(reason: string): TrubaError {
  return new TrubaError("NOCONNECTION", `the connection was lost: ${reason}`);
}
