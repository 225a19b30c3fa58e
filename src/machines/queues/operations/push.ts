/** Applies push operations. */
import { limits } from "../../../base/limits.ts";
import { dueInMs } from "../../../protocol/push-rules.ts";
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import { isReference } from "../../../values/reference.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { Moment } from "../../machine.ts";
import { type OperationReader, operationCodes } from "../../operation.ts";
import {
  type BatchOutcome,
  type ErrorOutcome,
  type PushedOutcome,
  errorOutcome,
} from "../../outcome.ts";
import { counters } from "../health/counters.ts";
import { supports } from "../../rule-levels.ts";
import { bundleNewest } from "./bundling.ts";
import { extendId, holderOf, readDedup, takeId } from "./dedup-rules.ts";
import { readInt64 } from "../rows/int64.ts";
import { keptTask, queuedTask, replaceEndedTasks } from "./key-rules.ts";
import { type NameRange, queueFor, readName } from "./queue-admin.ts";
import { priorityProblem } from "../rows/queue-rules.ts";
import { recallTask } from "./recall.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { endTask, replaced } from "./task-end.ts";
import { readLabel } from "../rows/short-text.ts";

export const pushPriority = 1;
export const pushDelay = 2;
export const pushExpiry = 4;
export const pushDedup = 8;
export const pushAt = 16;
export const pushGroup = 32;
export const pushMany = 64;
export const pushKey = 128;

/** What precedes the options of a push. */
interface PushHeader {
  readonly traceparent: Buffer | undefined;
  readonly profile: Buffer | undefined;
  readonly name: NameRange;
  readonly flags: number;
}

/** The options of a push. A time that was not specified is 0. */
interface Push {
  readonly priority: Int64;
  readonly delayMs: number;
  readonly expiryMs: number;
  readonly atMs: number;
  group: Buffer | undefined;
}

/** What the tasks of one operation have in common. */
interface NewTasks {
  readonly queue: QueueState;
  readonly push: Push;
  readonly timestamp: number;
  readonly profile: Buffer | undefined;
  readonly traceparent?: Buffer | undefined;
  readonly key?: Buffer | undefined;
  /** The task waits for the end of a leased task with its key. */
  readonly isBlocked?: boolean;
  readonly isForRun?: boolean;
}

/**
 * Body: [u8 0, profile], name, u8 flags as above, [i64 priority], [f64 delay ms], [f64 expiry ms],
 * [f64 moment ms], [group], [dedup id], [u8 1 to replace, key], payload. `short-text.ts` has the
 * layout of the texts, and {@link readDedup} that of the id.
 *
 * Instead of the payload, a bulk push has u16 count, u32 bytes of the largest payload, and each
 * payload after its u32 length. Its tasks get consecutive operation numbers.
 * With the code `queuePushTraced` the body begins with u8 bytes and the traceparent.
 */
