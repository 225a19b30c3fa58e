/** What happens to a task after its death: the runs of its `onDead` hook, and `keepDead`. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { reportSteps } from "../../../protocol/verbs/queue-fields.ts";
import { ownedValue } from "../../../values/reference.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import type { ErrorOutcome, QueueOutcome, SettledOutcome } from "../../outcome.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { type Death, dead, newDeath } from "../rows/delivery-row.ts";
import { queueFor, readName } from "./queue-admin.ts";

type ReportStep = (typeof reportSteps)[number];

/**
 * The lease that the next start of the hook gets. Leases of deliveries are operation numbers, and
 * each start is an operation. So a revived task's next death has higher leases than this one.
 */
export function nextHookLease({
  lastLease,
  hookStarts,
}: Pick<Death, "lastLease" | "hookStarts">): number {
  return lastLease + hookStarts + 1;
}

/** No connection holds this lease, so the hook of a crashed worker waits for its end. */
export function hookLeaseMs({ leaseMs }: QueueState["rules"]): number {
  return Math.min(leaseMs, limits.leaseDefaultMs);
}

/** Body: name. Unlike an alter, this needs no admin, and a full node accepts it. */
export function registerHook(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const queue = queueFor(tables, moment, readName(operation));
  if ("kind" in queue) return queue;
  const changed = !queue.rules.onDead;
  if (changed) tables.queues.put({ ...queue.row, rules: { ...queue.rules, onDead: true } });
  return { kind: "queue", changed };
}

/** Body: name, u8 index in `reportSteps`, u16 count, that many pairs of f64 task and f64 lease. */
export function reportDeaths(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): SettledOutcome | ErrorOutcome {
  const queue = queueFor(tables, moment, readName(operation));
  if ("kind" in queue) return queue;
  const step = must(reportSteps[operation.u8()]);
  const count = operation.u16();
  const lost: number[] = [];
  for (let i = 0; i < count; i++) {
    const task = operation.f64();
    const lease = operation.f64();
    const number = tables.deaths.copyOf(queue.number, task) || task;
    const death = queueOf(tables, number) === queue ? deathOf(tables, number) : undefined;
    if (death === undefined || !allows(death, step, lease)) lost.push(task);
    else if (step === "done") markReported(tables, number, death);
    else putHook(tables, number, afterStep(death, step, moment.timestamp, queue));
  }
  return { kind: "settled", settled: count - lost.length, lost, leaseEndsAtMs: 0 };
}

/** Keeps what the hook needs of a task that is about to move to the dead-letter queue. */
export function keepCopy(tables: QueueTables, moment: Moment, task: number, death: Death): void {
  const { tasks, deliveries, notes, deaths } = tables;
  const row = tasks.read(task);
  const number = ++moment.number;
  const { failures, runKey } = notes.of(row.number) ?? {};
  if (failures?.length) notes.setFailures(number, failures.slice(-1));
  if (runKey !== undefined) notes.set(number, { runKey });
  deliveries.putDead(number, { ...death, copyOf: row.number });
  deaths.copies.put({ ...row, number }, tasks.payload(task));
}

/** For a keep rule or a replacing push. If its hook has yet to end, the task becomes its own copy. */
export function removeDeadTask(tables: QueueTables, queue: QueueState, number: number): void {
  const { tasks, deliveries, deaths } = tables;
  const death = must(deathOf(tables, number));
  if (!queue.rules.onDead || death.isReported) return remove(tables, number);
  const task = tasks.find(number);
  const row = tasks.read(task);
  const payload = ownedValue(tasks.payload(task));
  tasks.removeAt(task);
  deliveries.putDead(number, { ...death, copyOf: number });
  deaths.copies.put(row, payload);
}

/** Withdraws the hook of a copy, as when its dead letter is revived, cancelled or dies again. */
export function dropCopy(tables: QueueTables, queue: QueueState, task: number): void {
  const copy = tables.deaths.copyOf(queue.number, task);
  if (copy !== 0) remove(tables, copy);
}

