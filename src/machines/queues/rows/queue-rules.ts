/**
 * A queue's type and policies, with all defaults filled in. The layout in operations and rows:
 *
 *      0  u8   0 fifo, 1 priority, 2 range; plus 128 if it has the third optional part
 *      1  u8   flags: 1 highest first, 2 has a priority range, 4 has a maximum size,
 *              8 has a maximum payload, 16 marks its dead letters, 32 has the first optional part,
 *              64 keeps values, 128 has the second optional part
 *      2  i64  lowest priority         10  i64  highest priority
 *     18  u32  maximum size            22  u32  maximum payload, bytes
 *     26  f64  lease, ms               34  u32  maximum deliveries, 0 = unlimited
 *     38  f64  dedup window, ms        46  u8   bytes of the dead-letter queue's name, 0 = none
 *     47       that name
 *              [u32 concurrency, u32 rate, f64 period of the rate in ms, f64 keep in ms; 0 = none]
 *              [f64 each: maximum losses, ms and count of kept dead tasks, -1 = none; u8 onDead]
 *              [u32 maximum events]
 */
import { must } from "../../../base/assert.ts";
import type { QueueImplementation, QueueOrder } from "../../../protocol/results/queue-results.ts";
import {
  type Int64,
  type QueuePolicies,
  policyDefaults,
} from "../../../protocol/verbs/requests.ts";
import { int64At, setInt64At } from "./int64.ts";

export interface QueueRules {
  readonly implementation: QueueImplementation;
  readonly order: QueueOrder;
  /** The two bounds are either both set or both null. */
  readonly priorityMin: Int64 | null;
  readonly priorityMax: Int64 | null;
  readonly maxSize: number | null;
  readonly maxPayloadBytes: number | null;
  readonly leaseMs: number;
  readonly maxDeliveries: number;
  readonly deadLetter: string | null;
  readonly dedupMs: number;
  readonly concurrency: number | null;
  readonly rate: number | null;
  readonly ratePeriodMs: number;
  readonly keepMs: number | null;
  readonly keepValues: boolean;
  readonly maxLosses: number | null;
  readonly keepDeadMs: number | null;
  readonly keepDeadCount: number | null;
  readonly onDead: boolean;
  readonly maxEvents: number | null;
  /** Whether dead letters record this queue as origin. False if version ≤ 0.4 set `deadLetter`. */
  readonly marksDead: boolean;
}

/** The rules of an automatically created queue: any priority, and no queue-specific limits. */
export const defaultRules: QueueRules = {
  implementation: "priority",
  order: "lowest",
  priorityMin: null,
  priorityMax: null,
  ...policyDefaults,
  marksDead: false,
};

const implementations = ["fifo", "priority", "range"] as const;
const deathNames = ["maxLosses", "keepDeadMs", "keepDeadCount", "onDead"] as const;
/** A policy's index in this list is its bit in the mask of an alter operation. */
export const policyNames = [
  "maxSize",
  "maxPayloadBytes",
  "leaseMs",
  "maxDeliveries",
  "deadLetter",
  "dedupMs",
  "concurrency",
  "rate",
  "ratePeriodMs",
  "keepMs",
  "keepValues",
  ...deathNames,
  "maxEvents",
] as const satisfies readonly (keyof QueuePolicies)[];

const flagHighest = 1;
const flagRange = 2;
const flagMaxSize = 4;
const flagMaxPayload = 8;
const flagMarksDead = 16;
const flagTail = 32;
const flagKeepValues = 64;
const flagDeathRules = 128;
const typeFlagMaxEvents = 128;
const fixedBytes = 47;
const tailBytes = 24;
const deathBytes = 25;
const tailNames = ["concurrency", "rate", "ratePeriodMs", "keepMs"] as const;

/** Whether a policy for losses or dead tasks is set, which needs feature level 4. */
export function hasDeathRules(rules: QueueRules): boolean {
  return deathNames.some((policy) => rules[policy] !== defaultRules[policy]);
}

export function encodeRules(rules: QueueRules): Buffer {
  const name = Buffer.from(rules.deadLetter ?? "", "latin1");
  const hasTail = tailNames.some((policy) => rules[policy] !== defaultRules[policy]);
  const tail = fixedBytes + name.length;
  const deaths = tail + (hasTail ? tailBytes : 0);
  const events = deaths + (hasDeathRules(rules) ? deathBytes : 0);
  const bytes = Buffer.alloc(events + (rules.maxEvents === null ? 0 : 4));
  bytes[0] = implementations.indexOf(rules.implementation);
  bytes[1] =
    (rules.order === "highest" ? flagHighest : 0) |
    (rules.priorityMin === null ? 0 : flagRange) |
    (rules.maxSize === null ? 0 : flagMaxSize) |
    (rules.maxPayloadBytes === null ? 0 : flagMaxPayload) |
    (rules.marksDead ? flagMarksDead : 0) |
    (rules.keepValues ? flagKeepValues : 0) |
    (hasTail ? flagTail : 0);
  setInt64At(bytes, 2, rules.priorityMin ?? 0);
  setInt64At(bytes, 10, rules.priorityMax ?? 0);
  bytes.writeUInt32LE(rules.maxSize ?? 0, 18);
  bytes.writeUInt32LE(rules.maxPayloadBytes ?? 0, 22);
  bytes.writeDoubleLE(rules.leaseMs, 26);
  bytes.writeUInt32LE(rules.maxDeliveries, 34);
  bytes.writeDoubleLE(rules.dedupMs, 38);
  bytes[46] = name.length;
  name.copy(bytes, fixedBytes);
  if (hasDeathRules(rules)) {
    bytes[1] |= flagDeathRules;
    bytes.writeDoubleLE(rules.maxLosses ?? -1, deaths);
    bytes.writeDoubleLE(rules.keepDeadMs ?? -1, deaths + 8);
    bytes.writeDoubleLE(rules.keepDeadCount ?? -1, deaths + 16);
    bytes[deaths + 24] = Number(rules.onDead);
  }
  if (rules.maxEvents !== null) {
    bytes[0] |= typeFlagMaxEvents;
    bytes.writeUInt32LE(rules.maxEvents, events);
  }
  if (!hasTail) return bytes;
  bytes.writeUInt32LE(rules.concurrency ?? 0, tail);
  bytes.writeUInt32LE(rules.rate ?? 0, tail + 4);
  bytes.writeDoubleLE(rules.ratePeriodMs, tail + 8);
  bytes.writeDoubleLE(rules.keepMs ?? 0, tail + 16);
  return bytes;
}

