/** The tables that `truba status` prints. */
import { escaped } from "../../../base/shown-value.ts";
import { sizeText } from "../../../base/size.ts";
import { targetText } from "../../../machines/schedules/schedule-row.ts";
import type {
  Backlog,
  ClusterStatus,
  MemberStatus,
  PlacementStatus,
  WorkflowStatus,
} from "../../../protocol/cluster-status.ts";
import { longStepText } from "../../../protocol/health-text.ts";
import type { Heartbeat } from "../../../protocol/heartbeat.ts";
import type {
  ArchiveStatus,
  HandlerStatus,
  InboxStatus,
  StatusReply,
} from "../../../protocol/node-status.ts";
import type { WorkStatus } from "../../../protocol/overview.ts";
import { downVotersWarning } from "../../../server/status/voter-warnings.ts";
import { cellText, counted, numberColumns, pairsText, tableText } from "../../output.ts";
import { movePairs, placementText, shareCells, shareColumns } from "./status-placement.ts";
import { troublePairs, workTables } from "./status-work.ts";

type Local = StatusReply["local"];

interface Status {
  readonly address: string;
  readonly local: Local;
  readonly cluster: ClusterStatus;
  readonly work: WorkStatus;
  readonly heartbeat: Heartbeat;
  readonly nodes: readonly MemberStatus[];
  readonly replicasCount: number;
  /** Whether this command has opened the directory itself, which it does without the archive. */
  readonly isOwner: boolean;
}

/** A row without a text is left out. */
type Row = readonly [label: string, text: string | undefined];

export function statusText(status: Status): string {
  const { address, local, cluster, heartbeat, nodes, replicasCount, work } = status;
  const { placement, totals } = cluster;
  const incomplete = cluster.incomplete ? " (incomplete)" : "";
  const rows: Row[] = [
    ["Node", `${local.node} of cluster ${local.cluster}, at ${address}`],
    ["Version", local.version],
    ["Feature level", String(local.level)],
    ["Condition", conditionText(local.condition, heartbeat.ready)],
    ["Uptime", durationText(local.uptimeSeconds)],
    ["Role", roleText(local.leaders, replicasCount)],
    ["Placement", placement && placementText(placement)],
    ["Records", cellText(totals.records) + incomplete],
    ["Operations", cellText(totals.operations) + incomplete],
    ["Connections", `${local.connections} of at most ${local.connectionsMaxCount}`],
    ...logRows(local),
    ["Checkpoints", `${sizeText(local.checkpointBytes)} on disk`],
    ...archiveRows(status),
    [
      "Memory",
      `${sizeText(local.memoryBytes)} resident, including ${sizeText(local.stateBytes)} of state`,
    ],
    ["Max memory", memoryLimitText(local.memoryLimit)],
    ["Dead", deadText(totals)],
    ...backlogRows(cluster),
    ...local.handlers.flatMap(handlerRows),
    ...troublePairs(work),
    ...noticeRows(status),
  ];
  const pairs = rows.filter((row): row is [string, string] => row[1] !== undefined);
  const members = nodes.length > 1 ? [nodesText(nodes, placement)] : [];
  return [pairsText(pairs), ...workTables(work), ...members].join("\n");
}

function logRows(local: Local): Row[] {
  const { database, logBytes, segments, spareSegments, syncMode, syncAverageMs } = local;
  if (database !== undefined)
    return [["Log", `${database.name}, ${database.connection}`], ...inboxRows(database.inbox)];
  return [
    ["Log", `${sizeText(logBytes)} on disk, segments: ${segments} in use, ${spareSegments} spare`],
    ...valueRows(local.values),
    ["Sync", `${syncMode}, ${Number(syncAverageMs.toFixed(3))} ms on average`],
  ];
}

function valueRows(values: Local["values"]): Row[] {
  if (values === undefined || values.liveBytes + values.files === 0) return [];
  const { liveBytes, deadBytes, files, cacheBytes, hits, misses } = values;
  return [
    [
      "Values",
      `${sizeText(liveBytes)} live and ${sizeText(deadBytes)} dead on disk, files: ${files}`,
    ],
    ["Cache", `${sizeText(cacheBytes)}, hits: ${cellText(hits)}, misses: ${cellText(misses)}`],
  ];
}

/** Texts are escaped, because they may quote the store's answer. */
function archiveRows({ local, heartbeat, isOwner }: Status): Row[] {
  const { archive, archiveWarning } = local;
  if (archive === undefined) return [];
  const { url, state, baseAtMs, heldBytes, problem } = archive;
  if (isOwner)
    return [
      [
        "Archive",
        `${escaped(url)}, paused; it gets any missing writes when the application or server starts`,
      ],
    ];
  const base =
    baseAtMs === undefined
      ? "no base known"
      : `last base ${ageText(heartbeat.timeMs - baseAtMs)} ago`;
  const held = heldBytes === 0 ? "" : `; ${sizeText(heldBytes)} of the log are kept for it`;
  const isUnreported = problem !== undefined && archiveWarning?.includes(problem) !== true;
  return [
    ["Archive", `${escaped(url)}, ${state}, ${base}`],
    ["Archive lag", lagText(archive) + held],
    ["Archive note", isUnreported ? escaped(problem) : undefined],
  ];
}

function lagText({ state, lagMs }: ArchiveStatus): string {
  if (state === "continuous" && lagMs === 0) return "none, all writes are archived";
  return lagMs < 1_000 ? `${lagMs} ms` : ageText(lagMs);
}

