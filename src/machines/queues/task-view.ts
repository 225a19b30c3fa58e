/** A task or an event as reads report it. Views share no memory with the tables. */
import { assert, must } from "../../base/assert.ts";
import { present, without } from "../../base/present.ts";
import type { PeekedTask, QueueEvent, ResponseOf } from "../../protocol/verbs/requests.ts";
import type { Value } from "../../values/reference.ts";
import { nextHookLease } from "./operations/dead-tasks.ts";
import { detached, holderText } from "../owner.ts";
import type { BundledTask } from "./rows/bundle-row.ts";
import { dead, delayed, leased, taskStates } from "./rows/delivery-row.ts";
import type { StoredEvent } from "./rows/event-rows.ts";
import type { TaskNotes } from "./rows/note-rows.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";
import { keepFieldsOf, profileOf } from "./rows/task-profile.ts";

/** Returns `undefined` unless the task is in the queue, is its dead letter, or is done and kept. */
export function taskView(
  tables: QueueTables,
  queue: QueueState,
  number: number,
  previewBytes?: number,
): PeekedTask | undefined {
  const { tasks, deliveries, keys } = tables;
  const task = tables.taskOf(queue, number);
  const bundled = task === 0 ? queue.bundledTask(number) : undefined;
  if (bundled !== undefined) return bundledView(tables, queue, bundled, previewBytes);
  if (task === 0) return doneView(tables, queue, number, previewBytes);
  const delivery = deliveries.find(number);
  // Viewed from its original queue, a dead letter is dead, with its former priority and count.
  const origin = tasks.queueOf(task) === queue.number ? undefined : tasks.originOf(task);
  const state = origin === undefined ? deliveries.stateAt(delivery) : dead;
  return {
    task: number,
    state: must(taskStates[state]),
    priority: origin?.priority ?? tasks.priorityOf(task),
    deliveries: origin?.deliveries ?? deliveries.deliveriesAt(delivery),
    pushedAtMs: tasks.pushedAtMs(task),
    dueAtMs: state === delayed || state === leased ? deliveries.dueAt(delivery) : 0,
    expiresAtMs: tasks.expiresAtMs(task),
    ...payloadFields(tables, number, tasks.payload(task), previewBytes),
    ...tasks.labelsOf(task, origin && tasks.profileOf(task)),
    ...keepFieldsOf(origin ? tasks.profileOf(task) : tasks.overridesOf(task)),
    ...noteFields(tables.notes.of(number), previewBytes),
    ...(state === dead && deathFields(tables, queue, number, origin ? 0 : delivery)),
    ...(deliveries.isBlocked(delivery) && {
      waitsFor: keys.leased(queue.number, must(tasks.keyOf(task))),
    }),
    idempotencyKey: tables.idempotencyKeyOf(queue, number, tasks.pushedAtMs(task)),
  };
}

/** Like {@link taskView}, or else how the task has ended, while that event is retained. */
export function statusView(
  tables: QueueTables,
  queue: QueueState,
  number: number,
): ResponseOf<"queue.task"> | undefined {
  const listed = taskView(tables, queue, number);
  if (listed !== undefined && (listed.state !== "dead" || listed.endedAtMs !== undefined))
    return listed;
  const end = tables.events.endOf(queue.number, number);
  if (listed !== undefined) {
    // The last failures of a dead letter may be those of the dead-letter queue.
    const hasFailedSince = end?.type === "dead" && end.reason !== listed.failures?.at(-1)?.reason;
    return hasFailedSince ? { ...listed, ...present({ reason: end.reason }) } : listed;
  }
  if (end === undefined) return undefined;
  const { event: _, task: __, result: ___, type: state, atMs, ...details } = end;
  assert(
    state !== "failed" && state !== "progress" && state !== "empty",
    "the event does not end a task",
  );
  return { task: number, state, endedAtMs: atMs, ...details, ...resultFields(tables, end) };
}

/** A dead task, or the copy of a dead letter, for its `onDead` hook. */
export function deathView(
  tables: QueueTables,
  queue: QueueState,
  number: number,
): ResponseOf<"queue.deaths">["tasks"][number] {
  const { deliveries, notes } = tables;
  const death = deliveries.deathAt(deliveries.find(number));
  const rows = tables.rowsOfDead(number);
  const row = rows.find(number);
  const task = death.copyOf || number;
  return {
    task,
    state: "dead",
    priority: rows.priorityOf(row),
    deliveries: death.deliveries,
    pushedAtMs: rows.pushedAtMs(row),
    dueAtMs: 0,
    expiresAtMs: 0,
    ...payloadFields(tables, task, rows.payload(row), undefined),
    ...rows.labelsOf(row),
    ...keepFieldsOf(rows.overridesOf(row)),
    ...noteFields(notes.of(number), undefined),
    endedAtMs: death.diedAtMs,
    lease: nextHookLease(death),
    hookLosses: Math.max(0, death.hookStarts - death.hookFailures),
    idempotencyKey:
      notes.runKeyOf(number) ?? tables.idempotencyKeyOf(queue, task, rows.pushedAtMs(row)),
  };
}

