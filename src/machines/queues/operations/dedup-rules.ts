/** What a push does with its deduplication id, with or without a rule of its own (Q83 to Q85). */
import { must } from "../../../base/assert.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import type { DedupId } from "../rows/dedup-rows.ts";
import { delayed, leased } from "../rows/delivery-row.ts";

/** No id in an operation has this length. */
export const dedupRuleMark = 255;
export const dedupExtend = 1;
export const dedupReplace = 2;

interface Dedup extends DedupId {
  /** Without a rule, the queue's window applies. */
  readonly rule: { readonly flags: number; readonly forMs: number } | undefined;
}

/** The task that has an id, and what a further push does to it. */
interface Holder {
  readonly task: number;
  readonly endMs: number;
  readonly isReplaced: boolean;
}

/** Reads [u8 mark, u8 flags as above, f64 ms or Infinity until the task ends], u8 length, id. */
export function readDedup(operation: OperationReader): Dedup | undefined {
  const first = operation.u8();
  const rule =
    first === dedupRuleMark ? { flags: operation.u8(), forMs: operation.f64() } : undefined;
  const bytes = rule === undefined ? first : operation.u8();
  if (bytes === 0) return undefined;
  return { source: operation.buffer, start: operation.skip(bytes), bytes, rule };
}

/** Returns `undefined` if the id is free. */
export function holderOf(
  tables: QueueTables,
  { timestamp }: Moment,
  queue: QueueState,
  id: Dedup,
): Holder | undefined {
  const { dedup, tasks, deliveries } = tables;
  const found = dedup.find(queue.number, id, timestamp);
  if (found === 0) return undefined;
  const task = dedup.taskOf(found);
  const endMs = dedup.endOf(found);
  if (endMs === Infinity && hasExpired(tables, queue, task, timestamp)) return undefined;
  const isReplaced =
    ((id.rule?.flags ?? 0) & dedupReplace) !== 0 &&
    deliveries.stateAt(deliveries.find(task)) === delayed &&
    tasks.queueOf(tasks.find(task)) === queue.number;
  return { task, endMs, isReplaced };
}

/** For a push that adds nothing. One that has failed to replace the task does not extend its id. */
export function extendId(
  { dedup }: QueueTables,
  { timestamp }: Moment,
  queue: QueueState,
  id: Dedup,
  { task }: Holder,
): void {
  if (id.rule?.flags === dedupExtend)
    dedup.put(queue.number, id, { task, endMs: timestamp + id.rule.forMs, isTied: true });
}

/** Gives the id to the task that is being pushed. */
export function takeId(
  { dedup }: QueueTables,
  { number: task, timestamp }: Pick<Moment, "number" | "timestamp">,
  queue: QueueState,
  id: Dedup,
  replaced: Holder | undefined,
): void {
  const forMs = id.rule?.forMs ?? queue.rules.dedupMs;
  const keepsTime = replaced !== undefined && id.rule?.flags === dedupReplace && forMs < Infinity;
  const endMs = keepsTime ? replaced.endMs : timestamp + forMs;
  if (forMs > 0) dedup.put(queue.number, id, { task, endMs, isTied: id.rule !== undefined });
}

/** An expired task will never run, so it keeps no other task out while it awaits its removal. */
function hasExpired(
  { tasks, deliveries }: QueueTables,
  queue: QueueState,
  number: number,
  nowMs: number,
): boolean {
  const task = tasks.find(number);
  const expiry = task === 0 ? must(queue.bundledTask(number)).expiresAtMs : tasks.expiresAtMs(task);
  return expiry !== 0 && expiry <= nowMs && deliveries.stateAt(deliveries.find(number)) !== leased;
}