export function pushTask(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
  traceparentOfRun?: Buffer,
): PushedOutcome | ErrorOutcome {
  const { traceparent = traceparentOfRun, profile, name, flags } = readPushHeader(operation);
  const push = readPush(operation, flags);
  const tooLate = expiryError(tables, moment, push);
  if (tooLate !== undefined) return tooLate;
  const id = (flags & pushDedup) === 0 ? undefined : readDedup(operation);
  const hasKey = (flags & pushKey) !== 0;
  const replaces = hasKey && operation.u8() === 1;
  const key = hasKey ? readLabel(operation) : undefined;
  const { at, end } = operation;
  const queue = queueFor(tables, moment, name);
  if ("kind" in queue) return queue;
  const { number, timestamp } = moment;
  // A plain id is checked before the key, and one with a rule after it.
  const earlier = id && id.rule === undefined ? holderOf(tables, moment, queue, id) : undefined;
  if (earlier !== undefined) return { kind: "pushed", task: earlier.task, duplicate: true };
  const queued = key === undefined ? 0 : queuedTask(tables, moment, queue, key);
  const running = key === undefined ? 0 : tables.keys.leased(queue.number, key);
  const kept = key === undefined ? 0 : keptTask(tables, moment, queue, key);
  if (!replaces && (queued || running || kept) !== 0)
    return { kind: "pushed", task: queued || running || kept, duplicate: true };
  const holder = id?.rule && holderOf(tables, moment, queue, id);
  if (id !== undefined && holder?.isReplaced === false) {
    extendId(tables, moment, queue, id, holder);
    return { kind: "pushed", task: holder.task, duplicate: true };
  }
  const isBulk = (flags & pushMany) !== 0;
  const count = isBulk ? operation.u16() : 1;
  const refused = pushError(
    queue,
    push,
    isBulk ? operation.u32() : end - at,
    queued === 0 && holder === undefined ? count : 0,
  );
  if (refused !== undefined) return refused;
  if (id !== undefined) takeId(tables, { number, timestamp }, queue, id, holder);
  if (replaces && key !== undefined) replaceEndedTasks(tables, moment, queue, key);
  if (running !== 0) recallTask(tables, queue, running);
  const tasks = {
    queue,
    push,
    timestamp,
    traceparent,
    key,
    profile,
    isBlocked: running !== 0,
    isForRun: operation.code === operationCodes.queuePushForRun,
  };
  for (let task = number; task < number + count; task++)
    addTask(tables, tasks, task, operation.bytes(isBulk ? operation.u32() : end - at));
  moment.number += count - 1;
  // Only now, so that the queue does not report that it is empty.
  if (queued !== 0) endTask(tables, moment, queued, replaced);
  if (holder !== undefined && holder.task !== queued)
    endTask(tables, moment, holder.task, replaced);
  recordAdded(tables, moment, queue, number, count);
  return { kind: "pushed", task: number, duplicate: false };
}

/**
 * Body: as a bulk push without a dedup id. Each payload is accepted or refused on its own. If the
 * group is empty, each payload's length follows a group of its own.
 */
export function pushBatch(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): BatchOutcome | ErrorOutcome {
  const { profile, name, flags } = readPushHeader(operation);
  const push = readPush(operation, flags);
  const queue = expiryError(tables, moment, push) ?? queueFor(tables, moment, name);
  if ("kind" in queue) return queue;
  const refused = priorityError(queue, push.priority);
  if (refused !== undefined) return refused;
  const { number, timestamp } = moment;
  const tasks = { queue, push, timestamp, profile };
  const payloadsCount = operation.u16();
  const limit = payloadLimit(queue);
  const maxPayloadBytes = operation.u32() > limit ? limit : undefined;
  const hasOwnGroups = push.group?.length === 0;
  let count = 0;
  let full: string | undefined;
  for (let i = 0; i < payloadsCount && full === undefined; i++) {
    if (hasOwnGroups) push.group = readLabel(operation);
    const payload = operation.bytes(operation.u32());
    if (payload.length > limit) continue;
    full = fullError(queue, push.group, 1)?.text;
    if (full === undefined) addTask(tables, tasks, number + count++, payload);
  }
  if (count > 0) {
    moment.number += count - 1;
    recordAdded(tables, moment, queue, number, count);
  }
  return { kind: "batch", task: number, count, maxPayloadBytes, full };
}

export function readPushHeader(operation: OperationReader): PushHeader {
  const isTraced = operation.code === operationCodes.queuePushTraced;
  return {
    traceparent: isTraced ? operation.bytes(operation.u8()) : undefined,
    profile: readProfile(operation),
    name: readName(operation),
    flags: operation.u8(),
  };
}

function readPush(operation: OperationReader, flags: number): Push {
  return {
    priority: (flags & pushPriority) === 0 ? 0 : readInt64(operation),
    delayMs: (flags & pushDelay) === 0 ? 0 : operation.f64(),
    expiryMs: (flags & pushExpiry) === 0 ? 0 : operation.f64(),
    atMs: (flags & pushAt) === 0 ? 0 : operation.f64(),
    group: (flags & pushGroup) === 0 ? undefined : operation.bytes(operation.u8()),
  };
}

function expiryError(tables: QueueTables, moment: Moment, push: Push): ErrorOutcome | undefined {
  if (push.expiryMs === 0) return undefined;
  const waitMs = dueInMs(push, moment.timestamp);
  if (!expiresFirst(tables, push.expiryMs, waitMs)) return undefined;
  return storedRefusal("earlyExpiry", push.expiryMs, waitMs);
}

