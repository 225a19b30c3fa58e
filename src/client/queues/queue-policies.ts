/** Converts the alterable settings of a queue from options to request fields. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { type PolicyName, type PolicyRows, policies } from "../../protocol/verbs/queue-policies.ts";
import type { QueuePolicies } from "../../protocol/verbs/requests.ts";
import { type Duration, optionalMs } from "../duration.ts";
import { type NamesOf, optionsOf } from "../options.ts";
import {
  counterparts,
  keepDeadCounterparts,
  rateCounterparts,
  taskCounterparts,
} from "../counterparts.ts";
import type { KeepDead, QueueChanges, Rate } from "./queue-settings.ts";

export const keepNames: NamesOf<KeepDead> = {
  for: true,
  count: true,
  [counterparts]: keepDeadCounterparts,
};

/** The policies that are one option each, by the names of those. */
export type PlainOptions = {
  readonly [
    Name in PolicyName as PolicyRows[Name] extends { option: infer Option extends string }
      ? Option
      : never
  ]: Name;
};

/** The options that stand for two policies each, or for the priorities. */
const composedNames = {
  priorities: true,
  order: true,
  rate: "nullable",
  keepDead: "nullable",
} as const;

export type OptionName = keyof PlainOptions | keyof typeof composedNames;

const plainOptions = policies.flatMap(({ name, option, field }) =>
  option === undefined ? [] : { name, option: option as keyof PlainOptions, facts: field.facts },
);

export const policyOptionNames: NamesOf<QueueChanges> = {
  ...composedNames,
  ...(Object.fromEntries(
    plainOptions.map(({ option, facts }) => [option, facts.nullable ? "nullable" : true]),
  ) as NamesOf<PlainOptions>),
  [counterparts]: taskCounterparts,
};

/** Throws TrubaError BADVALUE for a wrong duration or rate. */
export function policiesOf(changes: QueueChanges, queue: string): QueuePolicies {
  const { rate, keepDead } = changes;
  const of = `of queue "${queue}"`;
  const plain = plainOptions.flatMap(({ name, option, facts }) => {
    const given = changes[option];
    if (given === undefined) return [];
    const isDuration = facts.type === "duration" && given !== null;
    return [[name, isDuration ? optionalMs(given as Duration, `${option} ${of}`) : given]];
  });
  return {
    ...(Object.fromEntries(plain) as QueuePolicies),
    ...(rate === undefined ? {} : rateOf(rate, `the rate ${of}`)),
    ...(keepDead === undefined ? {} : keepDeadOf(keepDead, of)),
  };
}

/** The defaults that `create` restores: all but `onDead`, which a worker sets. */
export function restoredDefaults(): QueuePolicies {
  const restored = policies.filter(({ name }) => name !== "onDead");
  return Object.fromEntries(restored.map((policy) => [policy.name, policy.default]));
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
