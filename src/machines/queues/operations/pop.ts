/** The pop operation, which leases waiting tasks to a consumer. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { DeliveredTask } from "../../../protocol/verbs/requests.ts";
import { doubledLeaseMs } from "../../lease-length.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import { type Owner, readOwner } from "../../owner.ts";
import type { ErrorOutcome, TasksOutcome } from "../../outcome.ts";
import { supports } from "../../rule-levels.ts";
import { deliveryFlags, hasOnlyOneLoss, survivedLosses } from "./attempts.ts";
import { openBundle } from "./bundling.ts";
import { nextTask } from "./failure-credit.ts";
import { queueFor, readName } from "./queue-admin.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import type { LeaseOrigin } from "../rows/delivery-row.ts";
import { endTask, expired } from "./task-end.ts";

interface LeaseTerms {
  readonly lease: number;
  readonly leaseMs: number;
  readonly nowMs: number;
  readonly owner: Owner;
  readonly origin: LeaseOrigin | undefined;
}

/** Added to the count if the owner is followed by u16 bytes and the name of its worker. */
export const popNamed = 0x8000;
/** Added to the count if tasks that must run alone are delivered provisionally. */
export const popIsolates = 0x4000;
/** Added to the count if the leases outlast their owner. */
export const popOutlasts = 0x2000;
/** Added to the count if a task that a loss would make dead is provisional until it begins. */
export const popConfirms = 0x1000;
const popFlags = popNamed | popIsolates | popOutlasts | popConfirms;

/**
 * Body: name, u16 count, f64 lease ms (0 = the queue's default), owner, [u16 number of tasks that
 * the consumer can start immediately; default all], [u32 payload bytes up to which a cautious
 * pop prefetches].
 */
export function popTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): TasksOutcome | ErrorOutcome {
  const queue = queueFor(tables, moment, readName(operation));
  if ("kind" in queue) return queue;
  const asked = operation.u16();
  const count = Math.min(asked & ~popFlags, tables.allowance(queue));
  const leaseMs = operation.f64();
  const owner = readOwner(operation);
  const worker = (asked & popNamed) === 0 ? undefined : operation.bytes(operation.u16());
  const startable = operation.at < operation.end ? operation.u16() : count;
  const cautiousBytes = operation.at < operation.end ? operation.u32() : undefined;
  const tasks: DeliveredTask[] = [];
  const terms = {
    lease: moment.number,
    leaseMs: leaseMs === 0 ? queue.rules.leaseMs : leaseMs,
    nowMs: moment.timestamp,
    owner,
    origin: supports(tables.context.level(), "leaseOrigins")
      ? { sinceMs: moment.timestamp, worker, outlastsOwner: (asked & popOutlasts) !== 0 }
      : undefined,
  };
  let bytes = 0;
  let dropped = 0;
  while (tasks.length < count && dropped < limits.sweepMaxRows) {
    const number = nextTask(tables, queue, moment.timestamp);
    if (number === 0) break;
    const task = tables.tasks.find(number);
    const expiry = tables.tasks.expiresAtMs(task);
    if (expiry !== 0 && expiry <= moment.timestamp) {
      openBundle(tables, number);
      endTask(tables, moment, number, expired);
      dropped++;
      continue;
    }
    bytes += tables.tasks.payloadBytes(task);
    if (tasks.length > 0 && bytes > limits.takeMaxBytes) break;
    if (tasks.length >= startable) {
      const isAllowed =
        cautiousBytes === undefined
          ? mayPrefetch(tables, queue, number)
          : bytes <= cautiousBytes && mayPrefetchCautiously(tables, queue, number);
      if (!isAllowed) break;
    }
    openBundle(tables, number);
    let flags = deliveryFlags(tables, queue, number);
    const awaitsBegin = (asked & popConfirms) !== 0 && survivedLosses(tables, queue, number) === 0;
    // A new operation number places the group after all tasks that are currently waiting.
    if (queue.rules.groupConcurrency !== null && tables.tasks.isGrouped(task))
      tables.turns.put(task, ++moment.number);
    const delivered = leaseTask(tables, number, task, terms);
    tables.meter.delivered(queue, number, delivered.pushedAtMs);
    if (expiry !== 0 && supports(tables.context.level(), "recalls"))
      Object.assign(delivered, { expiresAtMs: expiry });
    if (flags?.alone === true && (asked & popIsolates) !== 0) {
      flags.provisional = true;
      if (hasOnlyOneLoss(tables, number)) delete flags.alone;
    } else if (awaitsBegin) flags = { ...flags, provisional: true, awaitsBegin };
    if (flags?.provisional) tables.notes.set(number, { provisionalLease: terms.lease });
    if (flags !== undefined) Object.assign(delivered, flags);
    delivered.uid = tables.idempotencyKeyOf(queue, number, delivered.pushedAtMs);
    tasks.push(delivered);
    if (queue.rules.keepValues) tables.notes.setStart(number, moment.timestamp);
  }
  if (tasks.length > 0) tables.breakers.delivered(queue.number, moment.timestamp);
  if (queue.rules.rate !== null && tasks.length > 0) {
    const untilMs = moment.timestamp + queue.rules.ratePeriodMs;
    tables.rates.put({ lease: terms.lease, queue: queue.number, count: tasks.length, untilMs });
  }
  if (!tables.context.answers.mustWait) return { kind: "tasks", tasks };
  readAhead(tables, queue);
  const { rate, ratePeriodMs } = queue.rules;
  const intervalMs = rate === null ? 0 : ratePeriodMs / rate;
  return { kind: "tasks", tasks, source: { queue: queue.name, intervalMs } };
}

