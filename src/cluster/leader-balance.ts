/** Spreads the leaders of the partitions over their voters, with few changes. Pure. */
import { must } from "../base/assert.ts";

export interface LeaderChoice<Node> {
  /** One of the candidates, if it leads already. */
  readonly current: Node | undefined;
  readonly candidates: readonly Node[];
}

/** A partition that one node would pass to the next. */
interface Handover<Node> {
  readonly partition: number;
  readonly from: Node;
}

/** By partition: the node that is to lead. No other choice gives the busiest node fewer. */
export function evenLeaders<Node>(choices: readonly LeaderChoice<Node>[]): (Node | undefined)[] {
  const led = new Map<Node, Set<number>>();
  for (const { candidates } of choices) for (const node of candidates) led.set(node, new Set());
  const ledBy = (node: Node): Set<number> => must(led.get(node));
  for (const [partition, { current }] of choices.entries())
    if (current !== undefined) ledBy(current).add(partition);
  for (const [partition, { current, candidates }] of choices.entries()) {
    if (current !== undefined) continue;
    const [idlest] = candidates.toSorted((a, b) => ledBy(a).size - ledBy(b).size);
    if (idlest !== undefined) ledBy(idlest).add(partition);
  }
  for (let hasChanged = true; hasChanged;) {
    const busiestFirst = [...led.keys()].sort((a, b) => ledBy(b).size - ledBy(a).size);
    const least = Math.min(...busiestFirst.map((node) => ledBy(node).size));
    hasChanged = busiestFirst.some(
      (node) => ledBy(node).size >= least + 2 && maybeRelieve(node, choices, ledBy),
    );
  }
  return choices.map(({ candidates }, at) => candidates.find((node) => ledBy(node).has(at)));
}

/**
 * Passes one partition of `busy` on, by the shortest chain of handovers to the idlest node in
 * reach, if that has at least two fewer. The nodes in between keep their number.
 */
function maybeRelieve<Node>(
  busy: Node,
  choices: readonly LeaderChoice<Node>[],
  ledBy: (node: Node) => Set<number>,
): boolean {
  // The loop also visits the entries that it adds: a breadth-first search.
  const reached = new Map<Node, Handover<Node> | undefined>([[busy, undefined]]);
  let idlest = busy;
  for (const node of reached.keys()) {
    if (ledBy(node).size < ledBy(idlest).size) idlest = node;
    for (const partition of ledBy(node))
      for (const next of must(choices[partition]).candidates)
        if (!reached.has(next)) reached.set(next, { partition, from: node });
  }
  if (ledBy(idlest).size + 2 > ledBy(busy).size) return false;
  for (let to = idlest; to !== busy;) {
    const { partition, from } = must(reached.get(to));
    ledBy(from).delete(partition);
    ledBy(to).add(partition);
    to = from;
  }
  return true;
}
