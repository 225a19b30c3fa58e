/** Creates and compares verdicts. */
import { present } from "../../base/present.ts";
import { jsonEqual } from "../../patch/canonical.ts";
import type { PatchFailure } from "../../patch/failure.ts";
import type { Rejection, Verdict } from "../vocabulary.ts";

export const okVerdict: Verdict = { kind: "ok" };

/** The verdict for a payload that is not a valid patch, regardless of its position. */
export function malformedVerdict(reason: string): Rejection {
  return {
    kind: "rejected",
    operation: 0,
    op: "",
    path: "",
    reason: "malformed",
    text: `the payload is not a patch: ${reason}`,
  };
}

export function rejectionOf(failure: PatchFailure): Rejection {
  const { operation, op, path, reason, text, expected, actual } = failure;
  return { kind: "rejected", operation, op, path, reason, text, ...present({ expected, actual }) };
}

/** Whether two verdicts are equivalent. */
export function sameVerdict(a: Verdict, b: Verdict): boolean {
  if (a === b) return true;
  if (a.kind === "ok" || b.kind === "ok") return a.kind === b.kind;
  if (a.operation !== b.operation || a.reason !== b.reason || a.path !== b.path) return false;
  if (a.actual === undefined || b.actual === undefined) return a.actual === b.actual;
  return jsonEqual(a.actual, b.actual);
}

/** Distinguishes a rejection from a transaction. */
export function isRejection(made: { readonly id: number } | Rejection): made is Rejection {
  return "kind" in made;
}
