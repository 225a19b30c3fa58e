/** Notices for the holders on this node. They are not part of the state: other replicas differ. */
import type { Notice } from "../protocol/notice.ts";
import type { Owner } from "./owner.ts";

/** What the machines with holders need of their partition. */
export interface MachineContext {
  /** The feature level that the partition has applied. */
  level(): number;
  readonly notices: Notices;
}

export class Notices {
  /** The run of this node; 0 = no holder is connected to this replica. */
  run = 0;
  /** Of the operations applied so far. The partition empties it, and a failed group cuts it. */
  readonly pending: { readonly owner: Owner; readonly notice: Notice }[] = [];

  add(owner: Owner, notice: Notice): void {
    if (this.run !== 0 && owner.run === this.run) this.pending.push({ owner, notice });
  }
}
