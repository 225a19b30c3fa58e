/** The error that a workflow's code catches when its run is cancelled. */
import { recognizeCopies } from "../../base/realm.ts";

/** Thrown by `ctx` calls in a cancelled run. Completed steps are undone when the code ends. */
export class Cancelled extends Error {
  override readonly name = "Cancelled";

  constructor() {
    super("the run was cancelled");
  }
}

recognizeCopies(Cancelled, "Cancelled");
