/** What a node tells a holder, unasked, about a task or session that it holds. */
import type { Lease, SessionHandle, WaitingSignal } from "./requests.ts";

export type Notice =
  | ({ readonly type: "cancelled"; readonly queue: string } & Lease)
  | ({ readonly type: "removed" } & SessionHandle)
  /** The run that is this session has a new signal. */
  | ({ readonly type: "nudged" } & SessionHandle)
  /** `index`: the place of the signal among those that wait, from 0. */
  | ({ readonly type: "signalled"; readonly index: number } & SessionHandle & WaitingSignal);
