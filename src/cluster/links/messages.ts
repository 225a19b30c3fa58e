/**
 * The JSON messages between nodes. Raft messages are binary; see raft/message-codec.ts.
 *
 *     dialer     PEER 1 {hello}\r\n
 *     reply      OK {welcome}\r\n      or      NO CODE text\r\n, then close
 *
 * Frames follow the greeting; see frames.ts.
 */
import { TrubaError } from "../../base/errors.ts";
import { addressText } from "../../base/network/addresses.ts";
import { type DiskFacts, nothingPending } from "../../wal/disk-space.ts";
import type { MemoryReport } from "../cluster-view.ts";
import type { PackedReport } from "./replica-report.ts";
import { type Claim, type NodeFacts, type Roster, noAddress } from "../roster/roster.ts";
import { type WorkerReport, sampleWorkerReport } from "./worker-report.ts";

export const helloStart = "PEER 1 ";

export interface PeerHello {
  /**
   * `ask` requests only the welcome, before a join or to check an address. So does `restored`, at
   * the first start of a restored member (restore-meeting.ts). Otherwise frames follow.
   */
  readonly purpose: string;
  readonly version: string;
  /** The cluster's feature level as the dialer knows it. */
  readonly level?: number;
  /** Absent only in the hello of version 0.4.0, which is refused. */
  readonly maxLevel?: number;
  /** The cluster id; empty for a data directory that does not belong to a cluster yet. */
  readonly cluster: string;
  readonly from: number;
  /** The dialer's incarnation. */
  readonly run: number;
  /** The id of the node that the dialer expects to reach; 0 accepts any node. */
  readonly to: number;
  /** Version of the dialer's roster. */
  readonly roster: number;
  readonly secret: string;
  /** The member that the dialer's roster lists at the dialed address; see {@link calleeText}. */
  readonly callee?: string | undefined;
  /** The dialer's own address, as text. */
  readonly address?: string | undefined;
}

export function wantsOnlyWelcome({ purpose }: PeerHello): boolean {
  return purpose === "ask" || purpose === "restored";
}

/** The part of a node's identity that survives a disk wipe, because it comes from the options. */
export function calleeText(clusterName: string, { name, address }: NodeFacts): string {
  return JSON.stringify([clusterName, name, addressText(address)]);
}

export interface Welcome {
  readonly node: number;
  /** The node's incarnation. */
  readonly run: number;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly partitions: number;
  readonly roster: Roster;
}

/** Sent on every link twice a second. */
export interface Status extends Claim {
  readonly wallMs: number;
  /** The sender's log time, if it leads a partition. */
  readonly logMs?: number | undefined;
  /** Version of the sender's roster. */
  readonly roster: number;
  readonly term: number;
  /** By partition: the position of the last applied entry; 0 without a replica. */
  readonly applied: readonly number[];
  /** Whether the sender is not stopping, and its disk is not full or recently stalled. */
  readonly mayLead: boolean;
  /** The sender is shutting down cleanly, so its clients hold no more leases or sessions. */
  readonly stops: boolean;
  readonly memory?: MemoryReport | undefined;
  /**
   * By partition: the voters, if the sender leads it and they are settled; otherwise `null`.
   * Settled means that a majority of them has this configuration on disk as committed, and knows
   * the sender's roster.
   */
  readonly voters: readonly (readonly number[] | null)[];
  /** The nodes that the sender has a link to, at the addresses that they advertise. */
  readonly linked: readonly Pick<NodeFacts, "node" | "address">[];
  /** The sender is leaving, its clients' work has ended, and another member has its documents. */
  readonly drained: boolean;
  /**
   * The sender's replicas. This field and the next three are sent only once a cluster is spread.
   */
  readonly replicas?: readonly PackedReport[];
  /** See `OwnReports.spareBytes`. */
  readonly spareBytes?: number;
  readonly spareDiskBytes?: number;
  /**
   * Entries that the sender's replicas lack. A receiver with other partitions cannot compute it.
   */
  readonly lag?: number;
  readonly health: HealthReport;
  readonly workers?: WorkerReport | undefined;
  /** Sent while its disk is nearly full. */
  readonly disk?: DiskFacts | undefined;
  /** Like `mayLead`, but also true below the reserve, while its log can grow. */
  readonly couldLead: boolean;
  /** By partition: the disk space for a copy of its replica. Sent while some member is stuck. */
  readonly replicaBytes?: readonly number[] | undefined;
  /** See `Upgrade.newSinceMs`. */
  readonly newSinceMs?: number | undefined;
}

/** The state of a member that is too full to catch up; see stuck-replicas.ts. */
export interface StuckReport {
  /** Whether it has stopped replicating. */
  readonly isBehind: boolean;
  /** Whether it is about to delete its replicas. */
  readonly isDue: boolean;
  /** The condition for that, as a clause. */
  readonly awaited: string;
}

/** What one node observes. It does not change while the cluster is healthy, even under load. */
export interface HealthReport {
  readonly isDiskFull: boolean;
  readonly isDiskStalled: boolean;
  readonly isMemoryFull: boolean;
  /** The partitions whose replica is out of service. */
  readonly damaged?: readonly number[] | undefined;
  readonly stuck?: StuckReport | undefined;
  /** The members to which it has no direct link. */
  readonly unlinked: readonly number[];
  /** The members to which it has a link, but cannot open a connection. */
  readonly undialable: readonly { readonly node: number; readonly why: string }[];
  /** The partitions that it leads. */
  readonly leads: readonly number[];
  /** The followers that are behind in those partitions; see follower-lag.ts. */
  readonly behind: readonly { readonly node: number; readonly partitions: readonly number[] }[];
}

