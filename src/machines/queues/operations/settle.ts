/** Applies ack, nack, extend, reclaim, check and progress, each to deliveries by task and lease. */
import { must } from "../../../base/assert.ts";
import type { Lease } from "../../../protocol/verbs/requests.ts";
import { f64, list, struct, u16 } from "../../layout.ts";
import { doubledLeaseMs } from "../../lease-length.ts";
import type { Moment } from "../../machine.ts";
import { type OperationReader, operationCodes } from "../../operation.ts";
import {
  type ErrorOutcome,
  type QueueOutcome,
  type SettledOutcome,
  errorOutcome,
} from "../../outcome.ts";
import { type Owner, readOwner } from "../../owner.ts";
import { earnCredit } from "./failure-credit.ts";
import { giveBack } from "./give-back.ts";
import { heldDelivery, heldOrResumed } from "./late-holder.ts";
import { type NameRange, isMissingDefault, nameText, noQueue, readName } from "./queue-admin.ts";
import { wasPurged } from "./recall.ts";
import type { QueueTables } from "../queue-tables.ts";
import { announce, done, dropTask, endTask, purged } from "./task-end.ts";
import { type Nack, withBackoff } from "./task-backoff.ts";

export const nackUncounted = 1;
export const nackDead = 2;
export const nackReason = 4;
export const nackStack = 8;
export const nackTraits = 16;
/** The delay of 0 was given, so no back-off applies. */
export const nackAtOnce = 32;
export const nackUnstarted = 64;

/** What precedes the leases in an operation. Each code has only some of it. */
interface SettleHeader {
  readonly name: NameRange;
  readonly nack: Nack | undefined;
  /** A result or a progress. */
  readonly detail: Buffer | undefined;
  readonly leaseMs: number;
  readonly owner: Owner | undefined;
}

/** {@link settleTasks} reads them in place, to spare an object for each task. */
export const leasesLayout = list(u16, struct<Lease>({ task: f64, lease: f64 }));

/**
 * Body: name, then
 *
 *     nack      u8 flags as above, f64 delay ms, [u32 bytes, reason], [u32 bytes, stack],
 *               [u32 bytes, traits]
 *     result    u32 bytes, result (for an ack with a result)
 *     progress  u32 bytes, progress
 *     extend    f64 lease ms, 0 = the queue's default
 *     reclaim   the new owner
 *     all       `leasesLayout`
 *     results   after each pair: u32 bytes, result
 *     extend    [u8 1: provisional deliveries begin]
 */
