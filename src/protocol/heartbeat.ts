/** A node's responses about its cluster. They are served from memory and need no quorum. */
import { listedNode } from "./cluster-status.ts";
import {
  type Field,
  type ValuesOf,
  count,
  flag,
  list,
  moment,
  object,
  text,
} from "./verbs/field.ts";

/** A node as clients see it. */
export interface ListedNode {
  /** HOST:PORT of the node's client port, or empty if it has none. */
  readonly address: string;
  /** `leader` if the node leads at least one partition. */
  readonly role: "leader" | "follower";
  readonly name: string;
  /** HOST:PORT of its HTTP port, if it has one. */
  readonly http?: string;
}

export const heartbeat = {
  cluster: text("name of the cluster", { example: "Truba" }),
  nodes: list(object(listedNode), "nodes that are up and not leaving, in join order"),
  replicationFactor: count("target number of replicas per partition", { example: 3 }),
  timeMs: moment("current time used for lease expiry"),
  warning: text("set while nodes or voters are missing").optional(),
  clusterId: text("unique id that distinguishes clusters with the same name", {
    example: "9f2c41d07be35a68c1d4e0f7a2b6c893",
  }),
  ready: flag("whether this node accepts writes"),
  level: count("the feature level that this node has applied", { example: 6 }),
  schema: text(
    "with a log in PostgreSQL: the schema whose inbox accepts pushes with tx",
  ).optional(),
  partitions: count("with a log in PostgreSQL: the number of partitions", {
    example: 1,
  }).optional(),
  placement: count(
    "placement version of a spread cluster; changes whenever replicas or leaders do",
    { example: 7 },
  ).optional(),
};

/** The response to HEARTBEAT. */
export type Heartbeat = ValuesOf<typeof heartbeat>;

/** The location of a key in a cluster. */
export interface KeyPlace {
  /** 0 to 16,383, as in Redis Cluster. */
  readonly slot: number;
  readonly partition: number;
  /**
   * The nodes that hold the key, with the partition's leader first. The list has as many nodes as
   * `Created (n replicas)` reports; in a spread cluster it has all replicas that are up.
   */
  readonly nodes: readonly ListedNode[];
}

/** The public types are written out, so that editors show their documentation. */
export const keyPlace: Field<KeyPlace> = object({
  slot: count("0 to 16383, as in Redis Cluster"),
  partition: count("the partition of the slot"),
  nodes: list(object(listedNode), "the leader first"),
});

/** How long the `Created (n replicas)` response waits for replicas beyond the majority. */
export const replicasWaitMs = 50;

/** Returns a warning, in Warehouse's wording, if fewer nodes are up than the replication factor. */
export function sizeWarning(size: number, replicationFactor: number): string | undefined {
  if (size >= replicationFactor) return undefined;
  return `cluster size (${size}) is smaller than a replication factor (${replicationFactor})!`;
}
