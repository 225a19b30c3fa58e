/** OpenAPI schemas for the responses in protocol/heartbeat.ts and protocol/cluster-status.ts. */
import * as z from "zod";
import { memberHealths, partitionStates, replicaProblems } from "../../protocol/cluster-status.ts";
import { count, flag, moment, object, text } from "./wire-fields.ts";

const listedNode = {
  address: text({
    description: "address of the client port; empty if there is none",
    example: "127.0.0.1:8765",
  }),
  role: z
    .enum(["leader", "follower"])
    .meta({ description: "leader if the node leads any partition" }),
  name: text({ description: "name of the node", example: "node-1" }),
  http: text({ description: "address of the HTTP port", example: "127.0.0.1:8080" }).optional(),
};

export const clusterIdSchema = text({
  description: "unique id that distinguishes clusters with the same name",
  example: "9f2c41d07be35a68c1d4e0f7a2b6c893",
});

export const heartbeatSchema = object({
  cluster: text({ description: "name of the cluster", example: "Truba" }),
  nodes: z
    .array(object(listedNode))
    .meta({ description: "nodes that are up and not leaving, in join order" }),
  replicationFactor: count({ description: "target number of replicas", example: 3 }),
  timeMs: moment("current time used for lease expiry"),
  warning: text({ description: "set while nodes or voters are missing" }).optional(),
  clusterId: clusterIdSchema,
  ready: flag("whether this node accepts writes"),
  level: count({ description: "the feature level that this node has applied", example: 3 }),
  placement: count({
    description: "placement version of a spread cluster; changes whenever replicas or leaders do",
    example: 7,
  }).optional(),
});

export const placeSchema = object({
  slot: count({ description: "0 to 16383, as in Redis Cluster" }),
  partition: count({ description: "the partition of the slot" }),
  nodes: z.array(object(listedNode)).meta({ description: "the leader first" }),
});

export const memberId = count({
  description: "the member's id; unlike its name, it is never reused",
  example: 4_811_096_377_210_734,
});

export const removalStep = text({
  description: "set while the member is being removed: the step that its removal waits for",
  example: "waiting for its votes to move",
}).optional();

export const membersSchema = z
  .array(
    object({
      ...listedNode,
      self: flag("whether this member served the request"),
      up: flag("whether the member is reachable"),
      votes: flag("whether it counts towards a majority"),
      term: count({ description: "the highest term of its partitions", example: 1 }),
      lag: count({ description: "committed entries that it has not applied" }),
      version: text({
        description: "Truba version; empty for an embedded database",
        example: "0.6.0",
      }),
      maxLevel: count({ description: "the highest feature level that it supports", example: 3 }),
      id: memberId,
      removal: removalStep,
      health: z.enum(memberHealths).meta({ description: "healthy, or its most important problem" }),
      problem: text({
        description: "cause and remedy, if it is running but not healthy",
      }).optional(),
    }),
  )
  .meta({ description: "all members in join order, dead and leaving ones included" });

const replicaSchema = object({
  name: listedNode.name,
  id: memberId,
  role: z.enum(["leader", "voter", "learner"]).meta({ description: "a leader also votes" }),
  up: flag("whether the replica's node is reachable"),
  problem: z
    .enum(replicaProblems)
    .meta({ description: "absent if the replica is healthy" })
    .optional(),
  move: z
    .enum(["arriving", "draining"])
    .meta({ description: "set while the replica is being built or removed" })
    .optional(),
  percent: count({ description: "progress of an arriving replica", example: 40 }).optional(),
});

export const placementSchema = object({
  mode: z.enum(["full", "spread"]).meta({ description: "full: every member holds all data" }),
  nodes: z.array(
    object({
      name: listedNode.name,
      id: memberId,
      replicas: count({ description: "partitions that it holds", example: 8 }),
      leaders: count({ description: "partitions that it leads", example: 3 }),
      bytes: count({ description: "memory of its replicas, as last reported" }),
    }),
  ),
  partitions: z.array(
    object({
      partition: count({ description: "partition number" }),
      state: z.enum(partitionStates).meta({ description: "the worst state that applies" }),
      replicas: z.array(replicaSchema).meta({ description: "the leader first" }),
    }),
  ),
  warnings: z.array(text({ description: "warning about unhealthy partitions" })),
}).meta({ description: "present if the cluster is or was spread, or with placement=true" });
