/** Decides whether a member may be removed. Pure. */
import { TrubaError } from "../base/errors.ts";
import { firstLevel } from "../base/feature-level.ts";
import { shown } from "../base/shown-value.ts";
import type { KnownNode, PartitionPlace, Removal } from "./cluster-view.ts";
import { type Roster, isLeaving, levelOf, memberOf, votersDue } from "./roster.ts";

type Candidate = Pick<KnownNode, "node" | "name" | "isUp">;

/**
 * Returns the member's node id. Throws TrubaError NOMEMBER for an unknown name, NOTSUPPORTED before
 * feature level 2, and BADCHANGE for a removal that would lose data, the majority or voters.
 */
export function checkRemoval(
  roster: Roster,
  members: readonly Candidate[],
  { name, force }: Removal,
): number {
  const named = members.filter((member) => member.name === name);
  // A member that is being replaced shares its name with its successor, which is not meant.
  const member = named.find(({ node }) => isLeaving(roster, node)) ?? named[0];
  if (member === undefined) {
    const names = members.map((each) => each.name).join(", ");
    throw new TrubaError("NOMEMBER", `name is ${shown(name)}; the members are ${names}`);
  }
  if (isLeaving(roster, member.node)) return member.node;
  if (levelOf(roster) === firstLevel) {
    const text = `removing a member needs feature level 2; upgrade all nodes, then run "truba upgrade finish"`;
    throw new TrubaError("NOTSUPPORTED", text);
  }
  if (memberOf(roster, member.node) === undefined)
    throw new TrubaError("BADCHANGE", `${name} has not joined the cluster yet`);
  const next = { ...roster, leaving: [...(roster.leaving ?? []), member.node] };
  const after = members.filter(({ node }) => memberOf(next, node) && !isLeaving(next, node));
  if (after.length === 0)
    throw new TrubaError("BADCHANGE", `${name} is the last member, and holds the only data`);
  const voters = votersDue(next);
  const down = after.filter(({ isUp }) => !isUp).map((each) => each.name);
  if (2 * (after.length - down.length) <= voters) {
    const text = `without ${name} no majority would be running; first start or remove ${down.join(", ")}`;
    throw new TrubaError("BADCHANGE", text);
  }
  if (voters < votersDue(roster) && !force) {
    const text = `without ${name} the number of voters falls from ${votersDue(roster)} to ${voters}, so fewer failures are tolerated; add a node first, or use --force`;
    throw new TrubaError("BADCHANGE", text);
  }
  return member.node;
}

/**
 * For a cluster that has been spread. A removal cannot be cancelled, and a replica moves only while
 * its partition has a majority. Throws TrubaError BADCHANGE.
 */
export function checkMovable(places: readonly PartitionPlace[], node: number): void {
  for (const { partition, replicas } of places) {
    const own = replicas.find((replica) => replica.node === node);
    const voters = replicas.filter(({ role }) => role !== "learner");
    if (own === undefined || 2 * voters.filter(({ isUp }) => isUp).length > voters.length) continue;
    const down = replicas.filter(({ isUp }) => !isUp).map(({ name }) => name);
    const remedy = down.length === 0 ? "wait for its leader" : `first start ${down.join(" or ")}`;
    const text = `${own.name} holds partition ${partition}, which has no running majority and cannot be moved; ${remedy}`;
    throw new TrubaError("BADCHANGE", text);
  }
}
