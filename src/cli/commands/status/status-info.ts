/** INFO as data: for `truba status --json`, and for nodes whose TRUBA.STATUS lacks `local`. */
import { firstLevel } from "../../../base/feature-level.ts";
import { present } from "../../../base/present.ts";
import type { DatabaseStatus, HandlerStatus, StatusReply } from "../../../protocol/node-status.ts";

export type Info = Readonly<Record<string, string | number>>;
export type Local = NonNullable<StatusReply["local"]>;

/** Parses the `name:value` lines of INFO, converting numeric values to numbers. */
export function infoOf(lines: string): Info {
  const info: Record<string, string | number> = {};
  for (const line of lines.split("\r\n")) {
    const colon = line.indexOf(":");
    if (line.startsWith("#") || colon < 0) continue;
    const text = line.slice(colon + 1);
    const number = /^-?(0|[1-9]\d*)(\.\d+)?$/.test(text) ? Number(text) : NaN;
    const exact = Number.isSafeInteger(number) || text.includes(".");
    info[line.slice(0, colon)] = !Number.isNaN(number) && exact ? number : text;
  }
  return info;
}

/** The status of a node before version 0.6.0. Counters that INFO lacks are 0, and are not shown. */
export function localOfOlderNode(info: Info): Local {
  const number = (name: string): number => Number(info[name] ?? 0);
  return {
    cluster: String(info["truba_cluster"]),
    node: String(info["truba_node"]),
    version: String(info["truba_version"]),
    condition: info["truba_condition"] as Local["condition"],
    level: Number(info["truba_feature_level"] ?? firstLevel),
    ...present({ upgrade: info["truba_upgrade"]?.toString(), database: databaseOf(info) }),
    memoryLimit: {
      limitBytes: number("maxmemory"),
      dataBytes: number("truba_memory_data_bytes"),
      percent: Math.floor(100 * number("truba_memory_fill_ratio")),
      full: number("truba_memory_full") === 1,
    },
    logBytes: number("truba_log_disk_bytes"),
    handlers: handlersOf(info),
    uptimeSeconds: number("uptime_in_seconds"),
    connections: number("connected_clients"),
    connectionsMaxCount: number("maxclients"),
    leaders: Number(info["truba_partitions_led"] ?? info["truba_partitions"]),
    stateBytes: number("truba_state_memory_bytes"),
    checkpointBytes: number("truba_checkpoint_bytes"),
    segments: number("truba_log_segments"),
    spareSegments: number("truba_log_spare_segments"),
    syncMode: info["truba_log_sync_mode"] as Local["syncMode"],
    syncAverageMs: number("truba_log_sync_average_ms"),
    memoryBytes: number("used_memory_rss"),
  };
}

function databaseOf(info: Info): DatabaseStatus | undefined {
  if (!("truba_database" in info)) return undefined;
  const inbox = {
    waiting: Number(info["truba_inbox_waiting"]),
    refused: Number(info["truba_inbox_refused"]),
    oldestMs: Number(info["truba_inbox_oldest_ms"]),
    refusedTargets: numbered(info, "truba_inbox_target").map((line) => {
      const [, count, target = '""', error = ""] =
        /^refused=(\d+),target=("(?:[^"\\]|\\.)*"),error=(.*)$/.exec(line) ?? [];
      return { target: JSON.parse(target) as string, count: Number(count), error };
    }),
  };
  return {
    name: String(info["truba_database"]),
    connection: info["truba_database_connection"] as DatabaseStatus["connection"],
    losses: 0,
    lostOperations: 0,
    ...("truba_inbox_waiting" in info && { inbox }),
    inboxWarnings: numbered(info, "truba_inbox_warning"),
  };
}

function handlersOf(info: Info): HandlerStatus[] {
  return numbered(info, "truba_handler").map((line, index) => {
    const [, state, requests, failures, source, name = ""] =
      /^state=(\w+),requests=(\d+),failures=(\d+),(\w+)=(.*)$/.exec(line) ?? [];
    return {
      source: source as HandlerStatus["source"],
      name,
      up: state === "up",
      ...present({ reason: info[`truba_down_reason${index}`]?.toString() }),
      requests: Number(requests),
      requestsMs: 0,
      failures: Number(failures),
    };
  });
}

/** The values of the lines NAME0, NAME1 and so on. */
function numbered(info: Info, name: string): string[] {
  return Object.entries(info).flatMap(([key, value]) => (key.startsWith(name) ? `${value}` : []));
}
