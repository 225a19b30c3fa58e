/**
 * Ranks operations by how much data they can add. A node that is low on disk space or memory uses
 * this rank to decide which operations to reject.
 */
import type { Effect } from "../protocol/verbs/verb-facts.ts";
import { type Operation, effectOfCode } from "./operation.ts";

export const growthRanks = {
  /** Removes data or helps to drain it, and does not grow with a client's payload. */
  none: 0,
  /** Changes settings or members, which are limited in number. A worker may need this to start. */
  settings: 1,
  /** Has a payload, but completes work that is already in progress. */
  finishing: 2,
  data: 3,
} as const;

export type Growth = (typeof growthRanks)[keyof typeof growthRanks];

const ranks: Readonly<Record<Effect, Growth>> = {
  none: growthRanks.none,
  drains: growthRanks.none,
  settles: growthRanks.none,
  configures: growthRanks.settings,
  informs: growthRanks.finishing,
  advances: growthRanks.finishing,
  adds: growthRanks.data,
};

export function growthOf(code: number): Growth {
  return ranks[effectOfCode(code)];
}

export function growthOfOperation({ code, growth }: Pick<Operation, "code" | "growth">): Growth {
  return growth ?? growthOf(code);
}

/** A group that settles a task, or advances a session or run, may add data to finish that work. */
export function growthOfAtomic(operations: Iterable<Pick<Operation, "code" | "growth">>): Growth {
  let highest: Growth = growthRanks.none;
  let settles = false;
  for (const operation of operations) {
    if (growthOfOperation(operation) > highest) highest = growthOfOperation(operation);
    const effect = effectOfCode(operation.code);
    settles ||= effect === "settles" || effect === "advances";
  }
  return settles && highest === growthRanks.data ? growthRanks.finishing : highest;
}
