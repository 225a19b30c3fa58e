/** A queue's activity, groups and workers, and all running tasks, from any node and without a majority. */
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { delay } from "../../base/time/clock.ts";
import type { KnownNode } from "../../cluster/cluster-view.ts";
import type { WorkerList } from "../../cluster/links/worker-report.ts";
import { errorOf } from "../../machines/outcome.ts";
import { defaultName, noQueue } from "../../machines/queues/operations/queue-admin.ts";
import type { PartitionRoute, QueryOptions } from "../../node/routing/route.ts";
import { slotOfName } from "../../slots/slots.ts";
import type {
  QueueActivity,
  QueueGroups,
  QueueWorker,
  QueueWorkers,
  RunningTask,
  RunningTasks,
} from "../../protocol/overview.ts";
import { askPartitions } from "./cluster-status.ts";
import type { ServerContext } from "../server-context.ts";

const checkEveryMs = 100;

const noActivity: QueueActivity = {
  timesMs: [],
  intervalMs: limits.activityIntervalMs,
  tasks: { added: [], done: [], failed: [], backlog: [] },
};

/** Throws TrubaError NOQUEUE. */
export async function activityOfQueue(
  context: ServerContext,
  { queue, sinceMs = 0 }: { readonly queue: string; readonly sinceMs?: number },
): Promise<QueueActivity> {
  const input = { queue, sinceMs, nowMs: context.node.requests.logTimeMs };
  const activity = await askQueue(context, queue, noActivity, (route, options) =>
    route.query("queue.activity", input, options),
  );
  return activity ?? { ...noActivity, incomplete: true };
}

/** Throws TrubaError NOQUEUE. */
export async function groupsOfQueue(context: ServerContext, queue: string): Promise<QueueGroups> {
  const none = { total: 0, groups: [] };
  const groups = await askQueue(context, queue, none, (route, options) =>
    route.query("queue.groups", queue, options),
  );
  return groups ?? { ...none, incomplete: true };
}

/** Throws TrubaError NOQUEUE. */
export async function workersOfQueue(
  context: ServerContext,
  { queue, wait = true }: { readonly queue: string; readonly wait?: boolean },
): Promise<QueueWorkers> {
  const { node } = context;
  node.workers.want(queue);
  if (wait) await waitForReports(context, [queue]);
  const holders = await askQueue(context, queue, { leased: 0, byOwner: {} }, (route, options) =>
    route.query("queue.holders", queue, options),
  );
  const workers: QueueWorker[] = [];
  const unreportedNodes: string[] = [];
  let unlistedCount = 0;
  for (const known of node.cluster.nodes()) {
    const list = known.isSelf ? node.workers.local(queue) : reportedBy(known, queue);
    if (list === undefined) unreportedNodes.push(known.name);
    unlistedCount += list?.unlistedCount ?? 0;
    for (const { owner, ...worker } of list?.workers ?? []) {
      const held = holders && worker.via !== "detached" ? (holders.byOwner[owner] ?? 0) : undefined;
      // A worker has no subscription while it stops, or while reclaimed tasks fill it.
      const name = worker.name ?? holders?.namesByOwner?.[owner]?.toSorted().join(", ");
      const holder = worker.via === "detached" ? worker.via : owner;
      if (worker.waits > 0 || held)
        workers.push({ node: known.name, holder, ...worker, ...present({ name, held }) });
    }
  }
  const otherHeld = holders && workers.reduce((left, { held = 0 }) => left - held, holders.leased);
  return { workers, unlistedCount, ...present({ otherHeld }), unreportedNodes };
}

export async function runningTasksOf(
  context: ServerContext,
  { count = 100, wait = true }: { readonly count?: number; readonly wait?: boolean },
): Promise<RunningTasks> {
  const { node } = context;
  const endMs = context.clock.monotonicMs() + limits.runningTasksWaitMaxMs;
  const input = { count, nowMs: node.requests.logTimeMs };
  const parts = await askPartitions(context, node.routes, (route, options) =>
    route.query("tasks.running", input, options),
  );
  const all = parts.flatMap(({ tasks }) => tasks);
  const tasks = all.sort((a, b) => b.runMs - a.runMs).slice(0, count);
  const { owners } = node.requests;
  const holderOf = ({ queue, holder }: RunningTask) => {
    const own = owners.describeHolder(holder);
    for (const known of node.cluster.nodes()) {
      const others = reportedBy(known, queue)?.workers;
      const found = known.isSelf ? own : others?.find(({ owner }) => owner === holder);
      if (found === undefined) continue;
      const { via, address, client, process: label, lateSinceMs } = found;
      return {
        node: known.name,
        via,
        ...present({
          address,
          client: client || undefined,
          process: label || undefined,
          lateSinceMs,
        }),
      };
    }
    return undefined;
  };
  const remote = tasks.filter(
    ({ holder }) => holder.includes(":") && !owners.describeHolder(holder),
  );
  const queues = [...new Set(remote.map(({ queue }) => queue))].slice(
    0,
    limits.workerReportsMaxCount,
  );
  for (const queue of queues) node.workers.want(queue);
  if (wait) await waitForReports(context, queues, endMs);
  return {
    total: parts.reduce((sum, { total }) => sum + total, 0),
    tasks: tasks.map((task) => ({ ...task, ...holderOf(task) })),
    ...(parts.length < node.routes.length && { incomplete: true }),
  };
}

async function waitForReports(
  { node, clock }: ServerContext,
  queues: readonly string[],
  endMs = clock.monotonicMs() + limits.workerReportsWaitMaxMs,
): Promise<void> {
  const isAwaited = (known: KnownNode): boolean =>
    !known.isSelf && known.isUp && queues.some((queue) => !reportedBy(known, queue));
  while (node.cluster.nodes().some(isAwaited) && clock.monotonicMs() < endMs)
    await delay(clock, checkEveryMs);
}

function reportedBy({ isUp, workers }: KnownNode, queue: string): WorkerList | undefined {
  return isUp ? workers?.lists.find((list) => list.queue === queue) : undefined;
}

/**
 * Resolves with `undefined` if the partition does not respond. The default queue reads as `empty`
 * until its first push.
 */
async function askQueue<Answer>(
  context: ServerContext,
  queue: string,
  empty: NoInfer<Answer>,
  query: (route: PartitionRoute, options: QueryOptions) => Promise<Answer | undefined>,
): Promise<Answer | undefined> {
  const answers = await askPartitions(context, [context.node.routeOf(slotOfName(queue))], query);
  if (answers.length === 0) return undefined;
  if (answers[0] === undefined && queue !== defaultName) throw errorOf(noQueue(queue));
  return answers[0] ?? empty;
}
