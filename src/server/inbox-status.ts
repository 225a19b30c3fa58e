/** The inbox of a log in PostgreSQL (log/inbox.ts), for the status, INFO and the metrics. */
import { limits } from "../base/limits.ts";
import { escaped, shown } from "../base/shown-value.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { RefusedRows } from "../log/inbox.ts";
import type { Node } from "../node/node.ts";
import { upgradeNotice } from "../node/upgrade.ts";
import { ownerRemedy } from "../postgres/schema.ts";
import type { InfoLine } from "./backlog-lines.ts";
import { type Metric, metricsOfEach } from "./http/metrics-registry.ts";

interface InboxStatus {
  readonly waiting: number;
  readonly refused: number;
  readonly oldestMs: number;
  /** The targets with the most refused rows. */
  readonly refusedTargets: readonly RefusedRows[];
}

/** `undefined` without a usable inbox, and until it has been read. */
export function inboxStatus({ database }: ClusterView): InboxStatus | undefined {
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

/** INFO lines. Row text is escaped, because any role that can insert a row controls it. */
export function inboxInfo(node: Node): InfoLine[] {
  const warnings = inboxWarnings(node).map((text, i): InfoLine => [
    `truba_inbox_warning${i}`,
    text,
  ]);
  const status = inboxStatus(node.cluster);
  if (status === undefined) return warnings;
  return [
    ["truba_inbox_waiting", status.waiting],
    ["truba_inbox_refused", status.refused],
    ["truba_inbox_oldest_ms", status.oldestMs],
    ...status.refusedTargets.map(({ target, count, error }, i): InfoLine => [
      `truba_inbox_target${i}`,
      escaped(`refused=${count},target=${JSON.stringify(target)},error=${error}`),
    ]),
    ...warnings,
  ];
}

export function inboxMetrics(cluster: ClusterView): readonly Metric[] {
  if (cluster.database === undefined) return [];
  const each = metricsOfEach(
    "truba_database_inbox",
    () => [inboxStatus(cluster)].filter((status) => status !== undefined),
    () => ({}),
  );
  return [
    each("waiting", "Committed pushes that are not in the log yet.", (is) => is.waiting),
    each(
      "refused",
      "Committed pushes that were refused and are being retried.",
      (is) => is.refused,
    ),
    each(
      "oldest_seconds",
      "Age of the oldest waiting or refused push.",
      (is) => is.oldestMs / 1_000,
    ),
  ];
}

function refusalWarning({ cluster }: Node): string | undefined {
  const { refused = 0, refusedTargets: [first] = [] } = inboxStatus(cluster) ?? {};
  if (first === undefined) return undefined;
  return `the inbox is retrying ${pushes(refused, "refused")}, for example to ${shown(first.target)}: ${escaped(first.error)}`;
}

function delayWarning(node: Node): string | undefined {
  const { database, level } = node.cluster;
  const { waiting = 0, oldestWaitingMs = 0 } = database?.inbox ?? {};
  // At feature level 1 no rows are moved to the log, so warn regardless of their age.
  if (waiting === 0 || (level >= 2 && oldestWaitingMs < limits.inboxLateMs)) return undefined;
  const text = `the inbox has ${pushes(waiting, "waiting")}, the oldest for ${Math.floor(oldestWaitingMs / 1_000)} s`;
  const reason = delayReason(node);
  return reason === undefined ? text : `${text}, because ${reason}`;
}

function delayReason(node: Node): string | undefined {
  if (node.cluster.database?.trouble !== undefined) return "the database is unavailable";
  if (node.cluster.level < 2) return upgradeNotice(node);
  if (node.memory.refuses) return "memory is full; remove data, or raise max-memory";
  return node.condition === "diskfull" ? "the disk of this node is full" : undefined;
}

function pushes(count: number, state: string): string {
  return `${count} ${state} ${count === 1 ? "push" : "pushes"}`;
}
