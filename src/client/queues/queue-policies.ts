/** Converts the alterable settings of a queue from options to request fields. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import type { QueueOrder } from "../../protocol/results/queue-results.ts";
import { type Int64, type QueuePolicies, policyDefaults } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import type { Caller } from "../caller.ts";
import { type Duration, optionalMs } from "../duration.ts";
import { type NamesOf, optionsOf } from "../options.ts";
import {
  counterparts,
  keepDeadCounterparts,
  rateCounterparts,
  taskCounterparts,
} from "../counterparts.ts";

/**
 * At most `max` deliveries per period. `per` defaults to 1 s, or in `alter` to the current period.
 */
export interface Rate {
  readonly max: number;
  readonly per?: Duration;
}

/** Limits for the dead tasks of a queue. Those that died first are removed. Give one or both. */
export interface KeepDead {
  /** How long a task is kept after its death. Default: no limit. */
  readonly for?: Duration;
  /** How many dead tasks are kept. Default: no limit. */
  readonly count?: number;
}

export const keepNames: NamesOf<KeepDead> = {
  for: true,
  count: true,
  [counterparts]: keepDeadCounterparts,
};

/** The settings that `alter` may change; `undefined` keeps a setting, `null` removes it. */
export interface QueueChanges {
  /** They must include those that the queue has, which for a FIFO queue is 0. */
  readonly priorities?: "any" | { readonly min: Int64; readonly max: Int64 };
  /** Only for a FIFO queue that gains `priorities`. */
  readonly order?: QueueOrder;
  readonly maxSize?: number | null;
  readonly maxPayload?: number | null;
  readonly lease?: Duration;
  readonly maxDeliveries?: number;
  readonly deadLetter?: string | null;
  readonly dedupWindow?: Duration;
  readonly concurrency?: number | null;
  readonly rate?: Rate | null;
  readonly keep?: Duration | null;
  readonly keepValues?: boolean;
  readonly maxEvents?: number | null;
  readonly maxLosses?: number | null;
  /** Replaces both limits. */
  readonly keepDead?: KeepDead | null;
  /** Set it to false once no worker has that hook any more, so that `keepDead` spares no task. */
  readonly onDead?: boolean;
}

export const policyOptionNames: NamesOf<QueueChanges> = {
  priorities: true,
  order: true,
  [counterparts]: taskCounterparts,
  maxSize: "nullable",
  maxPayload: "nullable",
  lease: true,
  maxDeliveries: true,
  deadLetter: "nullable",
  dedupWindow: true,
  concurrency: "nullable",
  rate: "nullable",
  keep: "nullable",
  keepValues: true,
  maxEvents: "nullable",
  maxLosses: "nullable",
  keepDead: "nullable",
  onDead: true,
};

/** Throws TrubaError BADVALUE for a wrong duration or rate. */
export function policiesOf(changes: QueueChanges, queue: string): QueuePolicies {
  const { maxSize, maxPayload, lease, maxDeliveries, deadLetter, dedupWindow } = changes;
  const { concurrency, rate, keep, keepValues, maxEvents, maxLosses, keepDead, onDead } = changes;
  const of = `of queue "${queue}"`;
  return present({
    maxSize,
    maxPayloadBytes: maxPayload,
    leaseMs: optionalMs(lease, `lease ${of}`),
    maxDeliveries,
    deadLetter,
    dedupMs: optionalMs(dedupWindow, `dedup window ${of}`),
    concurrency,
    ...(rate === undefined ? {} : rateOf(rate, `the rate ${of}`)),
    keepMs: keep === null ? null : optionalMs(keep, `keep ${of}`),
    keepValues,
    maxEvents,
    maxLosses,
    ...(keepDead === undefined ? {} : keepDeadOf(keepDead, of)),
    onDead,
  });
}

/** The defaults that `create` restores: those that the server knows, and that no worker sets. */
export function restoredDefaults(caller: Caller): QueuePolicies {
  const restored = verbs["queue.alter"].fields.filter(
    ({ name, feature }) => name !== "onDead" && (feature === undefined || caller.supports(feature)),
  );
  return Object.fromEntries(
    Object.entries(policyDefaults).filter(([policy]) =>
      restored.some(({ name }) => name === policy),
    ),
  );
}

function keepDeadOf(keepDead: KeepDead | null, of: string): QueuePolicies {
  if (keepDead === null) return { keepDeadMs: null, keepDeadCount: null };
  const { forMs = null, count = null } = keepLimitsOf(keepDead, "keepDead", of);
  return { keepDeadMs: forMs, keepDeadCount: count };
}

/** Checks `keepDead`, or a workflow's `keepFailed`. Throws TrubaError BADVALUE. */
export function keepLimitsOf(
  keep: KeepDead,
  name: string,
  of: string,
): { readonly forMs: number | undefined; readonly count: number | undefined } {
  const given = typeof keep === "object" ? optionsOf(keep, keepNames, `${name} ${of}`) : {};
  const forMs = optionalMs(given.for, `${name}.for ${of}`);
  const count = given.count ?? undefined;
  if ((forMs ?? count) !== undefined) return { forMs, count };
  const text = `${name} ${of} is ${shown(keep)}; it needs for or count, as in { for: "7d", count: 1000 }`;
  throw new TrubaError("BADVALUE", text);
}

function rateOf(rate: Rate | null, name: string): QueuePolicies {
  if (rate === null) return { rate };
  if ((rate.max ?? null) === null)
    throw new TrubaError("BADVALUE", `${name} has no max; write it as { max: 10, per: "1s" }`);
  const { per } = optionsOf(rate, { max: true, per: true, [counterparts]: rateCounterparts }, name);
  return present({ rate: rate.max, ratePeriodMs: optionalMs(per, `per of ${name}`) });
}
