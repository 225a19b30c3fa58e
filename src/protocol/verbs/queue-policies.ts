/**
 * The policies of a queue: the settings that `alter` can change. Each is one row here. The fields
 * of the verbs, the stats, the stored bytes, the library's options and the console's form derive
 * from the rows. Only the public types repeat them, and the compiler compares those.
 */
import { limits } from "../../base/limits.ts";
import { checkQueueName } from "../text-formats.ts";
import { type Field, count, duration, name, onOff } from "./field.ts";

export interface PolicyRow<Value = unknown> {
  /** Its type, bounds and help. With `orNull`, `null` removes the setting. */
  readonly field: Field<Value>;
  /** Its keyword in a command. */
  readonly word: string;
  readonly default: Value;
  /**
   * How it is stored (`machines/queues/rows/queue-rules.ts`). Neither number ever changes. A new
   * policy takes the next `tag`. Those of levels 1 to 4 have fixed bytes instead, and a `bit` in
   * the mask of an alter operation.
   */
  readonly stored: { readonly bit: number } | { readonly tag: number };
  /** Its name in the library. Absent if the library groups it with another (`client/queues/queue-policies.ts`). */
  readonly option?: string;
  /** Stats have it even with its default, or else whenever they have the policy of this name. */
  readonly shown?: "always" | { readonly with: string };
  /** Its field in the console's form, which has the order of the rows. */
  readonly form: { readonly label: string; readonly hint: string; readonly isSize?: true };
}

const rows = {
  leaseMs: {
    field: duration(
      "time that a consumer may hold a task before it is redelivered (default: 30s)",
      { min: limits.leaseMinMs, max: limits.leaseMaxMs, example: limits.leaseDefaultMs },
    ),
    word: "LEASE",
    default: limits.leaseDefaultMs,
    stored: { bit: 2 },
    option: "lease",
    shown: "always",
    form: { label: "Lease", hint: "How long a worker holds a task." },
  },
  maxDeliveries: {
    field: count("number of deliveries after which a task is dead; 0 = unlimited (default: 20)", {
      max: limits.deliveriesMaxCount,
      example: limits.deliveriesDefaultCount,
    }),
    word: "MAXDELIVERIES",
    default: limits.deliveriesDefaultCount,
    stored: { bit: 3 },
    option: "maxDeliveries",
    shown: "always",
    form: { label: "Max deliveries", hint: "Deliveries before a task is dead; 0 for no limit." },
  },
  maxLosses: {
    field: count(
      "number of lost workers or leases that cost a task no delivery; one more makes it dead (default: each counts as a delivery)",
      { max: limits.deliveriesMaxCount, example: 2 },
    ).orNull(),
    word: "MAXLOSSES",
    default: null,
    stored: { bit: 11 },
    option: "maxLosses",
    form: {
      label: "Max losses",
      hint: "Lost workers that cost no delivery. If empty, each costs one.",
    },
  },
  keepDeadMs: {
    field: duration("how long a dead task is kept (default: no limit)", {
      max: limits.delayMaxMs,
    }).orNull(),
    word: "KEEPDEAD",
    default: null,
    stored: { bit: 12 },
    form: { label: "Max age of dead tasks", hint: "keepDead.for: older ones are deleted." },
  },
  keepDeadCount: {
    field: count("how many dead tasks are kept; the oldest go (default: no limit)", {
      max: limits.queueSizeMaxCount,
      example: 1_000,
    }).orNull(),
    word: "KEEPDEADCOUNT",
    default: null,
    stored: { bit: 13 },
    form: { label: "Max dead tasks", hint: "keepDead.count: the oldest are deleted." },
  },
  onDead: {
    field: onOff(
      "whether dead tasks are kept for a worker's onDead hook, for up to a day; such a worker turns this on",
    ),
    word: "ONDEAD",
    default: false,
    stored: { bit: 14 },
    option: "onDead",
    form: {
      label: "Wait for onDead",
      hint: "Keeps dead tasks for the hook. A worker that has one turns this on.",
    },
  },
  deadLetter: {
    field: name("queue", "queue that receives dead tasks; must be in the same partition", {
      code: "BADQUEUENAME",
      format: checkQueueName,
      example: "emails.dead",
    }).orNull(),
    word: "DEADLETTER",
    default: null,
    stored: { bit: 4 },
    option: "deadLetter",
    shown: "always",
    form: { label: "Dead-letter queue", hint: "Dead tasks go there." },
  },
  keepMs: {
    field: duration("how long events and results are kept", {
      min: 1_000,
      max: limits.keepMaxMs,
    }).orNull(),
    word: "KEEP",
    default: null,
    stored: { bit: 9 },
    option: "keep",
    form: { label: "Keep history", hint: "How long to keep results and events, such as 1h." },
  },
  keepValues: {
    field: onOff(
      "whether done tasks keep their payloads, for the keep time or else one hour (default: no)",
    ),
    word: "KEEPVALUES",
    default: false,
    stored: { bit: 10 },
    option: "keepValues",
    form: {
      label: "Keep done tasks",
      hint: "With their payloads, as long as the history or else 1h.",
    },
  },
  maxEvents: {
    field: count(
      "how many of the newest events are kept, besides those of kept done tasks (default: a million)",
      { min: limits.keptEventsMinCount, max: limits.keptEventsMaxCount, example: 10_000 },
    ).orNull(),
    word: "MAXEVENTS",
    default: null,
    stored: { bit: 15 },
    option: "maxEvents",
    form: { label: "Max events", hint: "The oldest are deleted, except those of kept done tasks." },
  },
  maxSize: {
    field: count("maximum number of waiting, delayed and leased tasks", {
      code: "BADMAXSIZE",
      max: limits.queueSizeMaxCount,
      example: 100_000,
    }).orNull(),
    word: "MAXSIZE",
    default: null,
    stored: { bit: 0 },
    option: "maxSize",
    shown: "always",
    form: { label: "Max tasks", hint: "Further pushes are rejected." },
  },
  maxPayloadBytes: {
    field: count("maximum size of a payload in bytes", {
      code: "BADMAXPAYLOAD",
      max: limits.valueMaxBytes,
      example: 65_536,
    }).orNull(),
    word: "MAXPAYLOAD",
    default: null,
    stored: { bit: 1 },
    option: "maxPayload",
    shown: "always",
    form: { label: "Max payload", hint: "In bytes, or with a unit: 64KiB.", isSize: true },
  },
  concurrency: {
    field: count("maximum number of tasks leased at the same time, across all consumers", {
      min: 1,
      max: limits.queueSizeMaxCount,
    }).orNull(),
    word: "CONCURRENCY",
    default: null,
    stored: { bit: 6 },
    option: "concurrency",
    form: { label: "Concurrency", hint: "Maximum leased tasks across all workers." },
  },
  groupConcurrency: {
    field: count(
      "maximum number of leased tasks in each group, which then keeps no strict order (default: one at a time, in order)",
      { min: 1, max: limits.queueSizeMaxCount, example: 4 },
    ).orNull(),
    word: "GROUPCONCURRENCY",
    default: null,
    stored: { tag: 1 },
    option: "groupConcurrency",
    form: {
      label: "Group concurrency",
      hint: "Maximum leased tasks per group. If empty, one at a time, in order.",
    },
  },
  dedupMs: {
    field: duration("how long a deduplication id is remembered (default: 5m)", {
      max: limits.dedupMaxMs,
    }),
    word: "DEDUPWINDOW",
    default: limits.dedupDefaultMs,
    stored: { bit: 5 },
    option: "dedupWindow",
    shown: "always",
    form: { label: "Dedup window", hint: "How long a dedup id is remembered." },
  },
  rate: {
    field: count("maximum number of deliveries per rate period, across all consumers", {
      min: 1,
      max: limits.rateMaxCount,
    }).orNull(),
    word: "RATE",
    default: null,
    stored: { bit: 7 },
    form: { label: "Rate limit", hint: "Maximum deliveries per period." },
  },
  ratePeriodMs: {
    field: duration("period of the rate limit (default: 1s)", { min: 1, max: limits.keepMaxMs }),
    word: "PER",
    default: 1_000,
    stored: { bit: 8 },
    shown: { with: "rate" },
    form: { label: "Rate period", hint: "For example 1m." },
  },
} as const satisfies Record<string, PolicyRow>;

