/**
 * Searches the queues of the whole cluster, without a majority. Each partition first ranks its
 * queues by name and one number. Then only the queues of the wanted page are read in full.
 */
import { comparatorOf, pageOf } from "../../machines/queues/queue-search.ts";
import { slotOfName } from "../../slots/slots.ts";
import type { FoundQueues, QueueSearch } from "../../protocol/overview.ts";
import { askPartitions } from "./cluster-status.ts";
import type { ServerContext } from "../server-context.ts";

export async function searchQueues(
  context: ServerContext,
  search: QueueSearch,
): Promise<FoundQueues> {
  const { node } = context;
  const nowMs = node.requests.logTimeMs;
  const rankings = await askPartitions(context, node.routes, (route, options) =>
    route.query("queues.rank", { search, nowMs }, options),
  );
  const { start, end } = pageOf(search);
  const ranked = rankings.flatMap(({ first }) => first).sort(comparatorOf(search));
  const names = ranked.slice(start, end).map(({ name }) => name);
  const routes = [...new Set(names.map((name) => node.routeOf(slotOfName(name))))];
  const pages = await askPartitions(context, routes, (route, options) =>
    route.query("queues.describe", { names, nowMs }, options),
  );
  const byName = new Map(pages.flat().map((stats) => [stats.queue, stats]));
  const incomplete = rankings.length < node.routes.length || pages.length < routes.length;
  return {
    total: rankings.reduce((sum, { total }) => sum + total, 0),
    queues: names.flatMap((name) => byName.get(name) ?? []),
    ...(incomplete ? { incomplete } : {}),
  };
}
