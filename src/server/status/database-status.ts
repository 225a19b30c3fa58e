/**
 * The status of a log in PostgreSQL: its connection, its inbox (log/database/inbox.ts), and
 * warnings.
 */
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { escaped, shown } from "../../base/shown-value.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { Node } from "../../node/node.ts";
import { ownerRemedy } from "../../postgres/schema.ts";
import type { DatabaseStatus, InboxStatus } from "../../protocol/node-status.ts";

/** `undefined` if the node uses the built-in log instead of PostgreSQL. */
export function databaseStatus(node: Node): DatabaseStatus | undefined {
  const { database } = node.cluster;
  if (database === undefined) return undefined;
  const { name, trouble, notifies, losses, lostOperations } = database;
  const working = notifies ? "connected" : "polling";
  return {
    name,
    connection: trouble === undefined ? working : "unavailable",
    losses,
    lostOperations,
    ...present({ inbox: inboxStatus(node.cluster) }),
    inboxWarnings: inboxWarnings(node),
  };
}

export function databaseWarning({ database }: ClusterView): string | undefined {
  if (database?.trouble !== undefined) return `the database is unavailable: ${database.trouble}`;
  if (database === undefined || database.losses === 0) return database?.heartbeatWarning;
  const text = "the database has lost acknowledged writes since this node started";
  if (database.lostOperations === 0) return text;
  return `${text}, at least ${database.lostOperations} of them made through this node`;
}

/** `undefined` without a usable inbox, and until it has been read. */
function inboxStatus({ database }: ClusterView): InboxStatus | undefined {
  if (database?.inbox === undefined) return undefined;
  const { waiting, refused, oldestMs } = database.inbox;
  const refusedTargets = refused
    .toSorted((a, b) => b.count - a.count || (a.target < b.target ? -1 : 1))
    .slice(0, limits.inboxShownTargetsMaxCount)
    .map((rows) => ({ ...rows, target: rows.target.slice(0, limits.queueNameMaxBytes) }));
  const count = refused.reduce((sum, rows) => sum + rows.count, 0);
  return { waiting, refused: count, oldestMs, refusedTargets };
}

/** Kept out of the heartbeat, which carries only one warning and is logged by every client. */
export function inboxWarnings(node: Node): string[] {
  if (node.inbox?.isUsable === false)
    return [
      `the schema has no inbox that this role may use, so pushes with tx need a migration; ${ownerRemedy}`,
    ];
  return [refusalWarning(node), delayWarning(node)].filter((text) => text !== undefined);
}

function refusalWarning({ cluster }: Node): string | undefined {
  const { refused = 0, refusedTargets: [first] = [] } = inboxStatus(cluster) ?? {};
  if (first === undefined) return undefined;
  return `the inbox is retrying ${pushes(refused, "refused")}, for example to ${shown(first.target)}: ${escaped(first.error)}`;
}

function delayWarning(node: Node): string | undefined {
  const { waiting = 0, oldestWaitingMs = 0 } = node.cluster.database?.inbox ?? {};
  if (waiting === 0 || oldestWaitingMs < limits.inboxLateMs) return undefined;
  const text = `the inbox has ${pushes(waiting, "waiting")}, the oldest for ${Math.floor(oldestWaitingMs / 1_000)} s`;
  const reason = delayReason(node);
  return reason === undefined ? text : `${text}, because ${reason}`;
}

function delayReason(node: Node): string | undefined {
  if (node.cluster.database?.trouble !== undefined) return "the database is unavailable";
  if (node.memory.refuses) return "memory is full; remove data, or give the node more memory";
  return node.condition === "diskfull" ? "the disk of this node is full" : undefined;
}

function pushes(count: number, state: string): string {
  return `${count} ${state} ${count === 1 ? "push" : "pushes"}`;
}
