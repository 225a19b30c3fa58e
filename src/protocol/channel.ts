/**
 * A client's transport: RESP, HTTP, or the node in this process. All three take the same requests,
 * so queues, sessions, records and workers are written once.
 */
import { TrubaError } from "../base/errors.ts";
import type { DocumentEvent } from "./documents.ts";
import type { KeyPlace } from "./heartbeat.ts";
import type { Notice } from "./notice.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  Lease,
  RequestOf,
  ResponseOf,
  SessionHandle,
  Verb,
} from "./verbs/requests.ts";
import type { Insertion } from "./insertion.ts";

export interface CallOptions {
  /** Makes a write take effect once (P3): a repeat with the same id has the same outcome. */
  readonly requestId?: string | undefined;
  /** Ends the wait for tasks or for a response. A sent request may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** Deadline, by the monotonic clock. Default: the client's `timeout` plus any `waitMs`. */
  readonly untilMs?: number | undefined;
}

export interface TaskDemand {
  readonly queue: string;
  readonly leaseMs?: number;
  /** Work that must run alone is delivered provisionally. */
  readonly isolates?: boolean | undefined;
  /** So is work that a loss would make dead. The consumer confirms its start. */
  readonly confirms?: boolean | undefined;
  readonly credit: number;
  /** The part of the credit for tasks that cannot start immediately. */
  readonly ahead?: number | undefined;
  /** Prefetches by the rule of a default worker. */
  readonly cautious?: boolean | undefined;
  /** The leases outlast the connection. */
  readonly detached?: boolean | undefined;
  /** Names the worker to operators. */
  readonly name?: string | undefined;
}

export interface SessionDemand {
  readonly kinds: readonly string[];
  /** As in {@link TaskDemand}. */
  readonly isolates?: boolean | undefined;
  readonly confirms?: boolean | undefined;
  readonly credit: number;
}

/** A delivery whose handler is about to start. A session's `leaseMs` is its silence timeout. */
export type RunningWork = { readonly leaseMs: number; readonly timeoutMs: number | undefined } & (
  | ({ readonly queue: string } & Lease)
  | ({ readonly isRun: boolean } & SessionHandle)
);

export interface OutputDemand extends Omit<RequestOf<"workflow.events">, "waitMs"> {
  readonly credit: number;
}

/** Receives the items of a subscription. */
export interface SubscriptionSink<Item> {
  /** Delivers items, never more than the credit allows. */
  items(items: readonly Item[]): void;
  /**
   * The channel was closed or the queue was deleted. With NOCONNECTION, the delivered items have
   * lost their holder too. Called once; after `close`, only if the subscription has `reclaim`.
   */
  ended(error: Error): void;
}

export interface Subscription {
  /** Allows `count` more items. With `ahead` (see {@link TaskDemand}), `count` may be 0. */
  credit(count: number, ahead?: number): void;
  /** Stops deliveries. Delivered items stay held. */
  close(): void;
  /** After `close`: resolves once the items that were on their way are back. Never rejects. */
  drained?(): Promise<void> | undefined;
  /** Called after `close`, once no item is held. Some channels keep a stream open until then. */
  release?(): void;
  /** Set if the subscription itself holds its items, and the node reserves them for a reclaim. */
  readonly reclaim?: SendReclaim | undefined;
}

/** Sends a reclaim. Rejects as {@link Channel.call} does. */
export type SendReclaim = <V extends "queue.reclaim" | "session.reclaim">(
  verb: V,
  request: RequestOf<V>,
  options: CallOptions,
) => Promise<ResponseOf<V>>;

/** The end of a connection or stream that held tasks or sessions. */
export interface Loss {
  /** Set if the work may be reserved. Otherwise the node has taken it back. */
  readonly reclaim?: SendReclaim | undefined;
  /** Whether the queue or session of this name is unaffected, being in another partition. */
  readonly spares?: (name: string) => boolean;
  /** The node has returned with other data, so even the tasks of detached workers are lost. */
  readonly hasOtherData?: boolean;
  /** Set if the node will not return. The work is lost with this error. */
  readonly failure?: TrubaError;
}

/** Gets a snapshot, then consecutive changes. A new snapshot replaces too large a backlog. */
export type WatchSink = SubscriptionSink<DocumentEvent>;
export type Watching = Pick<Subscription, "close">;

