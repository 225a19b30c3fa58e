/** `truba status`: a running node's status, as a short table or as JSON. */
import { firstLevel } from "../../base/feature-level.ts";
import { shown } from "../../base/shown-value.ts";
import { sizeText } from "../../base/size.ts";
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { PlacementStatus } from "../../protocol/cluster-status.ts";
import type { ClusterMemberStatus } from "../../protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../protocol/resp-reply.ts";
import { backlogLines } from "../../server/backlog-lines.ts";
import type { ClusterStatus } from "../../server/cluster-status.ts";
import { downVotersWarning } from "../../server/voter-warnings.ts";
import { CommandFailure } from "../command-failure.ts";
import { cellText, jsonLine, numberColumns, pairsText, tableText } from "../output.ts";
import { accessErrorHint } from "../connection-options.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { textOf } from "../repl/reply-fields.ts";
import { askNode } from "../node-link.ts";
import { movePairs, placementText, shareCells, shareColumns } from "./status-placement.ts";

/** The output of `--json`. */
interface NodeReport {
  readonly address: string;
  readonly info: Readonly<Record<string, string | number>>;
  readonly heartbeat: Readonly<Record<string, unknown>>;
  readonly nodes: readonly ClusterMemberStatus[];
  /** The partitions that have a replica on this node. */
  readonly partitions: readonly PartitionStatus[];
  /** Present only if the cluster has ever used spread placement, or has advice or waits. */
  readonly cluster: ClusterStatus | undefined;
}

interface PartitionStatus {
  readonly partition: number;
  readonly position: number;
  readonly number: number;
  /** An unsigned 32-bit hash as 8 hex digits. Equal states have equal digests. */
  readonly digest: string;
}

/** Throws CommandFailure if no server responds, or if the server is not Truba. */
export async function runStatus(options: NodeFlags): Promise<void> {
  const status = await readStatus(options);
  process.stdout.write(options.json ? jsonLine(status) : statusText(status));
}

async function readStatus(options: NodeFlags): Promise<NodeReport> {
  const given = options.address;
  const asked = [["INFO"], ["HEARTBEAT"], ["TRUBA.DIGEST"]];
  // Version 0.3.0 knows none of the TRUBA commands among these, and 0.4.0 only the first.
  const later = [["TRUBA.NODES"], ["TRUBA.MEMBERS"], ["TRUBA.STATUS"]];
  const commands = [...asked, ...later];
  const replies = await askNode(options, commands);
  for (const [at, reply] of replies.slice(0, -later.length).entries()) {
    if (!(reply instanceof RespError)) continue;
    const answer = shown(`${reply.code} ${reply.text}`);
    const hint = accessErrorHint(reply.code);
    if (hint !== "")
      throw new CommandFailure(`the node at ${given} denied access: ${answer}${hint}`);
    const [command] = commands.at(at - replies.length) ?? ["AUTH"];
    throw new CommandFailure(
      `the server at ${given} is not a Truba node: it replied to ${command} with ${answer}`,
    );
  }
  const [info = null, heartbeat = null, digests = null, ...lists] = replies.slice(-commands.length);
  const nodes = lists.slice(0, 2).findLast(Array.isArray);
  const last = lists.at(-1);
  const cluster = last instanceof Map ? (responseIn(last) as ClusterStatus) : undefined;
  const status = {
    address: given,
    info: infoOf(info),
    heartbeat: { ...responseIn(heartbeat) },
    nodes: Array.isArray(nodes) ? (nodes.map(responseIn) as ClusterMemberStatus[]) : [],
    partitions: partitionsOf(digests),
    cluster:
      (cluster?.placement ?? cluster?.advice ?? cluster?.waits) === undefined ? undefined : cluster,
  };
  if (status.info["truba_version"] === undefined)
    throw new CommandFailure(`the server at ${given} is not a Truba node`);
  return status;
}

/** Parses the `name:value` lines of INFO, converting numeric values to numbers. */
function infoOf(reply: RespReply): NodeReport["info"] {
  const info: Record<string, string | number> = {};
  for (const line of textOf(reply).split("\r\n")) {
    const colon = line.indexOf(":");
    if (line.startsWith("#") || colon < 0) continue;
    const text = line.slice(colon + 1);
    const number = /^-?(0|[1-9]\d*)(\.\d+)?$/.test(text) ? Number(text) : NaN;
    const exact = Number.isSafeInteger(number) || text.includes(".");
    info[line.slice(0, colon)] = !Number.isNaN(number) && exact ? number : text;
  }
  return info;
}