/** Starts reading the next payloads, so that they share this pop's read. */
function readAhead({ tasks, context }: QueueTables, queue: QueueState): void {
  let bytes = 0;
  queue.walkWaiting(0, Infinity, (number) => {
    const task = tasks.find(number);
    const payload = task === 0 ? must(queue.bundledTask(number)).payload : tasks.payload(task);
    bytes += payload.length;
    return context.answers.maybeReadAhead(payload) && bytes < limits.valueReadAheadBytes;
  });
}

/**
 * If a holder dies, its prefetched tasks use up an attempt although no handler has seen them. So
 * only a first delivery is prefetched, and only if the queue allows a second one.
 */
export function mayPrefetch(tables: QueueTables, queue: QueueState, number: number): boolean {
  const { deliveries, notes } = tables;
  return (
    deliveries.deliveriesAt(deliveries.find(number)) === 0 &&
    notes.lossesOf(number).losses === 0 &&
    survivedLosses(tables, queue, number) > 0
  );
}

/**
 * A default worker holds many tasks, so one crash must not bring them all to their last attempt.
 * Nor may they use up a limit that is meant for running tasks.
 */
function mayPrefetchCautiously(tables: QueueTables, queue: QueueState, number: number): boolean {
  return (
    queue.rules.rate === null &&
    queue.rules.concurrency === null &&
    tables.notes.lossesOf(number).losses === 0 &&
    survivedLosses(tables, queue, number) >= 2
  );
}

function leaseTask(
  tables: QueueTables,
  number: number,
  task: number,
  { lease, leaseMs: askedMs, nowMs, owner, origin }: LeaseTerms,
): DeliveredTask & { uid?: string } {
  const leaseMs = doubledLeaseMs(askedMs, tables.notes.endLapse(number));
  const leaseEndsAtMs = nowMs + leaseMs;
  const deliveries = tables.deliveries.deliveriesAt(tables.deliveries.find(number)) + 1;
  tables.deliveries.putLeased(number, deliveries, leaseEndsAtMs, lease, owner, origin);
  const delivered = {
    task: number,
    lease,
    priority: tables.tasks.priorityOf(task),
    deliveries,
    pushedAtMs: tables.tasks.pushedAtMs(task),
    leaseEndsAtMs,
    payload: tables.context.answers.copy(tables.tasks.payload(task), "task", number),
    // This field stays after the older ones, because RESP2 returns fields as an ordered list.
    leaseMs,
  };
  if (!tables.tasks.isPlain(task)) Object.assign(delivered, tables.tasks.labelsOf(task));
  if (!tables.replies.has(number)) return delivered;
  return Object.assign(delivered, { idempotencyKey: tables.replies.idempotencyKeyOf(number) });
}
