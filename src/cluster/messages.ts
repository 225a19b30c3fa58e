/**
 * The messages between nodes that are JSON. Raft's own are bytes: raft/message-codec.ts.
 *
 *     dialer     PEER 1 {hello}\r\n
 *     answer     OK {welcome}\r\n      or      NO CODE text\r\n and the end
 *
 * Frames follow: frames.ts.
 */
import { TrubaError } from "../base/errors.ts";
import { type Build, firstLevel, firstLevelVersion } from "../base/feature-level.ts";
import { addressText } from "../client/addresses.ts";
import type { MemoryReport } from "./cluster-view.ts";
import type { PackedReport } from "./replica-report.ts";
import { type Claim, type NodeFacts, type Roster, noAddress } from "./roster.ts";

export const helloStart = "PEER 1 ";

export interface PeerHello {
  /** `ask`: only for the welcome, before a join. After any other, frames follow. */
  readonly purpose: string;
  readonly version: string;
  /** The cluster's feature level as the dialer knows it. Version 0.4.0 sends neither level. */
  readonly level?: number;
  readonly maxLevel?: number;
  /** Empty for a folder that belongs to no cluster yet. */
  readonly cluster: string;
  readonly from: number;
  readonly run: number;
  /** 0 = any node. */
  readonly to: number;
  /** Version of the dialer's roster. */
  readonly roster: number;
  readonly secret: string;
  /** The member that the dialer's roster has at the dialed address: see {@link calleeText}. */
  readonly callee?: string | undefined;
  /** The dialer's own address, as text. */
  readonly address?: string | undefined;
}

/** All that a machine keeps when its disk is wiped and it is started by its usual command. */
export function calleeText(clusterName: string, { name, address }: NodeFacts): string {
  return JSON.stringify([clusterName, name, addressText(address)]);
}

/** Nodes of 0.4.0 accept only their own version string, so at level 1 every node sends that. */
export function helloVersion(
  { version, maxLevel }: Build,
  level: number,
): Pick<PeerHello, "version" | "level" | "maxLevel"> {
  return { version: level === firstLevel ? firstLevelVersion : version, level, maxLevel };
}

export interface Welcome {
  readonly node: number;
  readonly run: number;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly partitions: number;
  readonly roster: Roster;
}

/** Sent on every link twice a second. */
export interface Status extends Claim {
  readonly wallMs: number;
  /** Its log time, if it leads a partition. */
  readonly logMs?: number | undefined;
  /** Version of the sender's roster. */
  readonly roster: number;
  readonly term: number;
  /** By partition: the position of the last applied entry; 0 without a replica. */
  readonly applied: readonly number[];
  /** It is not stopping, and its disk has space and has not stalled lately. */
  readonly mayLead: boolean;
  /** The process ends in order: its clients hold nothing any more. */
  readonly stops: boolean;
  readonly memory?: MemoryReport | undefined;
  /**
   * By partition: the voters, if the sender leads it and they are settled; otherwise `null`.
   * Settled: a majority of them has this configuration on disk as committed, and knows the
   * sender's roster. Version 0.4.0 sends no field from here on.
   */
  readonly voters?: readonly (readonly number[] | null)[];
  /** The nodes that the sender has a link to, at the addresses that they advertise. */
  readonly linked?: readonly Pick<NodeFacts, "node" | "address">[];
  /** It is leaving, has ended its clients' work, and another member has its documents. */
  readonly drained?: boolean;
  /** Its replicas. Only a cluster that has been spread sends the fields from here on. */
  readonly replicas?: readonly PackedReport[];
  /** See `OwnReports.spareBytes`. */
  readonly spareBytes?: number;
  /** Entries that its replicas lack; another node may not hold the same partitions. */
  readonly lag?: number;
}

/** The codes of `NO`. */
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
const readFirstStatus = readerOf<Status>({
  facts,
  lost: [{ partition: 0, replica: 0 }],
  wallMs: 0,
  roster: 0,
  term: 0,
  applied: [0],
  mayLead: false,
  stops: false,
});

/** Throws TrubaError DATADAMAGED. */
export function readStatus(text: string | Buffer): Status {
  const status = readFirstStatus(text);
  const { voters = [], linked = [], replicas = [], spareBytes = 0, lag = 0 } = status;
  const hasVoters = Array.isArray(voters) && voters.every((ids) => isLike(ids ?? [], [0]));
  const hasReplicas = isLike(replicas, [[[0]]]) && isLike([spareBytes, lag], [0]);
  if (hasVoters && hasReplicas && isLike(linked, [{ node: 0, address: noAddress }])) return status;
  throw new TrubaError("DATADAMAGED", "a status between nodes has a malformed field");
}

/** Reads JSON that has the shape of `sample`. The reader throws TrubaError DATADAMAGED. */
export function readerOf<T>(sample: T): (text: string | Buffer) => T {
  return (text) => {
    let value: unknown;
    try {
      value = JSON.parse(text.toString());
    } catch {
      throw new TrubaError("DATADAMAGED", "a message between nodes is no JSON");
    }
    if (isLike(value, sample)) return value;
    throw new TrubaError("DATADAMAGED", "a message between nodes lacks a field");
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