function partitionsOf(reply: RespReply): PartitionStatus[] {
  if (!Array.isArray(reply)) return [];
  return reply.map((row) => {
    const numbers = (Array.isArray(row) ? row : []).map(Number);
    const [partition = 0, position = 0, number = 0, digest = 0] = numbers;
    return { partition, position, number, digest: (digest >>> 0).toString(16).padStart(8, "0") };
  });
}

function statusText(report: NodeReport): string {
  const { address, info, heartbeat, nodes, partitions, cluster } = report;
  const placement = cluster?.placement;
  const number = (name: string): number => Number(info[name] ?? 0);
  const bytes = (name: string): string => sizeText(number(name));
  const ownOperations = partitions.reduce((sum, partition) => sum + partition.number, 0);
  const { records = number("truba_records"), operations = ownOperations } = cluster?.totals ?? {};
  const total = (count: number): string =>
    `${cellText(count)}${cluster?.incomplete === true ? " (incomplete)" : ""}`;
  const replicasCount = Number(info["truba_replicas"] ?? partitions.length);
  const log: [string, string][] =
    "truba_database" in info
      ? [["Log", `${info["truba_database"]}, ${info["truba_database_connection"]}`]]
      : [
          [
            "Log",
            `${bytes("truba_log_disk_bytes")} on disk, segments: ${number("truba_log_segments")} in use, ` +
              `${number("truba_log_spare_segments")} spare`,
          ],
          [
            "Sync",
            `${info["truba_log_sync_mode"]}, ${number("truba_log_sync_average_ms")} ms on average`,
          ],
        ];
  const pairs: [string, string | number][] = [
    ["Node", `${info["truba_node"]} of cluster ${info["truba_cluster"]}, at ${address}`],
    ["Version", `${info["truba_version"]}`],
    ["Feature level", info["truba_feature_level"] ?? firstLevel],
    ["Condition", conditionText(String(info["truba_condition"]), heartbeat["ready"] !== false)],
    ["Uptime", durationText(number("uptime_in_seconds"))],
    ["Role", roleText(Number(info["truba_partitions_led"] ?? replicasCount), replicasCount)],
    ...(placement ? [["Placement", placementText(placement)] as [string, string]] : []),
    ["Records", total(records)],
    ["Operations", total(operations)],
    ["Connections", `${number("connected_clients")} of at most ${number("maxclients")}`],
    ...log,
    ...inboxPairs(info),
    ["Checkpoints", `${bytes("truba_checkpoint_bytes")} on disk`],
    [
      "Memory",
      `${bytes("used_memory_rss")} resident, including ${bytes("truba_state_memory_bytes")} of state`,
    ],
    ...limitPairs(info),
    ...deliveryPairs(cluster ? withClusterBacklog(info, cluster) : info),
    ...noticePairs(report),
  ];
  return pairsText(pairs) + (nodes.length > 1 ? `\n${nodesText(nodes, placement)}` : "");
}

function noticePairs({ info, heartbeat, nodes, cluster }: NodeReport): [string, string][] {
  const { placement, advice, waits = [] } = cluster ?? {};
  const { warning = placement ? undefined : downVotersWarning(nodes) } = heartbeat;
  const ofInbox = numbered(info, "truba_inbox_warning");
  const warnings = new Set([
    warning,
    info["truba_log_warning"],
    ...(placement?.warnings ?? []),
    ...nodes.map(({ problem }) => problem),
    ...ofInbox,
  ]);
  const pairs: [string, string][] = [];
  for (const text of warnings) if (typeof text === "string") pairs.push(["Warning", text]);
  for (const text of waits) pairs.push(["Waiting", text]);
  if (info["truba_upgrade"] !== undefined) pairs.push(["Upgrade", `${info["truba_upgrade"]}`]);
  if (advice !== undefined) pairs.push(["Advice", advice]);
  for (const { name, removal } of nodes)
    if (removal !== undefined) pairs.push(["Leaving", `${name}: ${removal}`]);
  return [...pairs, ...(placement ? movePairs(placement) : [])];
}

