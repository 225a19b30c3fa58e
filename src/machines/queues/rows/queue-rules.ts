/** A queue's type and policies with all defaults filled in, and their layout in operations and rows. */
import { assert, must } from "../../../base/assert.ts";
import type { QueueImplementation, QueueOrder } from "../../../protocol/results/queue-results.ts";
import type { FieldFacts } from "../../../protocol/verbs/field.ts";
import {
  type NamesOfRows,
  type PolicyValues,
  policies,
  policyDefaults,
} from "../../../protocol/verbs/queue-policies.ts";
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import {
  type Layout,
  bool,
  f64,
  flag,
  inFlags,
  joined,
  mapped,
  nullable,
  orNull,
  struct,
  tagged,
  text,
  u16,
  u32,
  u8,
  when,
} from "../../layout.ts";
import { i64 } from "./int64.ts";

export interface QueueRules extends PolicyValues {
  readonly implementation: QueueImplementation;
  readonly order: QueueOrder;
  /** The two bounds are either both set or both null. */
  readonly priorityMin: Int64 | null;
  readonly priorityMax: Int64 | null;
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

const limit = orNull(f64, -1);

/** The settings of feature levels 1 to 4. This layout never changes. */
export const fixedLayout = struct<Omit<QueueRules, NamesOfRows<{ stored: { tag: number } }>>>({
  flags: u16,
  implementation: inFlags(0x7f, ["fifo", "priority", "range"]),
  order: inFlags(0x100, ["lowest", "highest"]),
  marksDead: flag(0x1000),
  keepValues: flag(0x4000),
  priorityMin: nullable(0x200, i64, 0),
  priorityMax: nullable(0x200, i64, 0),
  maxSize: nullable(0x400, u32, 0),
  maxPayloadBytes: nullable(0x800, u32, 0),
  leaseMs: f64,
  maxDeliveries: u32,
  dedupMs: f64,
  deadLetter: orNull(text(u8, "latin1"), ""),
  concurrency: when(0x2000, orNull(u32, 0), null),
  rate: when(0x2000, orNull(u32, 0), null),
  ratePeriodMs: when(0x2000, f64, 1_000),
  keepMs: when(0x2000, orNull(f64, 0), null),
  maxLosses: when(0x8000, limit, null),
  keepDeadMs: when(0x8000, limit, null),
  keepDeadCount: when(0x8000, limit, null),
  onDead: when(0x8000, bool, false),
  maxEvents: when(0x80, orNull(u32, 0), null),
});

/** The policies from feature level 5 on. They end the operation or the row. */
export const tailLayout = tagged<PolicyValues>(
  policies.flatMap(({ name, stored, field }) =>
    "tag" in stored ? { name, tag: stored.tag, layout: layoutOf(field.facts) } : [],
  ),
);

/** The tail omits defaults, so a queue without a later policy has the bytes of level 4. */
export const rulesLayout = mapped(
  joined(
    fixedLayout,
    mapped(tailLayout, withoutDefaults, (set) => set),
  ),
  (rules: QueueRules) => rules,
  (stored): QueueRules => ({ ...defaultRules, ...stored }),
);

/** Returns the default rules, overridden by the specified policies. */
export function rulesOf(values: Partial<PolicyValues>): QueueRules {
  const given = policies.filter(({ name }) => values[name] !== undefined);
  return {
    ...defaultRules,
    ...Object.fromEntries(given.map(({ name }) => [name, values[name]])),
    marksDead: typeof values.deadLetter === "string",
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

/** Counts and durations are never negative, and a name is never empty. */
function layoutOf({ type }: FieldFacts): Layout<unknown> {
  if (type === "switch") return bool as Layout<unknown>;
  if (type === "count" || type === "duration") return limit as Layout<unknown>;
  assert(type === "queue", "a policy has a type without a layout");
  return orNull(text(u8), "") as Layout<unknown>;
}

function withoutDefaults(values: Partial<PolicyValues>): Partial<PolicyValues> {
  const set = policies.filter((each) => values[each.name] !== each.default);
  return Object.fromEntries(set.map(({ name }) => [name, values[name]]));
}

/** Whether groups are serial under both rules, or have a `groupConcurrency` under both. */
export function haveSameGroupRule(a: QueueRules, b: QueueRules): boolean {
  return (a.groupConcurrency === null) === (b.groupConcurrency === null);
}
