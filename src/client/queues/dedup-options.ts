/** The option `dedup` of a push as an object, and its conversion to fields of the request. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import type { PushFields } from "../../protocol/push-rules.ts";
import { counterparts, dedupCounterparts } from "../counterparts.ts";
import { type Duration, optionalMs } from "../duration.ts";
import { type NamesOf, nameGiven, optionsOf } from "../options.ts";

/**
 * A dedup id with its own rule. Cancelling or purging its task frees it. Not for `pushMany`. Needs
 * feature level 4.
 */
export interface DedupOptions {
  /** The id, up to 1 KiB. */
  readonly id: string;
  /** How long the id stays taken, even after its task's end. Default: until it ends or dies. */
  readonly for?: Duration;
  /** If the id is taken, its time `for` starts again. With `replace`, only if a task is replaced. */
  readonly extend?: boolean;
  /** If a delayed task has the id, it is cancelled, and this task is added. */
  readonly replace?: boolean;
}

const dedupNames: NamesOf<DedupOptions> = {
  id: true,
  for: true,
  extend: true,
  replace: true,
  [counterparts]: dedupCounterparts,
};

/** Throws TrubaError BADVALUE. */
export function dedupFields(options: DedupOptions): PushFields {
  const given = optionsOf(options, dedupNames, "dedup");
  const forMs = optionalMs(given.for, "dedup.for");
  if (forMs === 0)
    throw new TrubaError("BADVALUE", "dedup.for is 0; it must be at least 1 ms, or be left out");
  if (given.extend === true && forMs === undefined)
    throw new TrubaError("BADVALUE", "dedup.extend restarts a time, so it requires dedup.for");
  return present({
    dedup: nameGiven(given.id, "dedup.id"),
    dedupForMs: forMs,
    dedupUntilEnd: forMs === undefined || undefined,
    dedupExtend: given.extend,
    dedupReplace: given.replace,
  });
}