function inboxPairs(info: NodeReport["info"]): [string, string][] {
  if (!("truba_inbox_waiting" in info)) return [];
  const number = (name: string): number => Number(info[`truba_inbox_${name}`]);
  const [waiting, refused] = [number("waiting"), number("refused")];
  const age = durationText(Math.floor(number("oldest_ms") / 1_000));
  const oldest = waiting + refused === 0 ? "" : `, the oldest for ${age}`;
  const form = /^refused=(\d+),target=("(?:[^"\\]|\\.)*"),error=(.*)$/;
  return [
    ["Inbox", `${cellText(waiting)} waiting, ${cellText(refused)} refused${oldest}`],
    ...numbered(info, "truba_inbox_target").map((line): [string, string] => [
      "Refused",
      line.replace(form, "$1 to $2: $3"),
    ]),
  ];
}

/** The values of the lines NAME0, NAME1 and so on. */
function numbered(info: NodeReport["info"], name: string): string[] {
  return Object.entries(info).flatMap(([key, value]) => (key.startsWith(name) ? `${value}` : []));
}

function limitPairs(info: NodeReport["info"]): [string, string][] {
  const limitBytes = Number(info["maxmemory"] ?? 0);
  if (limitBytes === 0) return [];
  const percent = Math.floor(100 * Number(info["truba_memory_fill_ratio"]));
  const refusal = Number(info["truba_memory_full"]) === 1 ? "; new data is rejected" : "";
  return [["Max memory", `${sizeText(limitBytes)}, ${percent} % full${refusal}`]];
}

/** INFO reports the backlog of the node's own replicas only. */
function withClusterBacklog(info: NodeReport["info"], cluster: ClusterStatus): NodeReport["info"] {
  const handlers = Object.entries(info).filter(([name]) => /^truba_(handler|down)/.test(name));
  return Object.fromEntries([...backlogLines(cluster), ...handlers]);
}

function deliveryPairs(info: NodeReport["info"]): [string, string][] {
  return Object.entries(info).flatMap(([name, value]): [string, string][] => {
    if (name.startsWith("truba_handler")) {
      const form = /^state=(\w+),requests=(\d+),failures=(\d+),(\w+)=(.*)$/;
      return [["Handler", String(value).replace(form, "$4 $5: $1, $2 requests, $3 failed")]];
    }
    if (name.startsWith("truba_down_reason")) return [["Down because", String(value)]];
    if (name === "truba_schedules_failing" && value !== 0)
      return [["Schedules", `${value} failing`]];
    if (name.startsWith("truba_failing_schedule"))
      return [["Schedule", String(value).replace(/^error=(\w+),schedule=(.*)$/, "$2: $1")]];
    if (name.startsWith("truba_runs")) return [["Runs", runsText(String(value))]];
    if (!name.startsWith("truba_due")) return [];
    const [, count, ms, kind] =
      /^sessions=(\d+),overdue_ms=(\d+),kind=(.*)$/.exec(String(value)) ?? [];
    const age = durationText(Math.floor(Number(ms) / 1_000));
    return [["Due sessions", `kind ${kind}: ${count} not taken, the oldest for ${age}`]];
  });
}

function runsText(line: string): string {
  const [, failed, blocked, due, ms, workflow] =
    /^failed=(\d+),blocked=(\d+),due=(\d+),overdue_ms=(\d+),workflow=(.*)$/.exec(line) ?? [];
  const age = durationText(Math.floor(Number(ms) / 1_000));
  const parts = [
    `${failed} failed`,
    `${blocked} blocked`,
    `${due} not taken, the oldest for ${age}`,
  ];
  return `workflow ${workflow}: ${parts.filter((part) => !part.startsWith("0 ")).join(", ")}`;
}

function roleText(led: number, all: number): string {
  if (all === 0) return "gateway: has no replicas and forwards all requests";
  if (led === 0) return `follower of ${all} partitions`;
  return `leader of ${led} partitions${led === all ? "" : `, follower of ${all - led}`}`;
}

function nodesText(nodes: readonly ClusterMemberStatus[], placement?: PlacementStatus): string {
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

function memberRoleText(member: ClusterMemberStatus): string {
  const { up, role, health = "healthy", removal } = member;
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
