/** Warnings about a definition that does not have the effect that its program expects. */
import { shown } from "../base/shown-value.ts";
import type { Caller } from "./caller.ts";

/**
 * Warns of the settings that a definition gives, but its existing queue or kind lacks. Those that
 * it omits are not compared, since an operator may have set them.
 */
export function warnOfIgnoredSettings(
  caller: Caller,
  { of, defined, stored }: { of: string; defined: object; stored: object },
  remedy: string,
): void {
  const ignored = Object.entries(defined).flatMap(([name, value]: [string, unknown]) => {
    const kept: unknown = Reflect.get(stored, name);
    // A setting that is off may be null, false or absent.
    const isSame = kept === value || (kept === undefined && (value === null || value === false));
    return isSame ? [] : `${name} is ${shown(kept ?? null)} instead of ${shown(value)}`;
  });
  if (ignored.length > 0)
    caller.warnOnce(
      `${of} exists, and create has left its settings: ${ignored.join(", ")}; ${remedy}`,
    );
}