export type PolicyRows = typeof rows;
export type PolicyName = keyof PolicyRows;
export type PolicyValues = { readonly [Name in PolicyName]: PolicyRows[Name]["field"]["value"] };

/** The names of the policies whose rows have this shape. */
export type NamesOfRows<Shape> = keyof {
  [Name in PolicyName as PolicyRows[Name] extends Shape ? Name : never]: true;
};

export interface Policy extends PolicyRow {
  readonly name: PolicyName;
}

/** In the order of the table. */
export const policyRows: readonly Policy[] = Object.entries(rows).map(([key, row]) => ({
  name: key as PolicyName,
  ...row,
}));

/** In the order of their bits, and then of their tags. Commands and responses have this order. */
export const policies: readonly Policy[] = policyRows.toSorted(
  (a, b) => positionOf(a) - positionOf(b),
);

type Defaults = { readonly [Name in PolicyName]: PolicyRows[Name]["default"] };
type OptionFields = { readonly [Name in PolicyName]: Field<PolicyValues[Name] | undefined> };
type AlwaysShown = NamesOfRows<{ shown: "always" }>;
type ConstantFields = { readonly [Name in AlwaysShown]: Field<PolicyValues[Name]> };
type OptionalFields = {
  readonly [Name in Exclude<PolicyName, AlwaysShown>]: Field<
    NonNullable<PolicyValues[Name]> | undefined
  >;
};

/** The policies of a queue created without options. Its type checks those of the defaults. */
export const policyDefaults: PolicyValues = byName(policies, (each) => each.default) as Defaults;

/** The options of `create` and `alter`. */
export const policyOptions = byName(policies, ({ field, word }) =>
  field.option(word),
) as OptionFields;

/** The fields that all stats have. */
export const constantStats = byName(
  policies.filter(({ shown }) => shown === "always"),
  ({ field }) => field,
) as ConstantFields;

/** The fields that stats have only if the policy is set. */
export const optionalStats = byName(
  policies.filter(({ shown }) => shown !== "always"),
  ({ field }) => field.with({ nullable: false }).optional(),
) as OptionalFields;

/** Whether stats have this policy of a queue. */
export function isShown(policy: Policy, values: PolicyValues): boolean {
  const { shown } = policy;
  if (shown === "always") return true;
  const decisive = (shown?.with ?? policy.name) as PolicyName;
  return values[decisive] !== policyDefaults[decisive];
}

function positionOf({ stored }: PolicyRow): number {
  return "bit" in stored ? stored.bit : 256 + stored.tag;
}

function byName(some: readonly Policy[], valueOf: (policy: Policy) => unknown): object {
  return Object.fromEntries(some.map((policy) => [policy.name, valueOf(policy)]));
}
