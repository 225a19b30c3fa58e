/**
 * A delivery *lapses* when the node ends it without a word from its holder, who may still be
 * working. Until the task is delivered again, any request with that lease resumes the delivery.
 */
import { doubledLeaseMs } from "../../lease-length.ts";
import type { Moment } from "../../machine.ts";
import { detached } from "../../owner.ts";
import type { QueueTables } from "../queue-tables.ts";
import { leased, waiting } from "../rows/delivery-row.ts";
import type { LapsedDelivery } from "../rows/note-rows.ts";

/** Call it before the delivery's loss is counted. After an expiry, its connection may still exist. */
export function lapsedDelivery(
  { deliveries, notes }: QueueTables,
  number: number,
  isExpiry: boolean,
): LapsedDelivery {
  const delivery = deliveries.find(number);
  const origin = deliveries.leaseOriginAt(delivery);
  const { losses, lossesInRow } = notes.lossesOf(number);
  return {
    lease: deliveries.leaseAt(delivery),
    deliveries: deliveries.deliveriesAt(delivery),
    owner: isExpiry && deliveries.isHeld(delivery) ? deliveries.ownerAt(delivery) : detached,
    origin: origin && { ...origin, worker: origin.worker?.toString() },
    before: { losses, lossesInRow },
  };
}

/**
 * Returns the task's delivery row if it is held under this lease, perhaps again; otherwise 0. A
 * request that ends the delivery is accepted even if other tasks have used up the queue's limits.
 */
export function heldOrResumed(
  tables: QueueTables,
  moment: Moment,
  number: number,
  lease: number,
  endsDelivery: boolean,
): number {
  const held = heldDelivery(tables, number, lease);
  if (held !== 0) return held;
  const { deliveries, notes } = tables;
  const lapsed = notes.lapsedOf(number);
  if (lapsed?.lease !== lease || deliveries.stateAt(deliveries.find(number)) !== waiting) return 0;
  const queue = tables.queueOf(tables.tasks.find(number));
  const isAtLimit =
    queue.count(leased) >= (queue.rules.concurrency ?? Infinity) ||
    (queue.groups?.blockerOf(number) ?? 0) !== 0;
  if (isAtLimit && !endsDelivery) return 0;
  notes.set(number, { lapsed: undefined, ...lapsed.before });
  tables.meter.forget(queue, number);
  const endsAtMs = moment.timestamp + doubledLeaseMs(queue.rules.leaseMs, notes.expiriesOf(number));
  const origin = lapsed.origin && { ...lapsed.origin, worker: bytesOf(lapsed.origin.worker) };
  deliveries.putLeased(number, lapsed.deliveries, endsAtMs, lease, lapsed.owner, origin);
  return deliveries.find(number);
}

/** Returns the task's delivery row if the task is currently held under this lease, otherwise 0. */
export function heldDelivery({ deliveries }: QueueTables, number: number, lease: number): number {
  const delivery = deliveries.find(number);
  if (delivery === 0 || deliveries.stateAt(delivery) !== leased) return 0;
  return deliveries.leaseAt(delivery) === lease ? delivery : 0;
}

function bytesOf(text: string | undefined): Buffer | undefined {
  return text === undefined ? undefined : Buffer.from(text);
}