/** Who holds a leased task, and since when. */
export function holderView(
  { deliveries }: QueueTables,
  number: number,
): Pick<PeekedTask, "worker" | "leasedAtMs"> & { readonly holder: string } {
  const delivery = deliveries.find(number);
  const origin = deliveries.leaseOriginAt(delivery);
  return {
    holder: holderText(deliveries.isHeld(delivery) ? deliveries.ownerAt(delivery) : detached),
    ...present({ worker: origin?.worker?.toString(), leasedAtMs: origin?.sinceMs }),
  };
}

export function eventView(
  tables: QueueTables,
  event: StoredEvent,
  previewBytes?: number,
): QueueEvent {
  const { done, notes } = tables;
  const { result: _, ...facts } = event;
  const view = { ...facts, ...resultFields(tables, event, previewBytes) };
  const task = event.type === "done" ? done.rows.find(event.task) : 0;
  if (task === 0) return view;
  const started = present({ startedAtMs: notes.of(event.task)?.startedAtMs });
  const payload = payloadFields(tables, event.task, done.rows.payload(task), previewBytes);
  return { ...view, ...payload, ...started };
}

function bundledView(
  tables: QueueTables,
  queue: QueueState,
  { number, priority, pushedAtMs, expiresAtMs, traceparent, profile, payload }: BundledTask,
  previewBytes: number | undefined,
): PeekedTask {
  return {
    task: number,
    state: "waiting",
    priority,
    deliveries: 0,
    pushedAtMs,
    dueAtMs: 0,
    expiresAtMs,
    ...payloadFields(tables, number, payload, previewBytes),
    ...present({ traceparent }),
    ...(profile && profileOf(profile)),
    ...keepFieldsOf(profile),
    idempotencyKey: tables.idempotencyKeyOf(queue, number, pushedAtMs),
  };
}

function doneView(
  tables: QueueTables,
  queue: QueueState,
  number: number,
  previewBytes: number | undefined,
): PeekedTask | undefined {
  const { events, notes } = tables;
  const { rows } = tables.done;
  const task = rows.find(number);
  if (task === 0 || rows.queueOf(task) !== queue.number) return undefined;
  const end = must(events.endOf(queue.number, number), "a kept task has no event");
  return {
    task: number,
    state: "done",
    priority: rows.priorityOf(task),
    deliveries: end.deliveries,
    pushedAtMs: rows.pushedAtMs(task),
    dueAtMs: 0,
    expiresAtMs: 0,
    ...payloadFields(tables, number, rows.payload(task), previewBytes),
    ...rows.labelsOf(task),
    ...keepFieldsOf(rows.overridesOf(task)),
    ...noteFields(notes.of(number), previewBytes),
    endedAtMs: end.atMs,
    ...resultFields(tables, end, previewBytes),
    idempotencyKey: tables.idempotencyKeyOf(queue, number, rows.pushedAtMs(task)),
  };
}

/** `delivery` is 0 for a dead letter. */
function deathFields(tables: QueueTables, queue: QueueState, number: number, delivery: number) {
  if (delivery === 0)
    return tables.deaths.copyOf(queue.number, number) !== 0 && { awaitsOnDead: true };
  const { diedAtMs, isReported } = tables.deliveries.deathAt(delivery);
  return {
    ...(diedAtMs !== 0 && { endedAtMs: diedAtMs }),
    ...(queue.rules.onDead && !isReported && { awaitsOnDead: true }),
  };
}

function payloadFields(
  { context }: QueueTables,
  number: number,
  whole: Value,
  previewBytes: number | undefined,
) {
  const payload = context.answers.copy(whole, "task", number, previewBytes);
  return previewBytes === undefined ? { payload } : { payload, payloadBytes: whole.length };
}

function resultFields(
  { context }: QueueTables,
  { task, result: whole }: StoredEvent,
  previewBytes?: number,
) {
  if (whole === undefined) return undefined;
  const result = context.answers.copy(whole, "task", task, previewBytes);
  return previewBytes === undefined ? { result } : { result, resultBytes: whole.length };
}

function noteFields(notes: TaskNotes | undefined, previewBytes: number | undefined) {
  const { failures, progress, startedAtMs, losses } = notes ?? {};
  const shown = present({ failures, progress, startedAtMs, losses });
  const last = notes?.failures?.at(-1);
  if (previewBytes === undefined || last === undefined) return shown;
  return { ...shown, failures: [without(last, "stack")] };
}