/** The codes of a `NO` reply. */
export type RefusalCode =
  | "HELLO"
  | "SECRET"
  | "VERSION"
  | "CLUSTER"
  | "NODE"
  | "BUSY"
  | "COPIED"
  | "REMOVED";

/** A node has refused a connection. */
export class PeerRefusal extends Error {
  override readonly name = "PeerRefusal";
  readonly code: string;

  constructor(code: RefusalCode | (string & {}), text: string) {
    super(text);
    this.code = code;
  }
}

const facts: NodeFacts = { node: 0, name: "", address: noAddress, http: noAddress };
const roster: Roster = {
  version: 0,
  factor: 0,
  nextReplica: 0,
  members: [{ ...facts, replicas: [0] }],
};

export const readRoster = readerOf(roster);
export const readPositions = readerOf<readonly number[]>([0]);
export const readHello = readerOf<PeerHello>({
  purpose: "",
  version: "",
  cluster: "",
  from: 0,
  run: 0,
  to: 0,
  roster: 0,
  secret: "",
});
export const readWelcome = readerOf<Welcome>({
  node: 0,
  run: 0,
  clusterId: "",
  clusterName: "",
  partitions: 0,
  roster,
});
const readFields = readerOf<object>({});
const healthReport: HealthReport = {
  isDiskFull: false,
  isDiskStalled: false,
  isMemoryFull: false,
  unlinked: [0],
  undialable: [{ node: 0, why: "" }],
  leads: [0],
  behind: [{ node: 0, partitions: [0] }],
};
const stuckReport: StuckReport = { isBehind: false, isDue: false, awaited: "" };
const diskFacts: DiskFacts = {
  ...nothingPending,
  freeBytes: 0,
  reserveBytes: 0,
  marginBytes: 0,
  segmentBytes: 0,
  sparesCount: 0,
  closedBytes: 0,
  roomBytes: 0,
  isRejected: false,
  isBlocked: false,
};
/** `voters` is checked on its own, because it may hold `null`. */
const requiredFields: Omit<Status, "voters"> = {
  facts,
  lost: [{ partition: 0, replica: 0 }],
  wallMs: 0,
  roster: 0,
  term: 0,
  applied: [0],
  mayLead: false,
  couldLead: false,
  stops: false,
  drained: false,
  linked: [{ node: 0, address: noAddress }],
  health: healthReport,
};

/**
 * Parses and validates a status, or the fields that differ from `previous`. Throws TrubaError
 * DATADAMAGED.
 */
export function readStatus(text: string | Buffer, previous?: Status): Status {
  const status = { ...previous, ...readFields(text) };
  if (!isLike(status, requiredFields as Status))
    throw new TrubaError("DATADAMAGED", "a peer's message has a missing or malformed field");
  const {
    voters,
    health,
    replicas = [],
    spareBytes = 0,
    spareDiskBytes = 0,
    lag = 0,
    newSinceMs = 0,
    workers = sampleWorkerReport,
    replicaBytes = [],
    disk = diskFacts,
  } = status;
  const hasVoters = Array.isArray(voters) && voters.every((ids) => isLike(ids ?? [], [0]));
  const hasReplicas =
    isLike(replicas, [[[0]]]) && isLike([spareBytes, spareDiskBytes, lag, newSinceMs], [0]);
  const hasReports = isLike(workers, sampleWorkerReport);
  const hasSpace =
    hasReports && isLike(health.stuck ?? stuckReport, stuckReport) && isLike(replicaBytes, [0]);
  if (hasVoters && hasReplicas && hasSpace && isDiskFacts(disk)) return status;
  throw new TrubaError("DATADAMAGED", "a peer's status has a malformed field");
}

/** Its estimates need not be whole numbers. */
function isDiskFacts(value: unknown): boolean {
  return Object.entries(diskFacts).every(
    ([name, sample]) => typeof Reflect.get(Object(value) as object, name) === typeof sample,
  );
}

/** Returns a parser for JSON in the shape of `sample`. The parser throws TrubaError DATADAMAGED. */
export function readerOf<T>(sample: T): (text: string | Buffer) => T {
  return (text) => {
    let value: unknown;
    try {
      value = JSON.parse(text.toString());
    } catch {
      throw new TrubaError("DATADAMAGED", "a peer's message is not valid JSON");
    }
    if (isLike(value, sample)) return value;
    throw new TrubaError("DATADAMAGED", "a peer's message has a missing or malformed field");
  };
}

function isLike<T>(value: unknown, sample: T): value is T {
  if (Array.isArray(sample))
    return Array.isArray(value) && value.every((item) => isLike(item, sample[0]));
  if (typeof sample === "number") return Number.isSafeInteger(value);
  if (typeof sample !== "object" || sample === null) return typeof value === typeof sample;
  if (typeof value !== "object" || value === null) return false;
  return Object.entries(sample).every(([name, field]) => isLike(Reflect.get(value, name), field));
}
