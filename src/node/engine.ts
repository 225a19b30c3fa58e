/**
 * The engine orders the entries of all partitions of a node, and makes them durable: by Raft over
 * the WAL (raft-engine.ts), or in a database (database/database-engine.ts). A node chooses it once,
 * when it opens. A single partition sees it as a `SharedLog`.
 *
 * The WAL belongs to the node, because documents use it on both engines. So the node flushes,
 * closes and fails it, and the methods here cover only what an engine has in addition.
 */
import type { TrubaError } from "../base/errors.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { NodeWatch } from "../partition/failure-detector.ts";

/** Where a node keeps the start of the day that ends an upgrade (upgrade.ts). */
export interface UpgradeNote {
  /**
   * Since when only this version has run, in wall time. It outlasts a restart, but another version
   * erases it by running. Losing it only delays the upgrade.
   */
  newSinceMs?: number | undefined;
}

export interface Engine {
  /** The nodes that share the log. It can be read only once the replicas are open. */
  readonly view: ClusterView;
  readonly upgradeNote: UpgradeNote;
  /** Reports to the partitions which nodes are alive. */
  readonly watch: NodeWatch;
  /**
   * Whether no other node can write to the log. Reads then need no barrier, and commits need only
   * the local disk. Once it is false, it stays false.
   */
  readonly isAlone: boolean;
  /** Whether the node is a member of a Raft cluster. Once it is true, it stays true. */
  readonly isMember: boolean;
  /** Whether large values can stay in the log instead of in memory. */
  readonly canKeepValues: boolean;
  /** The error for every document write, or `undefined` if the engine allows documents. */
  readonly documentRefusal: TrubaError | undefined;
  /** Whether a write is in progress. Meanwhile no batch is sealed, and operations accumulate. */
  readonly busy: boolean;
  /** Whether a turn should wait while operations keep arriving. See turn-schedule.ts. */
  readonly defersTurns: boolean;
  /** The state of the connection to the log's service. Nothing commits once it is closed. */
  readonly connection: "none" | "responding" | "silent" | "closed";

  /** Unlike {@link view}, this already works while the log is replayed. */
  nameOf(node: number): string | undefined;
  /**
   * Called once, after the turns have begun. Resolves when the node may accept clients. Before it
   * rejects, it fails the node.
   */
  start(): Promise<void>;
  /** Called in every turn, after sealing, even while {@link busy}. An exception fails the node. */
  flush(): void;
  /** Called every second, until the node has stopped or failed. */
  tick(): void;
  /**
   * Finishes background work and disconnects. Called after the last turn, also of a failed node.
   */
  stop(): Promise<void>;
  /**
   * Disconnects at once, so that nothing waits for the log's service. Writes in flight to it have
   * an unknown outcome. It may be called at any time, and repeatedly.
   */
  disconnect(cause?: Error): void;
}
