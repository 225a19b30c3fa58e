/** Converts the alterable settings of a queue from options to request fields. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import type { QueuePolicies } from "../../protocol/verbs/requests.ts";
import { type Duration, optionalMs } from "../duration.ts";
import { type NamesOf, optionsOf } from "../options.ts";

/**
 * At most `max` deliveries per period. `per` defaults to 1 s, or in `alter` to the current period.
 */
export interface Rate {
  readonly max: number;
  readonly per?: Duration;
}

/** The settings that `alter` may change; `undefined` keeps a setting, `null` removes it. */
export interface QueueChanges {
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
}

export const policyOptionNames: NamesOf<QueueChanges> = {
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
};

/** Throws TrubaError BADVALUE for a wrong duration or rate. */
export function policiesOf(changes: QueueChanges, queue: string): QueuePolicies {
  const { maxSize, maxPayload, lease, maxDeliveries, deadLetter, dedupWindow } = changes;
  const { concurrency, rate, keep, keepValues } = changes;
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
  });
}

function rateOf(rate: Rate | null, name: string): QueuePolicies {
  if (rate === null) return { rate };
  if ((rate.max ?? null) === null)
    throw new TrubaError("BADVALUE", `${name} has no max; write it as { max: 10, per: "1s" }`);
  const { per } = optionsOf(rate, { max: true, per: true }, name);
  return present({ rate: rate.max, ratePeriodMs: optionalMs(per, `per of ${name}`) });
}
