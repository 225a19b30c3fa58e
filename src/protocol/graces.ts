/**
 * How long a cancel waits for steps that ignore their signal. Each grace is one `cancel` entry of
 * the run's inbox, with its milliseconds as data.
 */
import type { RunSignal } from "./verbs/workflow-fields.ts";

export interface Graces {
  /** For every step. A caller of `cancel` has asked for it. */
  readonly maxMs?: number | undefined;
  /** For steps without a grace of their own. It comes from a timeout, or from a parent's scope. */
  readonly defaultMs?: number | undefined;
}

/** The name of each grace's entry. */
export const graceNames = { defaultMs: "", maxMs: "max" } as const;

/** Adds a `cancel` entry. It replaces the earlier one of its name. */
export function withGrace(graces: Graces, { name, data }: RunSignal): Graces {
  if (data === undefined) return graces;
  return { ...graces, [name === graceNames.maxMs ? "maxMs" : "defaultMs"]: Number(data) };
}

/** The grace of a call whose own is `ownMs`. `undefined` means no limit. */
export function graceOf(
  ownMs: number | undefined,
  { maxMs, defaultMs }: Graces,
): number | undefined {
  const graceMs = ownMs ?? defaultMs;
  return maxMs === undefined ? graceMs : Math.min(maxMs, graceMs ?? maxMs);
}
