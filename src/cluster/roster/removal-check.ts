/**
 * Decides whether a member may be removed. Pure. A removal cannot be cancelled, so everything that
 * could keep it from finishing safely is checked before it starts.
 */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { sizeText } from "../../base/size.ts";
import type { KnownNode, PartitionPlace, Removal } from "../cluster-view.ts";
import { problemsText } from "./partition-state.ts";
import {
  type Roster,
  isLeaving,
  memberOf,
  targetReplicaCount,
  targetVoterCount,
} from "./roster.ts";

type Candidate = Pick<KnownNode, "node" | "name" | "isUp">;

/**
 * Returns the member's node id. Throws TrubaError NOMEMBER for an unknown name, and BADCHANGE for
 * a removal that would lose data, the majority or voters.
 */
export function checkRemoval(
  roster: Roster,
  members: readonly Candidate[],
  { name, force }: Removal,
): number {
  const named = members.filter((member) => member.name === name);
  // A member that is being replaced has the same name as its successor. Prefer the leaving one.
  const member = named.find(({ node }) => isLeaving(roster, node)) ?? named[0];
  if (member === undefined) {
    const names = members.map((each) => each.name).join(", ");
    throw new TrubaError("NOMEMBER", `no member is named ${shown(name)}; the members are ${names}`);
  }
  if (isLeaving(roster, member.node)) return member.node;
  if (memberOf(roster, member.node) === undefined)
    throw new TrubaError("BADCHANGE", `${name} has not joined the cluster yet`);
  const next = { ...roster, leaving: [...(roster.leaving ?? []), member.node] };
  const after = members.filter(({ node }) => memberOf(next, node) && !isLeaving(next, node));
  if (after.length === 0)
    throw new TrubaError("BADCHANGE", `${name} is the last member, and holds the only data`);
  const voters = targetVoterCount(next);
  const down = after.filter(({ isUp }) => !isUp).map((each) => each.name);
  // The remaining members must be able to form a majority, or writes would stop when this one goes.
  if (2 * (after.length - down.length) <= voters) {
    const text = `removing ${name} would leave no running majority; first start or remove ${down.join(", ")}`;
    throw new TrubaError("BADCHANGE", text);
  }
  // Going from three members to two leaves one voter, so a lost disk can then lose acknowledged
  // writes. The operator must ask for that explicitly.
  if (voters < targetVoterCount(roster) && !force) {
    const text = `removing ${name} reduces the voters from ${targetVoterCount(roster)} to ${voters}, so fewer failures are tolerated; add a node first, or use --force`;
    throw new TrubaError("BADCHANGE", text);
  }
  return member.node;
}

/**
 * Refuses to remove a healthy voter while a partition's majority depends on it, because another
 * replica runs but does not replicate. The other checks cover members that are down. Throws
 * TrubaError BADCHANGE.
 */
export function checkHealthyRest(places: readonly PartitionPlace[], node: number): void {
  for (const { partition, replicas } of places) {
    const voters = replicas.filter(({ role }) => role !== "learner");
    const own = voters.find((replica) => replica.node === node);
    if (own === undefined || own.problem !== undefined) continue;
    const rest = replicas.filter((replica) => replica !== own);
    if (rest.every(({ problem = "down" }) => problem === "down")) continue;
    if (2 * rest.filter(({ problem }) => problem === undefined).length > voters.length) continue;
    const text = `without ${own.name}, partition ${partition} has no healthy majority${problemsText(rest)}; first resolve the warnings of "truba status", or use --force`;
    throw new TrubaError("BADCHANGE", text);
  }
}

/**
 * Additional checks for a cluster that has been spread. Each of the member's partitions needs a
 * running majority and, without `force`, a node with the capacity for a new replica. Otherwise the
 * removal could never finish. `spareBytes` is keyed by the id of each running member. Throws
 * TrubaError BADCHANGE.
 */
export function checkMovable(
  roster: Roster,
  { places, spareBytes }: { places: readonly PartitionPlace[]; spareBytes: Map<number, number> },
  { node, force }: { readonly node: number; readonly force: boolean },
): void {
  const next = { ...roster, leaving: [...(roster.leaving ?? []), node] };
  const targets = [...spareBytes]
    .filter(([id]) => !isLeaving(next, id))
    .map(([id, bytes]) => ({ id, bytes }));
  for (const { partition, replicas } of places) {
    const own = replicas.find((replica) => replica.node === node);
    if (own === undefined) continue;
    checkMajority(own.name, { partition, replicas });
    const stayingCount = replicas.filter((replica) => !isLeaving(next, replica.node)).length;
    if (force || next.placement !== "spread" || stayingCount >= targetReplicaCount(next)) continue;
    const bytes = Math.max(...replicas.map((replica) => replica.bytes));
    const [target] = targets
      .filter(({ id }) => replicas.every((replica) => replica.node !== id))
      .sort((a, b) => b.bytes - a.bytes);
    if (target === undefined || target.bytes < bytes) {
      const text = `no other running member has the memory and disk for partition ${partition} (${sizeText(bytes)}), which ${own.name} holds; add or start a node first, or use --force to let the removal wait for one`;
      throw new TrubaError("BADCHANGE", text);
    }
    target.bytes -= bytes;
  }
}

function checkMajority(
  name: string,
  { partition, replicas }: Pick<PartitionPlace, "partition" | "replicas">,
): void {
  const voters = replicas.filter(({ role }) => role !== "learner");
  if (2 * voters.filter(({ isUp }) => isUp).length > voters.length) return;
  const down = replicas.filter(({ isUp }) => !isUp).map((replica) => replica.name);
  const remedy = down.length === 0 ? "wait for its leader" : `first start ${down.join(" or ")}`;
  const text = `${name} holds partition ${partition}, which has no running majority and cannot be moved; ${remedy}`;
  throw new TrubaError("BADCHANGE", text);
}
