/** Reconciles the placement option with `node.json`. In a cluster, the roster takes precedence. */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import type { Placement } from "../../cluster/cluster-view.ts";

export interface StoredPlacement {
  /** The placement of a cluster founded by this node. If absent, it is `full`. */
  readonly placement?: Placement | undefined;
  /** The last accepted option. It remains accepted after the placement is changed at run time. */
  readonly placementOption?: Placement | undefined;
}

/** Throws TrubaError BADVALUE. */
export function readPlacement(text: string): Placement {
  if (text === "full" || text === "spread") return text;
  throw new TrubaError("BADVALUE", `placement is ${shown(text)}; it must be full or spread`);
}

/**
 * Returns the fields to store after a start with `option`. `chosen` is the current placement, if
 * any. Throws TrubaError BADCONFIG if the option conflicts with it.
 */
export function acceptPlacement(
  stored: StoredPlacement,
  { chosen, option }: Readonly<Record<"chosen" | "option", Placement | undefined>>,
): StoredPlacement {
  if (option === undefined || option === stored.placementOption) return {};
  if (option === (chosen ?? option)) return { placement: option, placementOption: option };
  throw new TrubaError(
    "BADCONFIG",
    `the placement is ${chosen}, and a startup option cannot change it to ${option}; ` +
      `omit --placement, or change it while the node is running: truba set placement ${option}`,
  );
}
