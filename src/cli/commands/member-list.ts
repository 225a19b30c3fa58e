/** `truba member list`: the members of a cluster, as a table or as JSON. */
import { itemsIn } from "../../client/resp/resp-responses.ts";
import type { MemberStatus } from "../../protocol/cluster-status.ts";
import { replyTo } from "./node-commands.ts";
import { jsonLine, numberColumns, tableText } from "../output.ts";
import type { NodeFlags } from "../connection-flags.ts";

/** Works without a majority, because the node replies from memory. */
export async function runMemberList(flags: NodeFlags): Promise<void> {
  const members = itemsIn(await replyTo(["TRUBA.MEMBERS"], flags)) as MemberStatus[];
  process.stdout.write(flags.json ? jsonLine({ members }) : membersText(members));
}

function membersText(members: readonly MemberStatus[]): string {
  return tableText(
    ["name", "id", "address", "role", "votes", ...numberColumns("lag"), "version", "state"],
    members.map((member) => [
      member.name,
      String(member.id),
      member.address || "-",
      member.up ? member.role : "-",
      member.votes ? "yes" : "no",
      member.up ? String(member.lag) : "-",
      member.version || "-",
      stateText(member),
    ]),
  );
}

function stateText({ health, removal }: MemberStatus): string {
  if (removal === undefined) return health === "healthy" ? "up" : health;
  return `${health === "healthy" ? "" : `${health}, `}leaving: ${removal}`;
}
