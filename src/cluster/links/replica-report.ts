/**
 * A node's report on one of its replicas, sent in its status once the cluster has been spread. A
 * node may have 1,024 replicas, so a report is encoded compactly as lists of numbers:
 *
 *     every replica   [partition, term, bytes, service, value bytes]   [voters]
 *     a leader's      the same, then   [learner, percent, …]   [totals]
 */
import { TrubaError } from "../../base/errors.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";
import type { PartitionTotals } from "../partition-totals.ts";

/**
 * The service states of a replica:
 *
 *     loading    it does not accept requests yet
 *     readable   it has not caught up since the node started, but no other replica is serving
 *     serving    it accepts all requests
 *     released   it is being removed, and has answered its last request
 */
const services = ["loading", "readable", "serving", "released"] as const;

export interface ReplicaReport {
  readonly partition: number;
  readonly term: number;
  readonly bytes: number;
  /** The values on its disk. */
  readonly valueBytes: number;
  readonly service: (typeof services)[number];
  readonly voters: readonly ReplicaId[];
  /** Set if the replica is the leader. */
  readonly lead: LeaderReport | undefined;
}

export interface LeaderReport {
  /** The percentage of the partition that each learner has. At 100 it can be promoted. */
  readonly learners: ReadonlyMap<ReplicaId, number>;
  readonly totals: PartitionTotals;
}

export type PackedReport = readonly (readonly number[])[];

export function caughtUpOf(lead: LeaderReport | undefined): ReplicaId[] {
  const learners = [...(lead?.learners ?? [])];
  return learners.filter(([, percent]) => percent === 100).map(([replica]) => replica);
}

export function packReport(report: ReplicaReport): PackedReport {
  const { partition, term, bytes, valueBytes, service, voters, lead } = report;
  const head = [partition, term, bytes, services.indexOf(service), valueBytes];
  if (lead === undefined) return [head, voters];
  return [head, voters, [...lead.learners].flat(), packTotals(lead.totals)];
}

/** Throws TrubaError DATADAMAGED if the report is malformed. */
export function unpackReport([head, voters, learners, totals]: PackedReport): ReplicaReport {
  const next = readerOf(head);
  const [partition, term, bytes, service] = [next(), next(), next(), services[next()]];
  const valueBytes = next();
  if (service === undefined || voters === undefined) throw malformed();
  const lead = learners && { learners: unpackLearners(learners), totals: unpackTotals(totals) };
  return { partition, term, bytes, valueBytes, service, voters, lead };
}

function unpackLearners(pairs: readonly number[]): Map<ReplicaId, number> {
  const next = readerOf(pairs);
  return new Map(Array.from({ length: Math.ceil(pairs.length / 2) }, () => [next(), next()]));
}

function packTotals({ tasks, sessions, ...totals }: PartitionTotals): number[] {
  return [
    [totals.operations, totals.records, totals.expiringRecords, totals.queues],
    [tasks.waiting, tasks.delayed, tasks.leased, tasks.dead],
    [sessions.active, sessions.stored, sessions.dead],
  ].flat();
}

function unpackTotals(numbers: readonly number[] | undefined): PartitionTotals {
  const next = readerOf(numbers);
  return {
    operations: next(),
    records: next(),
    expiringRecords: next(),
    queues: next(),
    tasks: { waiting: next(), delayed: next(), leased: next(), dead: next() },
    sessions: { active: next(), stored: next(), dead: next() },
  };
}

function readerOf(numbers: readonly number[] = []): () => number {
  let at = 0;
  return () => {
    const number = numbers[at++];
    if (number === undefined) throw malformed();
    return number;
  };
}

function malformed(): TrubaError {
  return new TrubaError("DATADAMAGED", "a peer's status has a malformed replica report");
}
