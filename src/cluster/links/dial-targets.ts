/** Computes the addresses at which a node dials the other members. Pure. */
import type { Address } from "../../base/network/network.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { Status } from "./messages.ts";
import type { Target } from "./peers.ts";
import { type NodeFacts, type Roster, memberOf } from "../roster/roster.ts";

/**
 * If all members have changed address, the roster stays outdated until a leader is elected. In that
 * case `--join` leads to one member, whose status supplies the addresses of the others.
 */
export function dialTargets(
  { roster, facts }: { readonly roster: Roster; readonly facts: NodeFacts },
  statuses: readonly Partial<Pick<Status, "linked" | "facts">>[],
  join: readonly Address[],
): Target[] {
  const own = addressText(facts.address);
  const reported = statuses.flatMap(({ linked = [], facts: peer }) => {
    const relay = peer?.node;
    return linked.map(({ node, address }) => ({ node, address, relay }));
  });
  const members = [...roster.members, ...reported.filter(({ node }) => memberOf(roster, node))];
  // Skip this node's own address, which a member that it replaces also has.
  const others = members.filter(
    ({ node, address }) => node !== facts.node && addressText(address) !== own,
  );
  if (statuses.length > 0) return others;
  const known = new Set([own, ...others.map(({ address }) => addressText(address))]);
  const further = join.filter((address) => !known.has(addressText(address)));
  return [...others, ...further.map((address) => ({ node: 0, address }))];
}
