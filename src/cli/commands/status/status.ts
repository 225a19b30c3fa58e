/** `truba status`: a running node's status, as a short table or as JSON. */
import { minVersion } from "../../../base/feature-level.ts";
import { itemsIn, responseIn } from "../../../client/resp/resp-responses.ts";
import type { MemberStatus } from "../../../protocol/cluster-status.ts";
import type { Heartbeat } from "../../../protocol/heartbeat.ts";
import { saysUnknownCommand } from "../../../protocol/matched-texts.ts";
import type { StatusReply } from "../../../protocol/node-status.ts";
import type { WorkStatus } from "../../../protocol/overview.ts";
import { RespError, type RespReply } from "../../../protocol/resp/resp-reply.ts";
import { CommandFailure } from "../../command-failure.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { askNode } from "../../node-link.ts";
import { cellText, jsonLine } from "../../output.ts";
import { textOf } from "../../repl/reply-fields.ts";
import { type Info, infoOf } from "./status-info.ts";
import { statusText } from "./status-text.ts";

interface NodeReport {
  readonly address: string;
  readonly info: Info;
  readonly heartbeat: Heartbeat;
  readonly nodes: readonly MemberStatus[];
  /** The partitions that have a replica on this node. */
  readonly partitions: readonly PartitionStatus[];
  readonly cluster: StatusReply;
  readonly work: WorkStatus;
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
  const replies = await askNode(options, [
    ["INFO"],
    ["HEARTBEAT"],
    ["TRUBA.DIGEST"],
    ["TRUBA.MEMBERS"],
    ["TRUBA.STATUS"],
    ["TRUBA.WORK"],
  ]);
  const [infoLines = null, heartbeat = null, digests = null, members, status = null, work = null] =
    replies;
  const info = infoOf(textOf(infoLines));
  const version = info["truba_version"];
  const error = replies.find((reply) => reply instanceof RespError);
  if (error !== undefined && version !== undefined && saysUnknownCommand(error.text))
    throw new CommandFailure(
      `the node at ${address} runs Truba ${cellText(version)}, but this command needs ${minVersion} or newer; upgrade the node, or use the truba command of its version`,
    );
  if (error !== undefined)
    throw new CommandFailure(`the node at ${address} replied with ${error.code} ${error.text}`);
  return {
    address,
    info,
    heartbeat: responseIn(heartbeat) as Heartbeat,
    nodes: itemsIn(members) as MemberStatus[],
    partitions: partitionsOf(digests),
    cluster: responseIn(status) as StatusReply,
    work: responseIn(work) as WorkStatus,
  };
}

/** Has `cluster` only if it was ever spread, or has advice or waits. `info` stands for `local`. */
function reportJson({ cluster, ...report }: NodeReport): string {
  if ((cluster.placement ?? cluster.advice ?? cluster.waits) === undefined) return jsonLine(report);
  return jsonLine({ ...report, cluster: { ...cluster, local: undefined } });
}

function reportText(report: NodeReport, isOwner: boolean): string {
  const { cluster, partitions } = report;
  return statusText({ ...report, isOwner, replicasCount: partitions.length, local: cluster.local });
}

function partitionsOf(reply: RespReply): PartitionStatus[] {
  if (!Array.isArray(reply)) return [];
  return reply.map((row) => {
    const numbers = (Array.isArray(row) ? row : []).map(Number);
    const [partition = 0, position = 0, number = 0, digest = 0] = numbers;
    return { partition, position, number, digest: (digest >>> 0).toString(16).padStart(8, "0") };
  });
}
