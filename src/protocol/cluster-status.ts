/** The status of a cluster's members, partitions and work. Reporting it needs no quorum. */
import { type ValuesOf, choice, count, flag, list, object, text } from "./verbs/field.ts";
import { counts as taskCounts } from "./verbs/queue-fields.ts";
import { scheduleVerbs } from "./verbs/schedule-verbs.ts";
import { sessionVerbs } from "./verbs/session-verbs.ts";
import { id as runId, runCounts, workflow as workflowName } from "./verbs/workflow-fields.ts";

/** Why a replica is not healthy. `disconnected`: it has no direct link to its leader. */
export const replicaProblems = [
  "down",
  "disk-full",
  "disk-stalled",
  "disconnected",
  "behind",
  "damaged",
] as const;

export type ReplicaProblem = (typeof replicaProblems)[number];

/** `undialable`: the member's advertised address accepts no connections. */
const memberHealths = ["healthy", ...replicaProblems, "undialable", "memory-full"] as const;

export type MemberHealth = (typeof memberHealths)[number];

/** From best to worst. A partition has the worst state that applies. */
const partitionStates = [
  "healthy",
  "under-replicated",
  "stalled",
  "leaderless",
  "unreachable",
] as const;

export type PartitionState = (typeof partitionStates)[number];

export const listedNode = {
  address: text("address of the client port; empty if there is none", {
    example: "127.0.0.1:8765",
  }),
  role: choice(["leader", "follower"], "leader if the node leads any partition"),
  name: text("name of the node", { example: "node-1" }),
  http: text("address of the HTTP port", { example: "127.0.0.1:8080" }).optional(),
};

export const member = {
  ...listedNode,
  self: flag("whether this member served the request"),
  up: flag("whether the member is reachable"),
  votes: flag("whether it counts towards a majority"),
  term: count("the highest term of its partitions", { example: 1 }),
  lag: count("committed entries that it has not applied"),
  version: text("Truba version; empty for an embedded database", { example: "0.9.0" }),
  maxLevel: count("the highest feature level that it supports", { example: 6 }),
  id: count("the member's id; unlike its name, it is never reused", {
    example: 4_811_096_377_210_734,
  }),
  removal: text("set while the member is being removed: the step that its removal waits for", {
    example: "waiting for its votes to move",
  }).optional(),
  health: choice(memberHealths, "healthy, or its most important problem"),
  problem: text("cause and remedy, if it is running but not healthy").optional(),
};

export const members = list(
  object(member),
  "all members in join order, dead and leaving ones included",
);

const replica = {
  name: member.name,
  id: member.id,
  role: choice(["leader", "voter", "learner"], "a leader also votes"),
  up: flag("whether the replica's node is reachable"),
  problem: choice(replicaProblems, "absent if the replica is healthy").optional(),
  move: choice(
    ["arriving", "draining"],
    "set while the replica is being built or removed",
  ).optional(),
  percent: count("progress of an arriving replica", { example: 40 }).optional(),
};

const placedPartition = {
  partition: count("partition number"),
  state: choice(partitionStates, "the worst state that applies"),
  replicas: list(object(replica), "the leader first"),
};

/** The part of the cluster that one member holds. */
const share = {
  name: member.name,
  id: member.id,
  replicas: count("partitions that it holds", { example: 8 }),
  leaders: count("partitions that it leads", { example: 3 }),
  bytes: count("memory of its replicas, as last reported"),
};

const placement = {
  mode: choice(["full", "spread"], "full: every member holds all data"),
  nodes: list(object(share), "in join order"),
  partitions: list(object(placedPartition)),
  warnings: list(text("warning about unhealthy partitions"), "the most severe first"),
};

const sessionCounts = {
  active: count("active sessions"),
  stored: count("stored sessions"),
  dead: count("dead sessions"),
};

/** The counters of a partition, or their sums over the cluster. */
export const totals = {
  operations: count("operations applied since the partition was created"),
  records: count("records"),
  expiringRecords: count("records that have an expiry"),
  queues: count("total number of queues"),
  tasks: object(taskCounts),
  sessions: object(sessionCounts, "excludes workflow runs"),
};

const overdueMs = count("how long the oldest due item has waited");

const kindStatus = {
  kind: sessionVerbs["session.get"].response.kind,
  closed: flag("whether the kind was removed from the configuration"),
  ...sessionCounts,
  due: count("due sessions that no handler has taken"),
  overdueMs,
};

const workflowStatus = {
  workflow: workflowName,
  ...runCounts,
  due: count("due runs that no worker has taken"),
  overdueMs,
  longStep: object({
    id: runId,
    name: text("name of the step"),
    runMs: count("how long its attempt has run"),
  }).optional(),
};

const { schedule, queue, kind, workflow, error } = scheduleVerbs["schedule.get"].response;

/** Work that is due or has failed, over some partitions. */
export const backlog = {
  kinds: list(object(kindStatus)),
  workflows: list(object(workflowStatus)),
  failingSchedulesCount: count("schedules whose last attempt to fire failed"),
  failingSchedules: list(
    object({ schedule, queue, kind, workflow, error }),
    "the first failing schedules in name order",
  ),
};

export const clusterStatus = {
  placement: object(
    placement,
    "present if the cluster is or was spread, or with placement=true",
  ).optional(),
  advice: text("advice on increasing the cluster's data capacity").optional(),
  waits: list(
    text("a cause and its remedy"),
    "what elections, moves and balancing wait for; absent if nothing waits",
  ).optional(),
  incomplete: flag("set while a partition is missing from the counts and lists"),
  totals: object(totals),
  ...backlog,
};

export type MemberStatus = ValuesOf<typeof member>;
export type ReplicaStatus = ValuesOf<typeof replica>;
export type PlacedPartition = ValuesOf<typeof placedPartition>;
export type PlacementStatus = ValuesOf<typeof placement>;
export type KindStatus = ValuesOf<typeof kindStatus>;
export type WorkflowStatus = ValuesOf<typeof workflowStatus>;
export type Backlog = ValuesOf<typeof backlog>;
export type ClusterStatus = ValuesOf<typeof clusterStatus>;
