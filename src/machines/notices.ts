/** Notices for holders. They are not part of the state: each replica passes them to its clients. */
import type { Notice } from "../protocol/notice.ts";
import type { Owner } from "./owner.ts";
import type { WorkCounters } from "./work-counters.ts";

/** What the machines with holders need of their partition. */
export interface MachineContext {
  /** The feature level that the partition has applied. */
  level(): number;
  readonly notices: Notices;
  readonly work: WorkCounters;
}

export class Notices {
  /** Whether holders may be connected to this replica, directly or through a gateway. */
  isWanted = false;
  /** Of the operations applied so far. The partition empties it, and a failed group cuts it. */
  readonly pending: { readonly owner: Owner; readonly notice: Notice }[] = [];

  add(owner: Owner, notice: Notice): void {
    if (this.isWanted) this.pending.push({ owner, notice });
  }
}
