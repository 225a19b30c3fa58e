/** The errors that a workflow's code catches when its work is stopped. */
import { recognizeCopies } from "../../base/realm.ts";

/** Thrown by `ctx` calls that a cancel, a stopped scope or a rollback has ended. */
export class Cancelled extends Error {
  override readonly name = "Cancelled";

  constructor(message = "the run was cancelled", options?: { readonly cause?: unknown }) {
    super(message, options);
  }
}

/** Thrown after the timeout of a step's last attempt, or of a scope once its work is undone. */
export class TimeoutError extends Error {
  override readonly name = "TimeoutError";
}

recognizeCopies(Cancelled, "Cancelled");
recognizeCopies(TimeoutError, "TimeoutError");