/** Handles up to `maxRows` deadlines of hooks and of `keepDead`, and returns their number. */
export function handleDeadTasks(
  tables: QueueTables,
  { timestamp }: Moment,
  maxRows: number,
): number {
  const { hookDeadlines, removals } = tables.deaths;
  let rows = 0;
  for (; rows < maxRows && hookDeadlines.first() <= timestamp; rows++) {
    const number = hookDeadlines.first(1);
    putHook(tables, number, { ...must(deathOf(tables, number)), hookUntilMs: 0 });
  }
  for (; rows < maxRows && removals.first() <= timestamp; rows++) {
    const number = removals.first(1);
    const death = must(deathOf(tables, number));
    if (death.diedAtMs === 0) {
      dateDeath(tables, number, timestamp);
      continue;
    }
    if (!death.isReported) warn(tables, number, "no worker has completed it within a day");
    remove(tables, number);
  }
  return rows;
}

/** Gives a time to a task that died below feature level 4. */
export function dateDeath(tables: QueueTables, number: number, nowMs: number): void {
  const { deliveries } = must(deathOf(tables, number));
  const failure = tables.notes.of(number)?.failures?.at(-1);
  const diedAtMs = failure?.delivery === deliveries ? failure.atMs : nowMs;
  tables.deliveries.putDead(number, newDeath(deliveries, diedAtMs));
}

/** A success counts even after its lease, because the hook has then done its work. */
function allows(death: Death, step: ReportStep, lease: number): boolean {
  const next = nextHookLease(death);
  if (death.isReported || death.diedAtMs === 0) return false;
  if (step === "start") return lease === next && death.hookUntilMs === 0;
  const wasGranted = lease < next && lease >= next - death.hookStarts;
  return wasGranted && (step === "done" || (lease === next - 1 && death.isHookOpen));
}

function afterStep(before: Death, step: ReportStep, nowMs: number, { rules }: QueueState): Death {
  const death = { ...before, isHookOpen: step === "start" || step === "extend" };
  const { hookStarts, hookFailures } = death;
  if (step === "release") return { ...death, hookStarts: hookStarts - 1, hookUntilMs: 0 };
  if (step === "failed") {
    const hookUntilMs = nowMs + limits.onDeadBackoffMs * 4 ** hookFailures;
    return { ...death, hookFailures: hookFailures + 1, hookUntilMs };
  }
  const hookUntilMs = nowMs + hookLeaseMs(rules);
  return { ...death, hookStarts: hookStarts + Number(step === "start"), hookUntilMs };
}

/** Stores the state of a hook, or gives the hook up. */
function putHook(tables: QueueTables, number: number, death: Death): void {
  const { hookStarts, hookFailures, hookUntilMs } = death;
  const mayStart = hookUntilMs !== 0 || hookStarts < limits.onDeadStartsMaxCount;
  if (mayStart && hookFailures < limits.onDeadFailuresMaxCount)
    return tables.deliveries.putDead(number, death);
  warn(tables, number, `it was started ${hookStarts} times, and has thrown ${hookFailures} times`);
  markReported(tables, number, death);
}

function markReported(tables: QueueTables, number: number, death: Death): void {
  if (death.copyOf !== 0) return remove(tables, number);
  const { deliveries, diedAtMs } = death;
  tables.deliveries.putDead(number, { ...newDeath(deliveries, diedAtMs), isReported: true });
}

function warn(tables: QueueTables, number: number, why: string): void {
  const queue = queueOf(tables, number);
  if (queue?.rules.onDead !== true) return;
  const task = must(deathOf(tables, number)).copyOf || number;
  tables.context.notices.warn({ queue: queue.name, task, what: "no longer waits for onDead", why });
}

/** Records no event, so the task's last one stays its death, with the reason. */
function remove(tables: QueueTables, number: number): void {
  const rows = tables.rowsOfDead(number);
  tables.notes.remove(number);
  rows.removeAt(rows.find(number));
  tables.deliveries.remove(number);
}

function deathOf({ deliveries }: QueueTables, number: number): Death | undefined {
  const delivery = deliveries.find(number);
  return deliveries.stateAt(delivery) === dead ? deliveries.deathAt(delivery) : undefined;
}

function queueOf(tables: QueueTables, number: number): QueueState | undefined {
  const rows = tables.rowsOfDead(number);
  const task = rows.find(number);
  return task === 0 ? undefined : tables.existing(rows.queueOf(task));
}
