/**
 * Ends the reservations that no worker has reclaimed (see `machines/owner.ts`). The leader counts
 * its own ticks instead of log time, and a new leader starts from zero. So workers get the whole
 * grace period after the partition serves again, however long it was down.
 */
import { limits } from "../base/limits.ts";
import { type Owner, isOrderlyReservation } from "../machines/owner.ts";
import { type OwnOperation, closed, disconnected } from "./own-operations.ts";

/** The first tick may follow a reservation immediately, so it does not count. */
const graceTicks = limits.reclaimGraceMs / 1_000 + 1;

export class ReservationExpiry {
  /** The number of ticks that each reservation has lasted, by its `incarnation`. */
  #ticks = new Map<number, number>();

  /** Called every second. Returns the operations that release the overdue reservations. */
  tick(reservations: readonly Owner[]): OwnOperation[] {
    const before = this.#ticks;
    this.#ticks = new Map(
      reservations.map(({ incarnation }) => [incarnation, (before.get(incarnation) ?? 0) + 1]),
    );
    return reservations
      .filter(({ incarnation }) => this.#ticks.get(incarnation) === graceTicks)
      .map((owner) => (isOrderlyReservation(owner) ? closed(owner) : disconnected(owner)));
  }
}
