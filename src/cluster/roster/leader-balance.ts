/** Distributes partition leadership evenly over the voters, with few transfers. Pure. */
import { must } from "../../base/assert.ts";

export interface LeaderChoice<Node> {
  /** The candidate that currently leads, if any. */
  readonly current: Node | undefined;
  readonly candidates: readonly Node[];
}

/** A partition whose leadership one node would pass to the next. */
interface Handover<Node> {
  readonly partition: number;
  readonly from: Node;
}

/** Returns the node that should lead each partition, minimizing the busiest node's share. */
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
 * Moves one leadership from `busy` to the least loaded reachable node, if that node leads at least
 * two fewer partitions. Uses the shortest chain of handovers, in which each intermediate node gives
 * one partition and receives one.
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
