/** Tells the errors that fail a group's call from those that end the delivery. */
import { TrubaError } from "../../../../base/errors.ts";
import { isNodeFull, isTriedAgain } from "../../../caller.ts";
import { refusalOf } from "../../../group.ts";
import { withLibraryAdvice } from "../../../library-advice.ts";
import { Unstored } from "../../../sessions/next-operation.ts";
import { isSessionLoss } from "../../../sessions/session-keeper.ts";
import type { AtomicCall } from "./call-batch.ts";

/** The group itself is at fault, so the call fails with `cause`. */
export class AtomicFailure extends Error {}

/** The error as an {@link AtomicFailure}, if the user's operations caused it. */
export function classifyError(thrown: unknown, { type }: AtomicCall): unknown {
  const error = thrown instanceof Unstored ? thrown.cause : thrown;
  if (!(error instanceof TrubaError)) return thrown;
  const refusal = refusalOf(error);
  // The first operation is the turn or the receipt.
  const isRunLost = refusal?.index === 0 || error.code === "CLOSED" || isSessionLoss(error.code);
  if (isRunLost || isNodeFull(error) || isTriedAgain(thrown)) return thrown;
  if (refusal === undefined) return new AtomicFailure("", { cause: error });
  const text =
    type === "task"
      ? withLibraryAdvice(refusal.code, refusal.text)
      : `operation ${refusal.index - 1} was refused, nothing was applied: ${refusal.text}`;
  return new AtomicFailure("", { cause: new TrubaError(refusal.code as TrubaError["code"], text) });
}

/** The index of the operation that the node has refused, if it names one. */
export function refusedIndex(thrown: unknown): number | undefined {
  return refusalOf(thrown instanceof Unstored ? thrown.cause : thrown)?.index;
}
