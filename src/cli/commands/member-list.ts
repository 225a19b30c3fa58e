/** `truba member list`: the members of a cluster, as a table or as JSON. */
import { itemsIn } from "../../client/resp/resp-responses.ts";
import type { ClusterMemberStatus } from "../../protocol/heartbeat.ts";
import { RespError } from "../../protocol/resp/resp-reply.ts";
import { failureOf } from "./node-commands.ts";
import { jsonLine, numberColumns, tableText } from "../output.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { askNode } from "../node-link.ts";

/** Works without a majority, because the node replies from memory. */
export async function runMemberList(flags: NodeFlags): Promise<void> {
  const replies = await askNode(flags, [["TRUBA.NODES"], ["TRUBA.MEMBERS"]]);
  if (replies[0] instanceof RespError) throw failureOf(replies[0], flags);
  // Version 0.4.0 knows only TRUBA.NODES.
  const members = itemsIn(replies.findLast(Array.isArray)) as ClusterMemberStatus[];
  process.stdout.write(flags.json ? jsonLine({ members }) : membersText(members));
}

function membersText(members: readonly ClusterMemberStatus[]): string {
  return tableText(
    ["name", "id", "address", "role", "votes", ...numberColumns("lag"), "version", "state"],
    members.map((member) => [
      member.name,
      String(member.id ?? "-"),
      member.address || "-",
      member.up ? member.role : "-",
      member.votes ? "yes" : "no",
      member.up ? String(member.lag) : "-",
      member.version || "-",
      stateText(member),
    ]),
  );
}

function stateText({ up, health = up ? "healthy" : "down", removal }: ClusterMemberStatus): string {
  if (removal === undefined) return health === "healthy" ? "up" : health;
  return `${health === "healthy" ? "" : `${health}, `}leaving: ${removal}`;
}