export function settleTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): SettledOutcome | ErrorOutcome {
  const { code } = operation;
  const header = readSettleHeader(operation);
  const { name, nack: options, leaseMs, owner } = header;
  const queue = tables.find(name.source, name.start, name.bytes);
  if (queue === undefined && !isMissingDefault(tables, name)) return noQueue(nameText(name));
  let { detail } = header;
  const askedMs =
    code === operationCodes.queueExtend && queue !== undefined ? leaseMs || queue.rules.leaseMs : 0;
  let shortestMs: number | undefined;
  const count = operation.u16();
  const begins = code === operationCodes.queueExtend && operation.at + count * 16 < operation.end;
  const hasResult = code === operationCodes.queueResult || code === operationCodes.queueResults;
  const succeeds = code === operationCodes.queueAck || hasResult;
  const earnsCredit = tables.breakers.count > 0 && succeeds;
  const endsDelivery = succeeds || options !== undefined;
  const lost: number[] = [];
  // A notice does not reach a holder that has no connection.
  const reportsStops = tables.replies.stopDeadlines.size > 0 && code !== operationCodes.queueCheck;
  let stopping: number[] | undefined;
  for (let i = 0; i < count; i++) {
    const number = operation.f64();
    const lease = operation.f64();
    if (code === operationCodes.queueResults) detail = operation.bytes(operation.u32());
    const task = tables.tasks.find(number);
    const isOwn = task !== 0 && tables.tasks.queueOf(task) === queue?.number;
    const delivery = isOwn ? heldOrResumed(tables, moment, number, lease, endsDelivery) : 0;
    if (delivery !== 0 && earnsCredit) earnCredit(tables, must(queue), number);
    if (delivery !== 0 && begins) tables.notes.maybeEndProvisional(number, lease);
    if (delivery === 0) lost.push(number);
    else if (code === operationCodes.queueAck) endTask(tables, moment, number, done, task);
    else if (options?.unstarted === true && wasPurged(must(queue), number, lease))
      dropTask(tables, moment, number, purged);
    else if (options !== undefined)
      giveBack(tables, moment, number, withBackoff(tables, moment, number, options));
    else if (code === operationCodes.queueExtend) {
      const expiries = leaseMs === 0 ? tables.notes.expiriesOf(number) : 0;
      const lengthMs = doubledLeaseMs(askedMs, expiries);
      shortestMs = Math.min(shortestMs ?? lengthMs, lengthMs);
      tables.deliveries.putExtended(delivery, moment.timestamp + lengthMs);
    } else if (owner !== undefined) tables.deliveries.putOwner(delivery, owner);
    else if (hasResult) endTask(tables, moment, number, { type: "done", detail });
    else if (detail !== undefined) {
      tables.meter.progressed(must(queue));
      tables.notes.set(number, { progress: detail.toString("utf8") });
      announce(tables, moment, must(queue), number, { type: "progress", detail });
    }
    if (reportsStops && delivery !== 0 && tables.replies.stopOf(number))
      (stopping ??= []).push(number);
  }
  if (count === 1 && lost.length === 1)
    return errorOutcome("LEASELOST", leaseLostText(must(lost[0])));
  const leaseEndsAtMs = askedMs === 0 ? 0 : moment.timestamp + (shortestMs ?? askedMs);
  const outcome = { kind: "settled", settled: count - lost.length, lost, leaseEndsAtMs } as const;
  return stopping === undefined ? outcome : { ...outcome, stopping };
}

export function leaseLostText(task: number): string {
  return `the lease of task ${task} does not hold`;
}

export function readSettleHeader(operation: OperationReader): SettleHeader {
  const { code } = operation;
  const hasDetail = code === operationCodes.queueResult || code === operationCodes.queueProgress;
  return {
    name: readName(operation),
    nack: code === operationCodes.queueNack ? readNack(operation) : undefined,
    detail: hasDetail ? operation.bytes(operation.u32()) : undefined,
    leaseMs: code === operationCodes.queueExtend ? operation.f64() : 0,
    owner: code === operationCodes.queueReclaim ? readOwner(operation) : undefined,
  };
}

/** See `damaged-items.ts`. No consumer of a dead-letter queue could read the task either. */
export function failDamagedTask(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome {
  const number = operation.f64();
  const changed = heldDelivery(tables, number, operation.f64()) !== 0;
  const reason = operation.buffer.toString("utf8", operation.at, operation.end);
  if (changed)
    giveBack(tables, moment, number, {
      delayMs: 0,
      uncounted: false,
      dead: true,
      stays: true,
      reason,
    });
  return { kind: "queue", changed };
}

function readNack(operation: OperationReader): Nack {
  const flags = operation.u8();
  const text = (flag: number): string | undefined =>
    (flags & flag) === 0 ? undefined : operation.bytes(operation.u32()).toString("utf8");
  return {
    uncounted: (flags & (nackUncounted | nackUnstarted)) !== 0,
    unstarted: (flags & nackUnstarted) !== 0,
    dead: (flags & nackDead) !== 0,
    isAtOnce: (flags & nackAtOnce) !== 0,
    delayMs: operation.f64(),
    reason: text(nackReason),
    stack: text(nackStack),
    traits: text(nackTraits),
  };
}
