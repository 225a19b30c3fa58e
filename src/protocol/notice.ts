/** A notification that a node pushes to a client about a task or session that the client holds. */
import type { Lease, SessionHandle, WaitingSignal } from "./verbs/requests.ts";

/** Asks for the return of the queue's tasks that have not begun, or only of `tasks`. */
interface Recall {
  readonly type: "recalled";
  readonly queue: string;
  readonly tasks?: readonly number[];
}

export type Notice =
  | ({ readonly type: "cancelled"; readonly queue: string } & Lease)
  /** The task's run asks its handler to end. The lease holds, so that a result still counts. */
  | ({ readonly type: "stopping"; readonly queue: string } & Lease)
  | Recall
  /** A renewal is missing. The client gets no further work until it sends a request. */
  | { readonly type: "late" }
  | ({ readonly type: "removed" } & SessionHandle)
  /** The workflow run behind this session has received a new signal. */
  | ({ readonly type: "nudged" } & SessionHandle)
  /** `index` is the signal's zero-based position among the pending signals. */
  | ({ readonly type: "signalled"; readonly index: number } & SessionHandle & WaitingSignal);