/** Row text is escaped, because any role that can insert a row controls it. */
function inboxRows(inbox: InboxStatus | undefined): Row[] {
  if (inbox === undefined) return [];
  const { waiting, refused, oldestMs, refusedTargets } = inbox;
  const oldest = waiting + refused === 0 ? "" : `, ${oldestText(oldestMs)}`;
  return [
    ["Inbox", `${cellText(waiting)} waiting, ${cellText(refused)} refused${oldest}`],
    ...refusedTargets.map(({ count, target, error }): Row => [
      "Refused",
      escaped(`${count} to ${JSON.stringify(target)}: ${error}`),
    ]),
  ];
}

function memoryLimitText({ limitBytes, percent, full }: Local["memoryLimit"]): string | undefined {
  if (limitBytes === 0) return undefined;
  return `${sizeText(limitBytes)}, ${percent} % full${full ? "; new data is rejected" : ""}`;
}

function deadText({ tasks, sessions }: ClusterStatus["totals"]): string | undefined {
  const counts = [
    [tasks.dead, "task"],
    [sessions.dead, "session"],
  ] as const;
  const parts = counts.flatMap(([count, noun]) => (count === 0 ? [] : counted(count, noun)));
  return parts.length === 0 ? undefined : parts.join(", ");
}

function backlogRows(backlog: Backlog): Row[] {
  const { kinds, workflows, failingSchedulesCount, failingSchedules } = backlog;
  return [
    ...kinds.map(({ kind, due, overdueMs }): Row => [
      "Due sessions",
      due === 0 ? undefined : `kind ${kind}: ${due} not taken, ${oldestText(overdueMs)}`,
    ]),
    ...workflows.map((runs): Row => ["Runs", runsText(runs)]),
    ["Schedules", failingSchedulesCount === 0 ? undefined : `${failingSchedulesCount} failing`],
    ...failingSchedules.map((failing): Row => [
      "Schedule",
      `${failing.schedule} of ${targetText(failing)}: ${failing.error}`,
    ]),
  ];
}

function runsText(runs: WorkflowStatus): string | undefined {
  const parts: string[] = [];
  if (runs.failed > 0) parts.push(`${runs.failed} failed`);
  if (runs.blocked > 0) parts.push(`${runs.blocked} blocked`);
  if (runs.due > 0) parts.push(`${runs.due} not taken, ${oldestText(runs.overdueMs)}`);
  if (runs.longStep !== undefined) parts.push(escaped(longStepText(runs.longStep)));
  return parts.length === 0 ? undefined : `workflow ${runs.workflow}: ${parts.join(", ")}`;
}

function handlerRows({ source, name, up, requests, failures, reason }: HandlerStatus): Row[] {
  const state = up ? "up" : "down";
  return [
    ["Handler", `${source} ${name}: ${state}, ${counted(requests, "request")}, ${failures} failed`],
    ["Down because", reason && escaped(reason)],
  ];
}

function noticeRows({ local, heartbeat, nodes, cluster, isOwner }: Status): Row[] {
  const { placement, advice, waits = [] } = cluster;
  const warnings = new Set([
    heartbeat.warning ?? (placement ? undefined : downVotersWarning(nodes)),
    isOwner ? undefined : local.archiveWarning && escaped(local.archiveWarning),
    local.logWarning && escaped(local.logWarning),
    local.workWarning,
    local.valueWarning,
    local.documentWarning,
    ...(placement?.warnings ?? []),
    ...nodes.map(({ problem }) => problem),
    ...(local.database?.inboxWarnings ?? []),
  ]);
  return [
    ...[...warnings].map((text): Row => ["Warning", text]),
    ...waits.map((text): Row => ["Waiting", text]),
    ["Upgrade", local.upgrade],
    ["Advice", advice],
    ...nodes.map(({ name, removal }): Row => ["Leaving", removal && `${name}: ${removal}`]),
    ...(placement ? movePairs(placement) : []),
  ];
}

function oldestText(ageMs: number): string {
  return `the oldest for ${ageText(ageMs)}`;
}

function ageText(ageMs: number): string {
  return durationText(Math.floor(Math.max(0, ageMs) / 1_000));
}

function roleText(led: number, all: number): string {
  if (all === 0) return "gateway: has no replicas and forwards all requests";
  if (led === 0) return `follower of ${counted(all, "partition")}`;
  return `leader of ${counted(led, "partition")}${led === all ? "" : `, follower of ${all - led}`}`;
}

function nodesText(nodes: readonly MemberStatus[], placement?: PlacementStatus): string {
  return tableText(
    [
      "node",
      "address",
      "role",
      "votes",
      ...numberColumns("term", "lag"),
      "version",
      ...(placement ? shareColumns : []),
    ],
    nodes.map((member) => [
      member.name,
      member.address || "-",
      memberRoleText(member),
      member.votes ? "yes" : "no",
      String(member.term),
      String(member.lag),
      member.version || "-",
      ...(placement ? shareCells(placement, member.id) : []),
    ]),
  );
}

function memberRoleText(member: MemberStatus): string {
  const { up, role, health, removal } = member;
  const words = !up ? ["down"] : health === "healthy" ? [role] : [role, health];
  return [...words, ...(removal === undefined ? [] : ["leaving"])].join(", ");
}

function conditionText(condition: string, isReady: boolean): string {
  if (condition === "serving" && !isReady) return "not ready: no leader, or still catching up";
  if (condition === "diskfull") return "disk full: writes are rejected";
  if (condition === "serving") return "serving, disk has space";
  return condition;
}

function durationText(seconds: number): string {
  const parts = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor(seconds / 3_600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ] as const;
  const first = parts.findIndex(([amount]) => amount > 0);
  if (first < 0) return "0 s";
  return parts
    .slice(first, first + 2)
    .map(([amount, unit]) => `${amount} ${unit}`)
    .join(" ");
}
