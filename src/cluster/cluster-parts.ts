/** The options of a cluster member, and the interface through which the cluster uses its node. */
import type { Build } from "../base/feature-level.ts";
import type { Address, Connection, Listener, Network } from "../base/network/network.ts";
import type { RaftGroup } from "../log/raft/raft-group.ts";
import type { Operation } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import type { ExportedPartition } from "../partition/exported-partition.ts";
import type { Partition } from "../partition/partition.ts";
import type { Message, ReplicaId } from "../raft/vocabulary.ts";
import type { CheckpointReceiver, ReceivedCheckpoint } from "../state/checkpoint-transfer.ts";
import type { ValueFiles } from "../values/files/value-files.ts";
import type { DiskFacts } from "../wal/disk-space.ts";
import type { DiskSpace } from "../wal/wal-options.ts";
import type { MemoryReport, Placement } from "./cluster-view.ts";
import type { Credentials } from "./links/hello-check.ts";
import type { Link } from "./links/link.ts";
import type { Status } from "./links/messages.ts";
import type { PartitionReplica, Roster } from "./roster/roster.ts";
import type { WorkerReport } from "./links/worker-report.ts";

export interface ClusterOptions extends Credentials {
  /** The Truba version. */
  readonly version: string;
  /** The addresses of `--join`: the nodes to contact first. */
  readonly join: readonly Address[];
  /** When a node has been silent this long, its clients' work is reserved or released. */
  readonly deadAfterMs: number;
  /** Spread placement: when a node has been silent this long, its replicas are rebuilt. */
  readonly rebuildAfterMs?: number | undefined;
  /** Spread placement: replicas are rebalanced once all nodes have been up this long. */
  readonly rebalanceAfterMs?: number | undefined;
  /** Connects to other nodes, over plain TCP or TLS. */
  readonly network: Network;
  /** Absent if the address is unknown. The node then cannot replace a member or found a cluster. */
  readonly port?: OwnPort | undefined;
  /** Called when a restored node begins to wait for the other members. Closed when that ends. */
  readonly showWaiting?: (() => Promise<Pick<Listener, "close">>) | undefined;
}

/** The node's client port, as used before the node is open. */
export interface OwnPort {
  readonly advertised: Address;
  /** `accept` receives each connection already decrypted. Rejects with the system's error. */
  listen(accept: (connection: Connection) => void): Promise<Listener>;
}

/** The state of a node's document links. Polled on every tick. */
export interface DocumentProgress {
  /** Whether a member that is not leaving has every document transaction of this node. */
  isDrained(): boolean;
  /** Whether this node has the documents of all members that are up. */
  isCaughtUp(): boolean;
}

/** The cluster that this node's name and address belonged to before its disk was wiped. */
export interface FormerCluster {
  readonly clusterId: string;
  /** The address of the member that contacted this node. */
  readonly address: string;
}

/** The part of `node.json` that is written when a node first joins, or is joined by, another. */
export interface ClusterMembership {
  readonly roster: Roster;
  /** Whether the cluster can continue without this node's replicas, and replace damaged ones. */
  readonly isReplaceable: boolean;
}

/**
 * What becomes of a removed replica's files. `discard` deletes them even if the log has no space to
 * record the removal first, so the other voters must form a majority.
 */
export type Removal = "delete" | "keep" | "discard";

/** These members are documented at `PartitionRoute`. */
interface ClusterRoute {
  readonly local: Partition | undefined;
  execute(operation: Operation): Promise<Outcome>;
  query(name: "roster", input: undefined): Promise<string>;
  query(name: "position", input: undefined): Promise<number>;
}

/** These members are documented at `Node`. */
export interface ClusterNode {
  readonly startLevel: number;
  readonly upgrade: { readonly newSinceMs: number | undefined };
  readonly identity: {
    readonly clusterId: string;
    readonly clusterName: string;
    readonly nodeId: number;
    readonly name: string;
    readonly source?: string | undefined;
    readonly partitions: number;
    readonly expected?: number | undefined;
    readonly wasRestored?: true | undefined;
    readonly replicationFactor: {
      readonly explicitFactor: number | undefined;
      set(count: number): void;
    };
    readonly placement: Placement | undefined;
    readonly membership: ClusterMembership | undefined;
    storePlacement(placement: Placement): void;
    storeMembership(membership: ClusterMembership): void;
    storeFormerCluster(former: FormerCluster): void;
  };
  readonly incarnation: number;
  readonly build: Build;
  readonly memory: { readonly report: MemoryReport | undefined; readonly spareBytes: number };
  readonly workers: { report(others: readonly Status[]): WorkerReport | undefined };
  readonly backups: { serve(link: Link): void };
  readonly values: {
    readonly files: Pick<ValueFiles, "incoming" | "isLoaded" | "readIntact" | "status">;
  };
  readonly condition: string;
  readonly load: { readonly bytes: number };
  readonly diskSpace: DiskSpace | undefined;
  readonly isLogFull: boolean;
  readonly checkpoints: { readonly segmentsCount: number; readonly durable: boolean };
  readonly wal: {
    readonly busy: boolean;
    readonly syncsCount: number;
    readonly activeSegment: number;
    readonly damagedSegment: number | undefined;
    readonly segmentBytes: number;
    readonly spareBytes: number;
    readonly writtenBytes: number;
    readonly diskFacts: DiskFacts | undefined;
    readonly diskBytes: number;
    takes(bytes: number): boolean;
    group(id: number): { readonly lastIndex: number };
    segmentsFrom(group: number, index: number): number;
  };
  readonly routes: readonly ClusterRoute[];
  readonly partitions: readonly Partition[];
  readonly raftGroups: readonly (RaftGroup | undefined)[];
  readonly retired: readonly PartitionReplica[];
  readonly damaged: ReadonlyMap<number, PartitionReplica>;
  readonly retiredFiles: ReadonlySet<number>;
  readonly replicaChanges: {
    exportCheckpoint(partition: number, minPosition: number): Promise<ExportedPartition>;
    receiveCheckpoint(partition: number): CheckpointReceiver;
    installCheckpoint(
      partition: number,
      it: ReceivedCheckpoint,
      message: Message,
    ): Promise<boolean>;
    remove(partition: number, files: Removal): Promise<void>;
    deleteRetiredFiles(partition: number): Promise<void>;
  };
  readonly documents: { readonly idle: boolean };
  drain(): Promise<void>;
  fail(error: Error): void;
}

/** Why a partition refuses writes. */
export interface MemberShortage {
  /** The fullest disk that the partition must respect. */
  readonly space: DiskSpace;
  /** Its members that are below their reserve. */
  readonly names: string;
}

/** By partition. */
export type MemberShortages = readonly (MemberShortage | undefined)[];

export interface ClusterParts {
  readonly node: ClusterNode;
  /** The node now has peers, so its replicas need Raft ticks and its reads need barriers. */
  joined(): void;
  /** Reports `Roster.expected` whenever it may have changed. */
  expects(nodes: number | undefined): void;
  /** Reports each change of what the disks of the members allow. */
  readonly refuse: (shortages: MemberShortages) => void;
  /** Creates an empty replica on this node. `order` is its rank among the partition's holders. */
  addReplica(partition: number, seat: { replica: ReplicaId; order: number }): Promise<void>;
  /**
   * A gateway has connected to forward requests. `incarnation` identifies the gateway's process.
   */
  hosts(link: Link, incarnation: number): void;
  /** See `LogClock.bound`. */
  boundClock(wallMs: number): void;
  /** A leader has reported its log time. */
  heardTime(logMs: number): void;
}
