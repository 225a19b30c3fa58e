/** A node's own status. It comes from counters in memory, so reading it never waits. */
import { present } from "../../base/present.ts";
import { purgeAdvice } from "../../machines/value-holders.ts";
import type { LocalStatus, Usage } from "../../protocol/node-status.ts";
import { archiveStatus, archiveWarning } from "./archive-status.ts";
import { databaseStatus } from "./database-status.ts";
import { documentWarning } from "./document-warning.ts";
import type { ServerContext } from "../server-context.ts";

export function localStatus({ node, version, deliveries }: ServerContext): LocalStatus {
  const { identity, memory } = node;
  const values = node.hasReferences ? node.values.status : undefined;
  const archive = node.archive?.report;
  return {
    cluster: identity.clusterName,
    node: identity.name,
    version,
    condition: node.condition,
    level: node.cluster.level,
    memoryLimit: {
      limitBytes: memory.budget?.limitBytes ?? 0,
      dataBytes: memory.dataBytes,
      percent: Math.floor(100 * memory.ratio),
      full: memory.refuses,
    },
    logBytes: node.wal.statistics.diskBytes,
    handlers: deliveries?.status() ?? [],
    ...present({
      upgrade: node.upgrade.notice,
      database: databaseStatus(node),
      logWarning: node.logWatch.pin?.warning,
      archive: archive && archiveStatus(archive),
      archiveWarning: archive && archiveWarning(archive),
      workWarning: node.workWatch.warning,
      values,
      valueWarning: values && valueWarningOf(node, values.damaged),
      documentWarning: documentWarning(node.documents),
    }),
  };
}

function valueWarningOf(node: ServerContext["node"], damaged: number): string | undefined {
  const { count, cause } = node.values.unreadable;
  const warnings: string[] = [];
  if (count > 0)
    warnings.push(
      `unreadable values on disk: ${count} (${cause}); their items wait, see "A value is damaged" in docs/operations/runbook.md`,
    );
  if (damaged > 0) warnings.push(`damaged values on disk: ${damaged}; ${remedyOf(node)}`);
  return warnings.join("; ") || undefined;
}

function remedyOf({ database, peers }: ServerContext["node"]): string {
  const source =
    database === undefined
      ? 'with the node stopped, "truba verify" names'
      : "the errors of reads name";
  const condition = peers.repairs.exist ? " if no other replica can repair them" : "";
  return `${source} their items, which must be deleted or written again${condition}; ${purgeAdvice}`;
}

export function usageOf(context: ServerContext): Usage {
  const { replicas, wal } = context.node;
  const log = wal.statistics;
  return {
    uptimeSeconds: uptimeSecondsOf(context),
    connections: context.sessions.size,
    connectionsMaxCount: context.connectionsMaxCount,
    leaders: replicas.filter(({ ledTerm }) => ledTerm > 0).length,
    stateBytes: replicas.reduce((sum, { state }) => sum + state.memoryBytes, 0),
    checkpointBytes: replicas.reduce(
      (sum, { checkpointer }) => sum + checkpointer.checkpointBytes,
      0,
    ),
    segments: log.liveSegments,
    spareSegments: log.spareSegments,
    syncMode: log.mode,
    syncAverageMs: log.syncAverageMs,
  };
}

export function uptimeSecondsOf({ clock, node }: ServerContext): number {
  return Math.max(0, Math.floor((clock.wallMs() - node.startedMs) / 1_000));
}

export function residentBytesOf({ processFacts }: ServerContext): number {
  return processFacts?.memory().residentBytes ?? 0;
}
