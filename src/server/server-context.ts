/** The state shared by all connections of a client port. */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { isWildcard } from "../cluster/joining/join.ts";
import type { Deliveries } from "../delivery/deliveries.ts";
import { RecordKeyParser } from "../machines/records/record-key.ts";
import { RecordOperation } from "../machines/records/record-request.ts";
import type { Node } from "../node/node.ts";
import type { ConsoleService } from "../protocol/console.ts";
import type { ReloadReport } from "../protocol/reload-report.ts";
import { Access } from "./access.ts";
import type { Admission } from "./resp/admission.ts";
import { EventLoopDelay } from "./status/event-loop-delay.ts";
import type { ProcessFacts } from "./status/process-facts.ts";
import { UnreadAnswers } from "./unread-answers.ts";

/** Counters since start, for INFO and metrics. */
export const zeroCounters = {
  connectionsReceived: 0,
  connectionsRefused: 0,
  commandsProcessed: 0,
  /** The part of `commandsProcessed` that used the line protocol. */
  lineCommandsProcessed: 0,
  errorsAnswered: 0,
  bytesReceived: 0,
  /** Key hits and misses of RESP reads. */
  keyHits: 0,
  keyMisses: 0,
};

interface ServerContextParts {
  readonly node: Node;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly advertised: Address;
  readonly version: string;
  /** If absent, every client has full access. */
  readonly access?: Access;
  /** Overrides `limits.unreadAnswersMaxBytes`. */
  readonly unreadMaxBytes?: number;
  /** If absent, INFO omits process information. */
  readonly processFacts?: ProcessFacts;
  /** Overrides the client port's connection limit with a lower value. */
  readonly connectionsMaxCount?: number;
  /** Deliveries to HTTP handlers. */
  readonly deliveries?: Deliveries;
  /** Reloads the node's files, or throws TrubaError. Absent if the node has no such files. */
  readonly rereadFiles?: () => ReloadReport;
}

export class ServerContext {
  readonly node: Node;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Where clients reach this node. */
  readonly advertised: Address;
  readonly version: string;
  readonly access: Access;
  readonly processFacts: ProcessFacts | undefined;
  readonly connectionsMaxCount: number;
  readonly deliveries: Deliveries | undefined;
  readonly rereadFiles: (() => ReloadReport) | undefined;
  /** After a reload, each port closes the connections that have lost access, except `caller`. */
  readonly reloadListeners: ((caller: object) => void)[] = [];
  /** Set while the client port is closing its connections. */
  isStopping = false;
  readonly counters = { ...zeroCounters };
  /** Reused for every request: a parsed operation is encoded before the next one is parsed. */
  readonly operation = new RecordOperation();
  readonly key = new RecordKeyParser();
  /** Bytes held by partially received requests, across all connections. */
  heldBytes = 0;
  readonly heldMaxBytes: number;
  /** Tracks unread responses across all ports. */
  readonly unread: UnreadAnswers;
  /** Runs while the client port listens. */
  readonly eventLoopDelay = new EventLoopDelay();
  /** Open connections by id. */
  readonly sessions = new Map<number, ListedClient>();
  readonly chunkedReplies = new WeakMap<ListedClient, ChunkedReply>();
  /** Answers the requests of mounted consoles. Whoever creates the context sets it. */
  mounts: ConsoleService | undefined;
  /** True for the socket of a shared directory, whose clients are all on this machine. */
  isOfDirectory = false;
  /** Set on the socket of a shared directory. Called when a client has named its process. */
  onProcess: ((client: ListedClient & { readonly gone: AbortSignal }) => void) | undefined;

  constructor(parts: ServerContextParts) {
    this.node = parts.node;
    this.clock = parts.clock;
    this.logger = parts.logger;
    const { memory } = parts.node;
    const { unreadMaxBytes = memory.bufferBytes(limits.unreadAnswersMaxBytes, 1 / 8) } = parts;
    this.unread = new UnreadAnswers(parts.clock, parts.logger, unreadMaxBytes);
    this.heldMaxBytes = memory.bufferBytes(limits.requestsHeldMaxBytes, 1 / 4);
    this.advertised = parts.advertised;
    this.version = parts.version;
    this.access = parts.access ?? new Access([]);
    this.deliveries = parts.deliveries;
    this.rereadFiles = parts.rereadFiles;
    this.processFacts = parts.processFacts;
    this.connectionsMaxCount = parts.connectionsMaxCount ?? limits.connectionsMaxCount;
  }

  /** The client port's address, with a wildcard host replaced by the address the client used. */
  addressAt(localHost: string | undefined): Address {
    if (localHost === undefined || !isWildcard(this.advertised)) return this.advertised;
    return { host: localHost.replace(/^::ffff:(?=\d+\.)/, ""), port: this.advertised.port };
  }
}

/** The backup or console response that a connection is reading. */
export interface ChunkedReply {
  readonly command: string;
  readonly chunks: AsyncGenerator<Uint8Array, void, void>;
  cancel(): Promise<void>;
}

/** A connection as CLIENT LIST shows it. */
export interface ListedClient {
  readonly id: number;
  /** The RESP version in use; 0 for the line protocol. */
  readonly respVersion: 0 | 2 | 3;
  readonly remote: Address;
  /** The client port as this client reaches it. */
  readonly local: Address;
  readonly connectedMs: number;
  /** Its authentication state and rights. */
  readonly admission: Admission;
  /** Set by CLIENT SETNAME; empty if unset. */
  name: string;
  /** Set by CLIENT SETINFO. */
  process: string;
  libraryName: string;
  libraryVersion: string;
  /** See old-libraries.ts. */
  hasAskedHeartbeat: boolean;
  lastCommand: string;
  /** Closes the connection. */
  destroy(): void;
}