function addTask(tables: QueueTables, tasks: NewTasks, task: number, payload: Buffer): void {
  const { queue, push, timestamp, traceparent, key, profile } = tasks;
  if (push.atMs > 0) tables.deliveries.putUntil(task, 0, push.atMs);
  else if (push.delayMs > 0) tables.deliveries.putDelayed(task, 0, timestamp + push.delayMs);
  if (tasks.isBlocked === true) tables.deliveries.block(task);
  const row = {
    number: task,
    queue: queue.number,
    priority: push.priority,
    pushedAtMs: timestamp,
    expiresAtMs: push.expiryMs === 0 ? 0 : timestamp + push.expiryMs,
    origin: undefined,
    group: push.group,
    traceparent,
    key,
    profile,
  };
  const isNeededSoon = queue.payloadBytes < limits.valueCachedQueueBytes;
  const stored = tables.context.values.toStore(payload, isNeededSoon);
  tables.tasks.put(row, stored);
  // The task of a run gets its reply address only after this push.
  if (isReference(stored) && tasks.isForRun !== true) bundleNewest(tables, queue, row);
}

function recordAdded(
  tables: QueueTables,
  { seed }: Moment,
  queue: QueueState,
  firstTask: number,
  count: number,
): void {
  if (!tables.salts.isOpen && supports(tables.context.level(), "taskUids"))
    tables.salts.open({ firstTask, salt: seed });
  tables.context.work.tasks.added += count;
  tables.meter.count(queue, counters.added, count);
}

/** All flags are in use. A zero can mark the profile, because the name of a queue is never empty. */
function readProfile(operation: OperationReader): Buffer | undefined {
  if (operation.buffer[operation.at] !== 0) return undefined;
  operation.skip(1);
  return readLabel(operation);
}

/** Whether to refuse a task that expires in `leftMs` and is due in `waitMs` (Q72). */
export function expiresFirst(tables: QueueTables, leftMs: number, waitMs: number): boolean {
  return leftMs <= waitMs && supports(tables.context.level(), "earlyExpiryCheck");
}

/** Returns an error if the queue cannot accept `count` more tasks, otherwise `undefined`. */
export function pushError(
  queue: QueueState,
  { priority, group }: Pick<Push, "priority" | "group">,
  payloadBytes: number,
  count: number,
): ErrorOutcome | undefined {
  return (
    payloadError(queue, payloadBytes) ??
    priorityError(queue, priority) ??
    fullError(queue, group, count)
  );
}

export function payloadError(queue: QueueState, payloadBytes: number): ErrorOutcome | undefined {
  const maxPayloadBytes = payloadLimit(queue);
  if (payloadBytes <= maxPayloadBytes) return undefined;
  return errorOutcome(
    "PAYLOADTOOLARGE",
    `payload is ${payloadBytes} bytes; queue "${queue.name}" allows ${maxPayloadBytes}`,
  );
}

function payloadLimit({ rules }: QueueState): number {
  return rules.maxPayloadBytes ?? limits.valueMaxBytes;
}

function fullError(
  queue: QueueState,
  group: Buffer | undefined,
  count: number,
): ErrorOutcome | undefined {
  const { rules, name } = queue;
  if (group !== undefined && (queue.groups?.count ?? 0) >= limits.taskGroupsMaxCount)
    return errorOutcome(
      "QUEUEFULL",
      `queue "${name}" has tasks in ${limits.taskGroupsMaxCount} groups, the limit`,
    );
  if (rules.maxSize === null || count === 0 || queue.size + count <= rules.maxSize)
    return undefined;
  const more = count === 1 ? "" : ` and no room for ${count} more`;
  return errorOutcome(
    "QUEUEFULL",
    `queue "${name}" has ${queue.size} tasks${more}; its greatest size is ${rules.maxSize}`,
  );
}

export function priorityError(
  { rules, name }: QueueState,
  priority: Int64,
): ErrorOutcome | undefined {
  const why = priorityProblem(rules, priority);
  if (why === undefined) return undefined;
  const text = `priority ${priority} does not go into queue "${name}": ${why}`;
  return errorOutcome("PRIORITYOUTOFRANGE", text);
}
