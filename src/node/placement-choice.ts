/** The placement as an option and in `node.json`. In a cluster the roster decides instead. */
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import type { Placement } from "../cluster/cluster-view.ts";

export interface StoredPlacement {
  /** Of the cluster that this node founds; absent: nobody has chosen one, so it is `full`. */
  readonly placement?: Placement | undefined;
  /** The last accepted option. It stays accepted after the placement was changed at run time. */
  readonly placementOption?: Placement | undefined;
}

/** Throws TrubaError BADVALUE. */
export function readPlacement(text: string): Placement {
  if (text === "full" || text === "spread") return text;
  throw new TrubaError("BADVALUE", `placement is ${shown(text)}; it must be full or spread`);
}

/**
 * The fields to store after a start with `option`. `chosen` is the placement in force, if there is
 * one. Throws TrubaError BADCONFIG when the option contradicts it.
 */
export function acceptPlacement(
  stored: StoredPlacement,
  { chosen, option }: Readonly<Record<"chosen" | "option", Placement | undefined>>,
): StoredPlacement {
  if (option === undefined || option === stored.placementOption) return {};
  if (option === (chosen ?? option)) return { placement: option, placementOption: option };
  throw new TrubaError(
    "BADCONFIG",
    `the placement is ${chosen}, and an option cannot change it to ${option}; ` +
      `leave --placement out, or change it while the node runs: truba set placement ${option}`,
  );
}
