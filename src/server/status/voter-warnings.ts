/** Warnings about a cluster that tolerates fewer failures than its size suggests. Pure. */
import type { KnownNode, Placement } from "../../cluster/cluster-view.ts";
import type { MemberStatus } from "../../protocol/cluster-status.ts";

type Member = Pick<KnownNode, "name" | "isUp" | "votes" | "removal">;

/** The heartbeat's most urgent warning about voters, if there is one. */
export function votersWarning(members: readonly Member[], factor: number): string | undefined {
  const voters = members.filter(({ votes }) => votes);
  const down = voters.filter(({ isUp }) => !isUp).map(({ name }) => name);
  const upCount = voters.length - down.length;
  if (voters.length > 0 && upCount * 2 <= voters.length)
    return `a majority is missing: ${upCount} of ${voters.length} voting nodes can be reached`;
  // As in Warehouse, warn clients only below the factor. Status always lists voters that are down.
  if (down.length > 0) return upCount < factor ? downText(down) : undefined;
  const [sole, second] = voters;
  const stayingCount = members.filter(({ removal }) => removal === undefined).length;
  if (sole === undefined || second !== undefined || stayingCount < 2) return undefined;
  if (factor === 1) return factorWarning(factor, stayingCount, "full");
  if (stayingCount === 2)
    return `of two nodes only ${sole.name} votes, and writes stop if it dies; add a third`;
  return `only ${sole.name} votes until the other members have caught up; do not stop it meanwhile`;
}

/** The warning for a replication factor that leaves one voter among several members. */
export function factorWarning(
  factor: number,
  membersCount: number,
  placement: Placement,
): string | undefined {
  if (factor > 1 || membersCount < 2) return undefined;
  const remedy = `${membersCount === 2 ? "add a third node, and " : ""}run "truba set replication-factor 3"`;
  if (placement === "spread")
    return `with replication factor 1 each partition has one replica: it stops when its node dies, and is lost with that node's disk; ${remedy}`;
  return `with replication factor 1 only one of ${membersCount} members votes: writes stop if it dies, and acknowledged writes can be lost with its disk; ${remedy}`;
}

/** Status also reports the loss of an even factor's extra voter, which the heartbeat ignores. */
export function downVotersWarning(members: readonly MemberStatus[]): string | undefined {
  const down = members.filter(({ votes, up }) => votes && !up).map(({ name }) => name);
  return down.length === 0 ? undefined : downText(down);
}

function downText(names: readonly string[]): string {
  const subject = names.length === 1 ? "a voter is" : `${names.length} voters are`;
  return `${subject} down (${names.join(", ")}); do not stop another node until all voters are up`;
}
