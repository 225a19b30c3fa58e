/** The state shared by all connections of a client port. */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { isWildcard } from "../cluster/join.ts";
import type { Deliveries } from "../delivery/deliveries.ts";
import { RecordKeyParser } from "../machines/records/record-key.ts";
import { RecordOperation } from "../machines/records/record-request.ts";
import type { BackupStream } from "../node/backup/online-backup.ts";
import type { Node } from "../node/node.ts";
import type { ReloadReport } from "../protocol/reload-report.ts";
import { Access } from "./access.ts";
import type { Admission } from "./admission.ts";
import { EventLoopDelay } from "./event-loop-delay.ts";
import type { ProcessFacts } from "./process-facts.ts";
import { UnreadAnswers } from "./unread-answers.ts";

/** Counters since start, for INFO and metrics. */
export const zeroCounters = {
  connectionsReceived: 0,
  connectionsRefused: 0,
  commandsProcessed: 0,
  /** Of these, those of the line protocol. */
  lineCommandsProcessed: 0,
  errorsAnswered: 0,
  bytesReceived: 0,
  /** Keys that reads over RESP found, and did not find. */
  keyHits: 0,
  keyMisses: 0,
};

interface ServerContextParts {
  readonly node: Node;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly advertised: Address;
  readonly version: string;
  /** Without it everybody may do everything. */
  readonly access?: Access;
  /** Instead of `limits.unreadAnswersMaxBytes`. */
  readonly unreadMaxBytes?: number;
  /** Without them INFO says nothing of the process. */
  readonly processFacts?: ProcessFacts;
  /** Connections of the client port at one time, where that is fewer than the limit. */
  readonly connectionsMaxCount?: number;
  /** To handlers over HTTP. */
  readonly deliveries?: Deliveries;
  /** Applies the node's files anew, or throws TrubaError. Absent: it has none. */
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
  /** The client port closes its connections. */
  isStopping = false;
  readonly counters = { ...zeroCounters };
  /** Room for the request being parsed: a parsed operation is encoded before the next is parsed. */
  readonly operation = new RecordOperation();
  readonly key = new RecordKeyParser();
  /** Bytes of requests that have begun to arrive, in all connections. */
  heldBytes = 0;
  readonly heldMaxBytes: number;
  /** Of all ports. */
  readonly unread: UnreadAnswers;
  /** Runs while the client port listens. */
  readonly eventLoopDelay = new EventLoopDelay();
  /** Open connections by id. */
  readonly sessions = new Map<number, ListedClient>();
  /** The backup that a connection reads. */
  readonly backups = new WeakMap<ListedClient, BackupStream>();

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

  /** The client port for a client that came in at `localHost`, which replaces a wildcard. */
  addressAt(localHost: string | undefined): Address {
    if (localHost === undefined || !isWildcard(this.advertised)) return this.advertised;
    return { host: localHost.replace(/^::ffff:(?=\d+\.)/, ""), port: this.advertised.port };
  }
}

/** A connection as CLIENT LIST shows it. */
export interface ListedClient {
  readonly id: number;
  /** Version of RESP that it speaks; 0 = none. */
  readonly respVersion: 0 | 2 | 3;
  readonly remote: Address;
  /** The client port as this client reaches it. */
  readonly local: Address;
  readonly connectedMs: number;
  /** Its authentication state and rights. */
  readonly admission: Admission;
  /** CLIENT SETNAME; empty = none. */
  name: string;
  /** CLIENT SETINFO. */
  libraryName: string;
  libraryVersion: string;
  lastCommand: string;
  /** Closes the connection. */
  destroy(): void;
}
