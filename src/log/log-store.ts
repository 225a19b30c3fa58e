/**
 * A service that keeps the logs of all partitions for several nodes and orders their appends:
 * PostgreSQL, or the simulator's model of it. It also keeps one checkpoint of each log, and the
 * list of nodes. test/contract/log-store.ts checks these promises.
 *
 * Every call may reject. Its effects may then have happened wholly or in part, or may happen later.
 * The next call connects again.
 */
import type { InboxAnswer, InboxPush, InboxRequest, StoreInbox } from "./inbox.ts";
import type { LogEntry, Position } from "./shared-log.ts";
import type { CheckpointTarget, StoredCheckpoints } from "./stored-checkpoints.ts";

/** Names one entry. After a failover its position may hold another entry, with another mark. */
export interface Cursor {
  readonly position: Position;
  /** 0 at position 0; `undefined` matches every mark. */
  readonly mark: number | undefined;
}

export interface StoreEntry extends LogEntry {
  /** The mark of the exchange that appended it. */
  readonly mark: number;
  /** Log time, in ms since 1970. It never falls within a log. */
  readonly stampMs: number;
}

export interface LogRequest {
  readonly log: number;
  /** The last entry that the node has. Nothing is appended or read unless the log has it too. */
  readonly cursor: Cursor;
  readonly batches: readonly Buffer[];
  /** Reading ends with the entry that reaches this size; 0 reads nothing. */
  readonly maxBytes: number;
}

export interface Exchange {
  readonly node: number;
  /** A random number for the new entries. */
  readonly mark: number;
  /** The lowest stamp for the new entries: log time goes on when the store's clock is set back. */
  readonly floorMs: number;
  /** The answer serves reads, so a deposed primary must not give it. */
  readonly isBarrier: boolean;
  /** In rising order of `log`. */
  readonly logs: readonly LogRequest[];
  /** Its entries come before those of `logs`, and are read back like those of other nodes. */
  readonly inbox?: InboxRequest | undefined;
}

export interface LogAnswer {
  /** The cursor's entry: `trimmed` below a checkpoint, or `lost` in a failover. */
  readonly cursor: "found" | "trimmed" | "lost";
  /** The end of the log at some moment during the exchange, the new entries included. */
  readonly last: Position;
  /** Entries after the cursor, in order. A concurrent trim may have taken the first ones. */
  readonly entries: readonly StoreEntry[];
}

export interface ExchangeAnswer {
  /** Changes with every restart and failover, also where a pooler keeps the connection. */
  readonly server: string;
  /** The store's clock, in ms since 1970. */
  readonly wallMs: number;
  /** One for each request. */
  readonly logs: readonly LogAnswer[];
  /** Absent if there was no request, or if the store has no usable inbox. */
  readonly inbox?: InboxAnswer | undefined;
}

export interface StoreCluster {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly partitions: number;
  /** The feature level that it was created with. Forgotten once a checkpoint holds the level. */
  readonly level?: number;
}

export interface NodeRow {
  readonly node: number;
  /** The text of its last beat. */
  readonly facts: string;
  /** Since that beat, by the store's clock. */
  readonly ageMs: number;
}

export interface LogStore {
  /** For messages; it holds no secret. */
  readonly name: string;
  readonly checkpoints: StoredCheckpoints;
  readonly inbox: StoreInbox;
  /** Whether {@link onNews} works at present; otherwise the node polls. */
  readonly notifies: boolean;
  /**
   * Connects and checks the service. An empty store takes `founded` as its cluster. Resolves with
   * the store's cluster and clock. Rejects with TrubaError BADCONFIG, DATAVERSION or NOQUORUM.
   * `check` sees the store's cluster before anything is written, and may throw to refuse it.
   */
  open(
    founded: StoreCluster,
    check?: (found: StoreCluster | undefined) => void,
  ): Promise<StoreCluster & { readonly wallMs: number }>;
  /**
   * Appends and reads in one round trip; one call at a time. Every entry of the answer is as
   * durable as the store can make it. Rejects with TrubaError DATADAMAGED for an unreadable entry.
   */
  exchange(exchange: Exchange): Promise<ExchangeAnswer>;
  /** Told when another node may have appended. News can be late or missing. One listener. */
  onNews(listener: () => void): void;
  /** Writes a node's row. Resolves with all rows as they were before. */
  beat(node: number, facts: string): Promise<readonly NodeRow[]>;
  /** Removes a node's row. */
  leave(node: number): Promise<void>;
  /** Calls under way and later ones reject. */
  close(): void;
}

/**
 * Fills an empty store with a cluster whose logs begin at their checkpoints. Nothing of it is
 * visible or durable before {@link commit}.
 */
export interface StoreImport extends CheckpointTarget {
  /** Rejects with TrubaError BADCONFIG if the store holds a cluster. */
  begin(cluster: StoreCluster): Promise<void>;
  /** Appends waiting rows to the inbox. Rejects with TrubaError BADCONFIG if there is none. */
  addToInbox(rows: readonly InboxPush[]): Promise<void>;
  /** Rejects with TrubaError UNKNOWNOUTCOME. */
  commit(): Promise<void>;
}
