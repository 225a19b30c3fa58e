/** The options of a node among others, and the node as its cluster sees it. */
import type { Build } from "../base/feature-level.ts";
import type { Address, Connection, Listener, Network } from "../base/network/network.ts";
import type { RaftGroup } from "../log/raft-group.ts";
import type { Operation } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import type { Partition } from "../partition/partition.ts";
import type { Message, ReplicaId } from "../raft/vocabulary.ts";
import type {
  CheckpointReceiver,
  ExportedCheckpoint,
  ReceivedCheckpoint,
} from "../state/checkpoint-transfer.ts";
import type { MemoryReport, Placement } from "./cluster-view.ts";
import type { Credentials } from "./hello-check.ts";
import type { Link } from "./link.ts";
import type { PartitionReplica, Roster } from "./roster.ts";

export interface ClusterOptions extends Credentials {
  /** Of Truba. */
  readonly version: string;
  /** Nodes of the cluster to begin with. */
  readonly join: readonly Address[];
  /** After so long a silence, the leases and sessions of a node's clients return. */
  readonly deadAfterMs: number;
  /** Spread: after so long a silence, a node's replicas are rebuilt. Default in the limits. */
  readonly rebuildAfterMs?: number | undefined;
  /** Spread: replicas are evened out once all nodes have been up so long. Default in the limits. */
  readonly rebalanceAfterMs?: number | undefined;
  /** Dials other nodes: plain, or by TLS. */
  readonly network: Network;
  /** Absent while the address is unknown: the node then replaces no member and founds nothing. */
  readonly port?: OwnPort | undefined;
}

/** The node's client port, before the node is open. */
export interface OwnPort {
  readonly advertised: Address;
  /** `accept` gets each connection with its TLS removed. Throws the system's error. */
  listen(accept: (connection: Connection) => void): Promise<Listener>;
}

/** The state of a node's document links. Polled with each tick. */
export interface DocumentProgress {
  /** Another member that stays has every document transaction of this node. */
  isDrained(): boolean;
  /** This node has the documents of the members that are up. */
  isCaughtUp(): boolean;
}

/** A cluster that had this node's name and address before its disk was wiped. */
export interface FormerCluster {
  readonly clusterId: string;
  /** Of the member that called. */
  readonly address: string;
}

/** The part of `node.json` that a node has from its first contact with another one. */
export interface ClusterMembership {
  readonly roster: Roster;
  /** The others can go on without this node's replicas, so damaged ones may be retired. */
  readonly isReplaceable: boolean;
}

/** These members are documented at `Route`. */
interface ClusterRoute {
  readonly local: Partition | undefined;
  execute(operation: Operation): Promise<Outcome>;
  query(name: "roster", input: undefined): Promise<string>;
  query(name: "position", input: undefined): Promise<number>;
}

/** These members are documented at `Node`. */
export interface ClusterNode {
  readonly identity: {
    readonly clusterId: string;
    readonly clusterName: string;
    readonly nodeId: number;
    readonly name: string;
    readonly source?: string | undefined;
    readonly partitions: number;
    readonly expected?: number | undefined;
    readonly wasRestored?: true | undefined;
    readonly replicationFactor: { readonly named: number | undefined; set(count: number): void };
    readonly placement: Placement | undefined;
    readonly membership: ClusterMembership | undefined;
    storePlacement(placement: Placement): void;
    storeMembership(membership: ClusterMembership): void;
    storeFormerCluster(former: FormerCluster): void;
  };
  readonly run: number;
  readonly build: Build;
  readonly memory: { readonly report: MemoryReport | undefined; readonly spareBytes: number };
  readonly backups: { serve(link: Link): void };
  readonly condition: string;
  readonly checkpoints: { readonly segmentsCount: number };
  readonly wal: {
    readonly busy: boolean;
    readonly flushes: number;
    readonly liveSegments: number;
    readonly spareBytes: number;
  };
  readonly routes: readonly ClusterRoute[];
  readonly partitions: readonly Partition[];
  readonly groups: readonly (RaftGroup | undefined)[];
  readonly retired: readonly PartitionReplica[];
  exportCheckpoint(partition: number): Promise<ExportedCheckpoint>;
  receiveCheckpoint(partition: number): CheckpointReceiver;
  installCheckpoint(partition: number, it: ReceivedCheckpoint, message: Message): Promise<boolean>;
  removeReplica(partition: number): Promise<void>;
  drain(): Promise<void>;
  fail(error: Error): void;
}

export interface ClusterParts {
  readonly node: ClusterNode;
  /** The node has others from now on: its replicas need ticks, its reads barriers. */
  joined(): void;
  /** See `Roster.expected`; told whenever it may have changed. */
  expects(nodes: number | undefined): void;
  /** A new replica begins here, empty. `order`: see `seatOf`. */
  addReplica(partition: number, seat: { replica: ReplicaId; order: number }): Promise<void>;
  /** A gateway has connected; `run` is the run of its node. */
  hosts(link: Link, run: number): void;
  /** See `LogClock.bound`. */
  boundClock(wallMs: number): void;
  /** A leader has told its log time. */
  heardTime(logMs: number): void;
}