/** A page of a scan. It may be empty before the end. */
export interface KeysPage {
  readonly cursor: number;
  readonly keys: readonly string[];
}

/** The tasks of one queue that a client holds. */
export interface QueueLeases {
  readonly queue: string;
  /** No task is held, and no acknowledgement is in flight. */
  readonly isIdle: boolean;
}

export interface Channel {
  /** The network is unreliable, as in a browser: responses get lost in ordinary use. */
  readonly isUnreliable?: boolean;
  /** The node restarts in ordinary use, so every document change needs a request id. */
  readonly expectsRestarts?: boolean;
  /** The connection ends only with the process of the node or of the client. */
  readonly isOnThisMachine?: boolean;
  /** See `Dialer.explainSilence`. */
  explainSilence?(): string;
  /** A response is lost only if the node stops, so writes need no request ids. */
  readonly isLossless?: boolean;
  /** With `isLossless`: a write with the program's id may be refused, while later ones are not. */
  readonly lacksIdCapacity?: boolean;
  /** The feature level that the node has reported. Default: `minLevel`. */
  readonly level?: number;
  /** The node has last reported that it is ready, so a NOQUORUM concerns only some partitions. */
  readonly isNodeReady?: boolean;
  /** The log is in PostgreSQL, so the node does not take work back when it loses its quorum. */
  readonly isOnDatabase?: boolean;
  /** The node is in another process, and works on one request while this one prepares the next. */
  readonly isPipelined?: boolean;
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
  /** Subscribes to the tasks of a queue, up to the credit. Each delivered task is leased. */
  tasks(request: TaskDemand, sink: SubscriptionSink<DeliveredTask>): Subscription;
  /** Subscribes to due sessions of these kinds, up to the credit. */
  sessions(request: SessionDemand, sink: SubscriptionSink<DeliveredSession>): Subscription;
  /** Subscribes to the pages of a run's events. Without it, each page is a request that waits. */
  output?(
    request: OutputDemand,
    sink: SubscriptionSink<ResponseOf<"workflow.events">>,
  ): Subscription;
  /** Finds the nodes that hold a key. Rejects as `call` does. */
  where?(key: string, options?: Omit<CallOptions, "requestId">): Promise<KeyPlace>;
  /** Lists a page of the keys of records. The first and the last cursor are 0. */
  recordKeys?(cursor: number, options?: Omit<CallOptions, "requestId">): Promise<KeysPage>;
  /** Reports the changes of a document. A missing document appears as `{}`. */
  watch(document: string, sink: WatchSink): Watching;
  /**
   * Calls `listener` when a connection is lost, which held all tasks and sessions that are not
   * detached. Absent in a channel without connections. With several connections, it reports the
   * one that owns `leases`, or by default the one that owns the sessions.
   */
  onLoss?(listener: (loss: Loss) => void, leases?: QueueLeases): void;
  /** Removes a listener of {@link onLoss}. */
  offLoss?(listener: (loss: Loss) => void): void;
  /** Calls `listener` with notifications about held tasks and sessions that are not detached. */
  onNotice?(listener: (notice: Notice) => void): void;
  /**
   * In a shared directory: makes the node keep the work while this process lives. The node is told
   * before the call returns. Without `work`, it forgets all that was named.
   */
  nameRunning?: ((work?: RunningWork) => void) | undefined;
  /** Estimated log time, which leases expire by, in ms since 1970. It may step backwards. */
  serverNowMs(): number;
  /**
   * Asks the node for its time. Resolves when {@link serverNowMs} is updated or the request has
   * failed. Absent in a channel that knows log time exactly.
   */
  askTime?(): Promise<void>;
  /** Calls `listener` when log time has jumped ahead. */
  onTimeJump?(listener: () => void): void;
  /** Ends the back-off before the next attempt to connect, if there is one. */
  reconnectNow?(): void;
  /** Whether the node is known to be on its way, as in a takeover, so that a stop keeps waiting. */
  isNodeComing?(): boolean;
  /** Called before `close` if the client has waited in vain, so that its own node does not too. */
  giveUp?(): void;
  /** Releases held tasks and sessions without counting the delivery, unless they are detached. */
  close(): Promise<void>;
}

/** Why an atomic group was not applied. */
export interface GroupRefusal {
  /** The index of the request that failed, from 0. */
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
