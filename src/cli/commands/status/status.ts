/** `truba status`: a running node's status, as a short table or as JSON. */
import { itemsIn, responseIn } from "../../../client/resp/resp-responses.ts";
import type { ClusterMemberStatus, Heartbeat } from "../../../protocol/heartbeat.ts";
import type { StatusReply } from "../../../protocol/node-status.ts";
import type { WorkStatus } from "../../../protocol/overview.ts";
import { RespError, type RespReply } from "../../../protocol/resp/resp-reply.ts";
import { CommandFailure } from "../../command-failure.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { askNode } from "../../node-link.ts";
import { jsonLine } from "../../output.ts";
import { textOf } from "../../repl/reply-fields.ts";
import { type Info, infoOf, localOfOlderNode } from "./status-info.ts";
import { statusText } from "./status-text.ts";

interface NodeReport {
  readonly address: string;
  readonly info: Info;
  readonly heartbeat: Heartbeat;
  readonly nodes: readonly ClusterMemberStatus[];
  /** The partitions that have a replica on this node. */
  readonly partitions: readonly PartitionStatus[];
  readonly cluster: StatusReply | undefined;
  readonly work: WorkStatus | undefined;
}

interface PartitionStatus {
  readonly partition: number;
  readonly position: number;
  readonly number: number;
  /** An unsigned 32-bit hash as 8 hex digits. Equal states have equal digests. */
  readonly digest: string;
}

/** Throws CommandFailure if no node responds, or if it refuses the connection. */
export async function runStatus(options: NodeFlags): Promise<void> {
  const report = await readReport(options);
  const isOwner = options.folder?.isOwner() === true;
  process.stdout.write(options.json ? reportJson(report) : reportText(report, isOwner));
}

async function readReport(options: NodeFlags): Promise<NodeReport> {
  const { address } = options;
  // Version 0.3.0 knows only the first three commands, 0.4.0 four, and 0.7.0 six.
  const [info = null, heartbeat = null, digests = null, nodes, members, status, work] =
    await askNode(options, [
      ["INFO"],
      ["HEARTBEAT"],
      ["TRUBA.DIGEST"],
      ["TRUBA.NODES"],
      ["TRUBA.MEMBERS"],
      ["TRUBA.STATUS"],
      ["TRUBA.WORK"],
    ]);
  const error = [info, heartbeat, digests].find((reply) => reply instanceof RespError);
  if (error !== undefined)
    throw new CommandFailure(`the node at ${address} replied with ${error.code} ${error.text}`);
  return {
    address,
    info: infoOf(textOf(info)),
    heartbeat: responseIn(heartbeat) as Heartbeat,
    nodes: itemsIn([members, nodes].find(Array.isArray) ?? []) as ClusterMemberStatus[],
    partitions: partitionsOf(digests),
    cluster: status instanceof Map ? (responseIn(status) as StatusReply) : undefined,
    work: work instanceof Map ? (responseIn(work) as WorkStatus) : undefined,
  };
}

/** Has `cluster` only if it was ever spread, or has advice or waits. `info` stands for `local`. */
function reportJson({ cluster, ...report }: NodeReport): string {
  if ((cluster?.placement ?? cluster?.advice ?? cluster?.waits) === undefined)
    return jsonLine(report);
  return jsonLine({ ...report, cluster: { ...cluster, local: undefined } });
}

function reportText({ info, partitions, ...report }: NodeReport, isOwner: boolean): string {
  return statusText({
    ...report,
    isOwner,
    replicasCount: partitions.length,
    local: report.cluster?.local ?? localOfOlderNode(info),
    totals: report.cluster?.totals ?? {
      records: Number(info["truba_records"]),
      operations: partitions.reduce((sum, { number }) => sum + number, 0),
    },
  });
}

function partitionsOf(reply: RespReply): PartitionStatus[] {
  if (!Array.isArray(reply)) return [];
  return reply.map((row) => {
    const numbers = (Array.isArray(row) ? row : []).map(Number);
    const [partition = 0, position = 0, number = 0, digest = 0] = numbers;
    return { partition, position, number, digest: (digest >>> 0).toString(16).padStart(8, "0") };
  });
}
