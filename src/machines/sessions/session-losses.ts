/**
 * Decides which sessions run alone, as `queues/operations/attempts.ts` does for tasks. A loss is a
 * delivery that ends without a word from its owner. Needs feature level 4.
 */
import { limits } from "../../base/limits.ts";
import { workerLost } from "../../protocol/reason.ts";
import { supports } from "../rule-levels.ts";
import type { SessionTables } from "./session-read.ts";
import type { SessionRow } from "./session-row.ts";

/** The last error of a session that dies of a loss. Older feature levels must store their texts. */
const causes = {
  silence: {
    released: "its owner was silent for too long",
    plain: "its worker sent no heartbeat within the silence timeout",
  },
  disconnection: {
    released: "its owner's connection ended",
    plain: workerLost,
  },
} as const;

export type SessionLoss = keyof typeof causes;

/** Returns the text for the cause. A run needs no count, because only losses add to its repeats. */
export function countLoss(
  { context, kinds, notes }: SessionTables,
  { number, kind }: SessionRow,
  loss: SessionLoss,
): string {
  if (!supports(context.level(), "isolation")) return causes[loss].released;
  if (!kinds.isWorkflow(kind)) notes.setLosses(number, (notes.losses(number) ?? 0) + 1);
  return causes[loss].plain;
}

/** As `hasOnlyOneLoss` for a task. The loss of such a delivery raises the count to 2. */
export function hasOnlyOneLoss({ context, notes }: SessionTables, { number }: SessionRow): boolean {
  return (notes.losses(number) ?? Infinity) <= 1 && supports(context.level(), "forgivenLoss");
}

/** As `runsOnce` for a task. The client that has opened a session does not use that attempt. */
export function runsOnce({ context, kinds }: SessionTables, session: SessionRow): boolean {
  const isOnly = session.repeats > 0 && kinds.of(session.kind).maxRepeats === 1;
  return isOnly && supports(context.level(), "singleAttempts");
}

/** Whether the next delivery of a stored session should run alone. */
export function isSuspect(
  { context, kinds, notes }: SessionTables,
  { number, kind, repeats }: SessionRow,
): boolean {
  if (kinds.isWorkflow(kind))
    return (
      repeats >= limits.runLossesBeforeIsolationCount && supports(context.level(), "isolation")
    );
  const losses = notes.losses(number);
  if (losses === undefined) return false;
  const { maxRepeats } = kinds.of(kind);
  return (
    losses >= limits.taskLossesBeforeIsolationCount || (maxRepeats > 0 && repeats + 1 >= maxRepeats)
  );
}