export function decodeRules(bytes: Buffer, at: number): QueueRules {
  const type = must(bytes[at]);
  const flags = must(bytes[at + 1]);
  const hasRange = (flags & flagRange) !== 0;
  const nameBytes = must(bytes[at + 46]);
  const nameStart = at + fixedBytes;
  const tail = nameStart + nameBytes;
  const hasTail = (flags & flagTail) !== 0;
  const hasDeaths = (flags & flagDeathRules) !== 0;
  const deaths = tail + (hasTail ? tailBytes : 0);
  const events = deaths + (hasDeaths ? deathBytes : 0);
  const limitAt = (offset: number): number | null => {
    const limit = hasDeaths ? bytes.readDoubleLE(deaths + offset) : -1;
    return limit < 0 ? null : limit;
  };
  return {
    implementation: must(implementations[type & ~typeFlagMaxEvents]),
    order: (flags & flagHighest) === 0 ? "lowest" : "highest",
    priorityMin: hasRange ? int64At(bytes, at + 2) : null,
    priorityMax: hasRange ? int64At(bytes, at + 10) : null,
    maxSize: (flags & flagMaxSize) === 0 ? null : bytes.readUInt32LE(at + 18),
    maxPayloadBytes: (flags & flagMaxPayload) === 0 ? null : bytes.readUInt32LE(at + 22),
    leaseMs: bytes.readDoubleLE(at + 26),
    maxDeliveries: bytes.readUInt32LE(at + 34),
    dedupMs: bytes.readDoubleLE(at + 38),
    deadLetter: nameBytes === 0 ? null : bytes.toString("latin1", nameStart, tail),
    concurrency: hasTail ? bytes.readUInt32LE(tail) || null : null,
    rate: hasTail ? bytes.readUInt32LE(tail + 4) || null : null,
    ratePeriodMs: hasTail ? bytes.readDoubleLE(tail + 8) : defaultRules.ratePeriodMs,
    keepMs: hasTail ? bytes.readDoubleLE(tail + 16) || null : null,
    keepValues: (flags & flagKeepValues) !== 0,
    maxLosses: limitAt(0),
    keepDeadMs: limitAt(8),
    keepDeadCount: limitAt(16),
    onDead: hasDeaths && bytes[deaths + 24] === 1,
    maxEvents: (type & typeFlagMaxEvents) === 0 ? null : bytes.readUInt32LE(events),
    marksDead: (flags & flagMarksDead) !== 0,
  };
}

/** Returns the default rules, overridden by the specified policies. */
export function rulesOf(policies: QueuePolicies): QueueRules {
  const given = policyNames.filter((name) => policies[name] !== undefined);
  return {
    ...defaultRules,
    ...Object.fromEntries(given.map((name) => [name, policies[name]])),
    marksDead: typeof policies.deadLetter === "string",
  };
}

/** Applies the policies of `changes` whose bit is set; bits follow {@link policyNames}. */
export function alteredRules(rules: QueueRules, changes: QueueRules, mask: number): QueueRules {
  const given = policyNames.filter((_, bit) => (mask & (1 << bit)) !== 0);
  return {
    ...rules,
    ...Object.fromEntries(given.map((name) => [name, changes[name]])),
    marksDead: given.includes("deadLetter") ? changes.marksDead : rules.marksDead,
  };
}

/** Whether the rules limit dead tasks that never stay in the queue. */
export function keepsDeadLetters({ deadLetter, keepDeadMs, keepDeadCount }: QueueRules): boolean {
  return deadLetter !== null && (keepDeadMs ?? keepDeadCount) !== null;
}

/** Returns the reason why the rules forbid this priority, or `undefined` if they allow it. */
export function priorityProblem(rules: QueueRules, priority: Int64): string | undefined {
  const { priorityMin, priorityMax } = rules;
  if (rules.implementation === "fifo")
    return priority === 0 ? undefined : "it is of type fifo and takes priority 0 only";
  if (priorityMin === null || priorityMax === null) return undefined;
  return priority >= priorityMin && priority <= priorityMax
    ? undefined
    : `it takes ${priorityMin} to ${priorityMax}`;
}

/** Returns the priority if the rules allow it, otherwise the allowed priority closest to 0. */
export function fittedPriority(rules: QueueRules, priority: Int64): Int64 {
  if (priorityProblem(rules, priority) === undefined) return priority;
  if (priorityProblem(rules, 0) === undefined) return 0;
  const min = must(rules.priorityMin);
  return min > 0 ? min : must(rules.priorityMax);
}
