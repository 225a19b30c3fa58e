/** Tells a workload whether it may use a feature yet, in a cluster that is being upgraded. */
import { type Feature, supports } from "../../../src/base/feature-level.ts";
import type { Node } from "../../../src/node/node.ts";

/** A node that has not heard of the upgrade answers NOTSUPPORTED. */
export function accept(nodes: readonly Node[], feature: Feature): boolean {
  const isAnyUnaware = nodes.some(
    ({ cluster, partitions }) =>
      !supports(cluster.level, feature) &&
      partitions.some(({ serves, level }) => serves && !supports(level, feature)),
  );
  return !isAnyUnaware && nodes.some(({ requests }) => supports(requests.level, feature));
}
