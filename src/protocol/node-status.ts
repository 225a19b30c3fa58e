/** The responses of `/v1/status`, `/v1/activity` and `/v1/queue-search`. */
import type {
  KindStatus,
  MemberHealth,
  PlacementStatus,
  WorkflowStatus,
} from "./cluster-status.ts";
import type { QueueStats, SessionState, TaskState } from "./requests.ts";

export interface MemberStatus {
  readonly name: string;
  readonly id: number;
  /** The address of the member's client port, or empty if it has none. */
  readonly address: string;
  readonly http?: string;
  readonly role: "leader" | "follower";
  readonly self: boolean;
  readonly up: boolean;
  readonly votes: boolean;
  readonly term: number;
  /** The number of committed entries that the member has not yet applied. */
  readonly lag: number;
  /** Empty for an embedded database. */
  readonly version: string;
  readonly maxLevel: number;
  /** Set while the member is being removed: the step that the removal is waiting for. */
  readonly removal?: string;
  /** `healthy`, or the member's most important problem. */
  readonly health: MemberHealth;
  /** Set if the member is running but not healthy: the cause and the remedy. */
  readonly problem?: string | undefined;
}

/** A replica on the responding node. */
export interface LocalPartition {
  readonly partition: number;
  readonly role: "leader" | "follower" | "stopped";
  readonly term: number;
  readonly position: number;
  readonly committed: number;
  readonly rows: number;
  readonly bytes: number;
  readonly checkpoint: number;
}

export interface HandlerState {
  readonly source: "kind" | "queue";
  readonly name: string;
  readonly up: boolean;
  readonly reason?: string | undefined;
  readonly failures: number;
  readonly lastError?: string | undefined;
}

interface DatabaseState {
  readonly name: string;
  readonly connection: "connected" | "polling" | "unavailable";
  readonly inbox?:
    | {
        readonly waiting: number;
        readonly refused: number;
        readonly oldestMs: number;
        readonly refusedTargets: readonly { target: string; count: number; error: string }[];
      }
    | undefined;
  readonly inboxWarnings: readonly string[];
}

export interface NodeStatus {
  readonly cluster: string;
  readonly node: string;
  readonly version: string;
  readonly condition: "serving" | "diskfull" | "draining" | "stopped";
  readonly ready: boolean;
  readonly warning?: string | undefined;
  readonly advice?: string | undefined;
  readonly level: number;
  readonly upgrade?: string | undefined;
  /** The access token used for this request. Absent if the node requires none. */
  readonly token?: { readonly name: string; readonly role: string } | undefined;
  readonly startedAtMs: number;
  readonly timeMs: number;
  readonly clientAddress?: string | undefined;
  readonly httpAddress: string;
  readonly replicationFactor: number;
  readonly clusterId?: string | undefined;
  readonly nodes: readonly MemberStatus[];
  /** What elections, moves and balancing wait for. Absent if nothing waits. */
  readonly waits?: readonly string[] | undefined;
  readonly placement?: PlacementStatus | undefined;
  readonly database?: DatabaseState | undefined;
  readonly connections: { readonly client: number; readonly http: number };
  readonly memoryBytes: number;
  readonly memoryLimit: {
    readonly limitBytes: number;
    readonly dataBytes: number;
    readonly percent: number;
    readonly full: boolean;
  };
  readonly logBytes: number;
  /** Set while the log stays above its bound. Names the group that pins it. */
  readonly logWarning?: string | undefined;
  /** Space on the file system of the data directory. */
  readonly disk?: { readonly freeBytes: number; readonly totalBytes: number } | undefined;
  readonly incomplete?: boolean | undefined;
  readonly records: number;
  readonly tasks: Readonly<Record<TaskState, number>>;
  readonly sessions: Readonly<Record<SessionState, number>>;
  readonly partitions: readonly LocalPartition[];
  readonly documents: {
    readonly source: string;
    readonly count: number;
    readonly links: number;
    readonly linksUp: number;
  };
  readonly queuesCount: number;
  /** The first page of queues, sorted by name. Absent with `queues=false`. */
  readonly queues?: readonly QueueStats[] | undefined;
  readonly kinds: readonly KindStatus[];
  readonly workflows: readonly WorkflowStatus[];
  readonly failingSchedulesCount: number;
  readonly failingSchedules: readonly {
    readonly schedule: string;
    readonly queue: string | null;
    readonly kind: string | null;
    readonly workflow?: string | undefined;
    readonly error: string | null;
  }[];
  readonly handlers: readonly HandlerState[];
}

/** The work counts for one time interval. */
export interface WorkCounts {
  readonly added: number;
  readonly done: number;
  /** The number of failed deliveries (for tasks and sessions) or of failed runs. */
  readonly failed: number;
  /** The amount of work that was waiting for a worker at the end of the interval. */
  readonly backlog: number;
}

/** The cluster's activity in the last hour. Each list has one item per interval, oldest first. */
export interface Activity extends Readonly<
  Record<"tasks" | "sessions" | "runs", { readonly [Name in keyof WorkCounts]: readonly number[] }>
> {
  /** The end of each interval, in log time. */
  readonly timesMs: readonly number[];
  readonly intervalMs: number;
}

export const queueSorts = ["name", "waiting", "delayed", "leased", "dead", "bytes"] as const;
export const queueFilters = ["dead", "unattended", "paused"] as const;

export interface QueueSearch {
  /** A case-insensitive substring of the queue name. */
  readonly match?: string | undefined;
  readonly only?: (typeof queueFilters)[number] | undefined;
  /** Names sort in ascending order, and counts in descending order. */
  readonly sort?: (typeof queueSorts)[number] | undefined;
  readonly reverse?: boolean | undefined;
  readonly offset?: number | undefined;
  readonly count?: number | undefined;
}

export interface FoundQueues {
  /** The number of matching queues across all pages. */
  readonly total: number;
  /** `unattended` is true if tasks are waiting and no worker takes them. */
  readonly queues: readonly (QueueStats & { readonly unattended: boolean })[];
  /** Set if a partition did not respond. */
  readonly incomplete?: boolean | undefined;
}
