/** The addresses at which a node looks for the other members. Pure. */
import type { Address } from "../base/network/network.ts";
import { addressText } from "../client/addresses.ts";
import type { Status } from "./messages.ts";
import type { Target } from "./peers.ts";
import { type NodeFacts, type Roster, memberOf } from "./roster.ts";

/**
 * When all members have moved, the roster is outdated until there is a leader again. Then `--join`
 * leads to one member, and that member's status to the others.
 */
export function dialTargets(
  { roster, facts }: { readonly roster: Roster; readonly facts: NodeFacts },
  statuses: readonly Pick<Status, "linked">[],
  join: readonly Address[],
): Target[] {
  const own = addressText(facts.address);
  const reported = statuses.flatMap(({ linked = [] }) => linked);
  const members = [...roster.members, ...reported.filter(({ node }) => memberOf(roster, node))];
  // A member that this node replaces has its address.
  const others = members.filter(
    ({ node, address }) => node !== facts.node && addressText(address) !== own,
  );
  if (statuses.length > 0) return others;
  const known = new Set([own, ...others.map(({ address }) => addressText(address))]);
  const further = join.filter((address) => !known.has(addressText(address)));
  return [...others, ...further.map((address) => ({ node: 0, address }))];
}
