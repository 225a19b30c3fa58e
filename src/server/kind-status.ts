/** Sessions of each kind over all partitions, for status, INFO and metrics. Answered locally. */
import type { Node } from "../node/node.ts";

export interface KindStatus {
  readonly kind: string;
  readonly closed: boolean;
  readonly active: number;
  readonly stored: number;
  readonly dead: number;
  /** Stored sessions whose time has come, and that nobody has taken. */
  readonly due: number;
  /** How long the oldest of those has waited. */
  readonly overdueMs: number;
}

export function kindStatuses({ partitions, requests }: Node): readonly KindStatus[] {
  const nowMs = requests.logTimeMs;
  const kinds = partitions[0]?.stack.sessions.read("session.kinds", {}).kinds ?? [];
  // A name that has moved to another number stands for both.
  return [...new Set(kinds.map(({ kind }) => kind))].map((kind) => {
    const closed = kinds.every((each) => each.kind !== kind || each.closed);
    const sums = { active: 0, stored: 0, dead: 0, due: 0, overdueMs: 0 };
    for (const { stack } of partitions) {
      const totals = stack.sessions.totalsOf(kind);
      for (const state of ["active", "stored", "dead"] as const) sums[state] += totals[state];
      sums.due += stack.sessions.dueCount(kind, nowMs);
      sums.overdueMs = Math.max(sums.overdueMs, nowMs - stack.sessions.nextStored([kind]));
    }
    return { kind, closed, ...sums };
  });
}
