/** `?consistency=local`, which every read of the partitions takes. */
import type { HttpCall } from "./route.ts";
import { choice } from "./wire-fields.ts";

export const consistencyQuery = {
  consistency: choice(["linearizable", "local"], {
    description: "local: reads this node's copy, which may lag; a miss asks the leader first",
  }).optional(),
};

export function consistencyOf({ query }: HttpCall): "linearizable" | "local" {
  return query["consistency"] === "local" ? "local" : "linearizable";
}
