/**
 * A service that stores the logs of all partitions for several nodes and orders their appends:
 * PostgreSQL, or the simulator's model of it. It also stores one checkpoint of each log, and the
 * list of nodes. test/contract/log-database.ts checks this contract.
 *
 * Any call may reject. Its effects may then have happened fully or in part, or may still happen.
 * The next call reconnects.
 */
import { TrubaError } from "../../base/errors.ts";
import type { StreamedValue } from "../../values/value-block.ts";
import type { InboxAnswer, InboxPush, InboxRequest, DatabaseInbox } from "./inbox.ts";
import type { LogEntry, Position } from "../shared-log.ts";
import type { CheckpointTarget, StoredCheckpoints } from "./stored-checkpoints.ts";
import type { StoredValues } from "./stored-values.ts";

/** Identifies an entry. After a failover, its position may hold an entry with a different mark. */
export interface Cursor {
  readonly position: Position;
  /** The entry's mark, or 0 at position 0. `undefined` matches any mark. */
  readonly mark: number | undefined;
}

export interface DatabaseEntry extends LogEntry {
  /** The mark of the exchange that appended the entry. */
  readonly mark: number;
  /** Log time, in ms since 1970. It never decreases within a log. */
  readonly stampMs: number;
}

export interface LogRequest {
  readonly log: number;
  /** The node's last entry. Nothing is appended or read unless the database has that entry too. */
  readonly cursor: Cursor;
  readonly batches: readonly Buffer[];
  /** Reading stops after the entry that reaches this total size; 0 reads nothing. */
  readonly maxBytes: number;
}

export interface Exchange {
  readonly node: number;
  /** A random number that is stored with the new entries. */
  readonly mark: number;
  /**
   * The lowest stamp for new entries, so that log time advances if the database's clock is set
   * back.
   */
  readonly floorMs: number;
  /** Whether the response serves linearizable reads. If so, a deposed primary must not respond. */
  readonly isBarrier: boolean;
  /** In ascending order of `log`. */
  readonly logs: readonly LogRequest[];
  /** The inbox's entries are appended before those of `logs`, and are read back like any other. */
  readonly inbox?: InboxRequest | undefined;
}

export interface LogAnswer {
  /**
   * Whether the cursor's entry was `found`, `trimmed` below a checkpoint, or `lost` in a failover.
   */
  readonly cursor: "found" | "trimmed" | "lost";
  /** The last position of the log at some moment during the exchange, including the new entries. */
  readonly last: Position;
  /** Entries after the cursor, in order. A concurrent trim may have removed the first ones. */
  readonly entries: readonly DatabaseEntry[];
}

export interface ExchangeAnswer {
  /** Identifies the server. It changes with every restart and failover, even behind a pooler. */
  readonly server: string;
  /** The database's clock, in ms since 1970. */
  readonly wallMs: number;
  /** One result for each log request. */
  readonly logs: readonly LogAnswer[];
  /** Absent if there was no request, or if the database has no usable inbox. */
  readonly inbox?: InboxAnswer | undefined;
}

export interface DatabaseCluster {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly partitions: number;
  /**
   * The cluster's initial feature level. The database drops it once a checkpoint records the level.
   */
  readonly level?: number;
}

export interface NodeRow {
  readonly node: number;
  /** The text of the node's last heartbeat. */
  readonly facts: string;
  /** The time since that heartbeat, by the database's clock. */
  readonly ageMs: number;
}

export interface LogDatabase {
  /** The database's name in messages. It contains no secrets. */
  readonly name: string;
  readonly checkpoints: StoredCheckpoints;
  readonly values: StoredValues;
  readonly inbox: DatabaseInbox;
  /** Whether {@link onNews} notifications currently work. If not, the node polls. */
  readonly notifies: boolean;
  /**
   * Connects to the service and checks it. An empty database is initialized with the cluster
   * `founded`. Resolves with the database's cluster and clock. Rejects with TrubaError BADCONFIG,
   * DATAVERSION or NOQUORUM. `check` receives the database's cluster and the rows of its nodes before
   * anything is written, and may throw to reject them.
   */
  open(
    founded: DatabaseCluster,
    check?: (found: DatabaseCluster | undefined, nodes: readonly NodeRow[]) => void,
  ): Promise<DatabaseCluster & { readonly wallMs: number }>;
  /**
   * Appends and reads in one round trip. Calls must not overlap. Every returned entry is as durable
   * as the database can make it. Rejects with TrubaError DATADAMAGED for an unreadable entry.
   */
  exchange(exchange: Exchange): Promise<ExchangeAnswer>;
  /** Sets the listener for possible appends by other nodes. Notifications can be late or lost. */
  onNews(listener: () => void): void;
  /** Writes a node's heartbeat row. Resolves with all rows as they were before the write. */
  beat(node: number, facts: string): Promise<readonly NodeRow[]>;
  /**
   * Adds a row with a negative id, unless it exists. It looks long dead, so the next heartbeat of
   * version 0.8.0 deletes it. Heartbeats of this version keep it.
   */
  addNote(id: number, facts: string): Promise<void>;
  /** Removes a row. */
  leave(node: number): Promise<void>;
  /** Closes the connection. Pending and later calls reject. */
  close(): void;
}

/**
 * Fills an empty database with a cluster whose logs begin at their checkpoints. Nothing is visible
 * or durable before {@link commit}.
 */
export interface DatabaseImport extends CheckpointTarget {
  /** Rejects with TrubaError BADCONFIG if the database already holds a cluster. */
  begin(cluster: DatabaseCluster): Promise<void>;
  /** Appends waiting rows to the inbox. Rejects with TrubaError BADCONFIG if there is no inbox. */
  addToInbox(rows: readonly InboxPush[]): Promise<void>;
  /** Rejects with TrubaError BADCONFIG unless `StoredValues.isUsable` will be true. */
  mustKeepValues(): Promise<void>;
  /** Stores values as pieces. They must precede the checkpoint of their log. */
  addValues(values: readonly StreamedValue[]): Promise<void>;
  /** Rejects with TrubaError UNKNOWNOUTCOME if the commit was not confirmed. */
  commit(): Promise<void>;
}

/** The database responds, but no longer holds this log. Unlike an outage, that may never end. */
export class MissingLogError extends TrubaError {}
