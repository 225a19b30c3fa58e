/** The database's metrics in Prometheus' format, without those of the ports and the process. */
import { unloadable } from "../../base/unloadable.ts";
import type { Node } from "../../node/node.ts";

/** Loads prom-client on first use. `freeBytes` returns the free space on the data disk. */
export async function metricsText(
  node: Node,
  freeBytes = (): number => node.diskSize()?.freeBytes ?? Infinity,
): Promise<string> {
  const { registryOf } = await import("./metrics-registry.ts").catch(unloadable);
  const { databaseMetrics } = await import("./node-metrics.ts");
  return registryOf(databaseMetrics(node, freeBytes), false).metrics();
}
