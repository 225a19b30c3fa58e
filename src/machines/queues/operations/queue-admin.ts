/** Operations that create, alter, delete, pause and resume queues. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { PolicyValues } from "../../../protocol/verbs/queue-policies.ts";
import { storedRefusal } from "../../error-wording.ts";
import { encode } from "../../layout.ts";
import type { Moment } from "../../machine.ts";
import { type OperationReader, operationCodes } from "../../operation.ts";
import { type ErrorOutcome, type QueueOutcome, errorOutcome } from "../../outcome.ts";
import { includesPriorities, isSameType, rangeOf, reversesOrder } from "../queue-priorities.ts";
import type { QueueState } from "../queue.ts";
import {
  type QueueRules,
  defaultRules,
  keepsDeadLetters,
  rulesLayout,
} from "../rows/queue-rules.ts";
import { changesLayout } from "../rows/rule-changes.ts";
import { supports } from "../../rule-levels.ts";
import { recallTasks } from "./recall.ts";
import type { QueueTables } from "../queue-tables.ts";

/** The name of the queue that is created automatically on first use. */
export const defaultName = "default";

const changed: QueueOutcome = { kind: "queue", changed: true };
const unchanged: QueueOutcome = { kind: "queue", changed: false };

/** The location of a queue name in an operation, where it is encoded as u8 length and text. */
export interface NameRange {
  readonly source: Buffer;
  readonly start: number;
  readonly bytes: number;
}

export function readName(operation: OperationReader): NameRange {
  const bytes = operation.u8();
  return { source: operation.buffer, start: operation.skip(bytes), bytes };
}

export function nameText({ source, start, bytes }: NameRange): string {
  return source.toString("latin1", start, start + bytes);
}

export function noQueue(name: string): ErrorOutcome {
  return errorOutcome("NOQUEUE", `there is no queue "${name}"`);
}

/** Creates a queue whose name is not in use. Returns `undefined` if the queue limit is reached. */
export function insertQueue(
  tables: QueueTables,
  moment: Moment,
  name: string,
  rules: QueueRules,
): QueueState | undefined {
  if (tables.totals.queues >= tables.context.shareOf(limits.queuesMaxCount)) return undefined;
  tables.queues.put({
    name: Buffer.from(name, "latin1"),
    number: tables.queues.takeNumber(),
    createdAtMs: moment.timestamp,
    paused: false,
    rules,
  });
  return must(tables.named(name));
}

/** Looks up a queue by name. Creates the queue `default` if it does not exist yet. */
export function queueFor(
  tables: QueueTables,
  moment: Moment,
  place: NameRange,
): QueueState | ErrorOutcome {
  const queue = tables.find(place.source, place.start, place.bytes);
  if (queue !== undefined) return queue;
  const name = nameText(place);
  if (name !== defaultName) return noQueue(name);
  return insertQueue(tables, moment, name, defaultRules) ?? tooManyQueues(tables, name);
}

/** Body: name, u8 1 if the queue may exist already, `rulesLayout`. */
export function createQueue(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const place = readName(operation);
  const ifAbsent = operation.u8() === 1;
  const rules = rulesLayout.read(operation);
  const known = tables.find(place.source, place.start, place.bytes);
  const name = nameText(place);
  if (keepsDeadLetters(rules))
    return storedRefusal("keptDeadLetters", name, must(rules.deadLetter));
  if (known === undefined)
    return insertQueue(tables, moment, name, rules) === undefined
      ? tooManyQueues(tables, name)
      : changed;
  if (!ifAbsent) return errorOutcome("QUEUEEXISTS", `there is a queue "${name}" already`);
  // The previous release of a program must still start after the next one has added priorities.
  const fits = supports(tables.context.level(), "gainedPriorities")
    ? includesPriorities
    : isSameType;
  if (fits(known.rules, rules)) return unchanged;
  return errorOutcome(
    "QUEUEEXISTS",
    `there is a queue "${name}" of another type, order or priority range already: ${typeText(known.rules)}`,
  );
}

/**
 * Body: name, `changesLayout`.
 *
 * With the code `queueAlterPriorities`, the queue also takes the type and range of these rules. The
 * name is then followed by a u8, which is 1 if it takes their order too.
 */
export function alterQueue(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const place = readName(operation);
  const setsPriorities = operation.code === operationCodes.queueAlterPriorities;
  const setsOrder = setsPriorities && operation.u8() === 1;
  const { changed: policies, rules: changes } = changesLayout.read(operation);
  const queue = queueFor(tables, moment, place);
  if ("kind" in queue) return queue;
  const { order } = setsOrder ? changes : queue.rules;
  const { implementation, priorityMin, priorityMax } = setsPriorities ? changes : queue.rules;
  const { marksDead } = policies.deadLetter === undefined ? queue.rules : changes;
  const priorities = { implementation, order, priorityMin, priorityMax };
  const rules = { ...queue.rules, ...policies, ...priorities, marksDead };
  if (!includesPriorities(rules, queue.rules)) return lostPriorities(queue, rules);
  return setRules(tables, queue, rules);
}

/** With `results`, a queue that keeps no events begins to, since results are among them. */
export function applyDeclared(
  tables: QueueTables,
  name: string,
  { results, ...policies }: Partial<PolicyValues> & { readonly results?: true },
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const source = Buffer.from(name, "latin1");
  const queue = queueFor(tables, moment, { source, start: 0, bytes: source.length });
  if ("kind" in queue) return queue;
  const rules = { ...queue.rules, ...policies };
  if (results) rules.keepMs ??= limits.keepDefaultMs;
  if (policies.deadLetter !== undefined) rules.marksDead = policies.deadLetter !== null;
  return setRules(tables, queue, rules);
}

function setRules(
  tables: QueueTables,
  queue: QueueState,
  rules: QueueRules,
): QueueOutcome | ErrorOutcome {
  if (keepsDeadLetters(rules))
    return storedRefusal("keptDeadLetters", queue.name, must(rules.deadLetter));
  // Below level 3 the outcome is always "changed", and request ids store it.
  if (
    supports(tables.context.level(), "unchangedAlter") &&
    encode(rulesLayout, rules).equals(encode(rulesLayout, queue.rules))
  )
    return unchanged;
  tables.queues.put({ ...queue.row, rules });
  return changed;
}

/** Body: name. Later `due` operations remove the queue's tasks and leftovers in batches. */
export function deleteQueue(tables: QueueTables, operation: OperationReader): QueueOutcome {
  const { source, start, bytes } = readName(operation);
  const queue = tables.find(source, start, bytes);
  if (queue === undefined) return unchanged;
  recallTasks(tables, queue);
  tables.queues.remove(queue.nameBytes);
  tables.events.removeCounter(queue.number);
  tables.breakers.forget(queue.number);
  tables.onDelete?.(queue.name);
  tables.context.deleted({ type: "queue", name: queue.name });
  return changed;
}

/** Body: name, u8 1 to pause, 0 to resume. */
export function pauseQueue(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const place = readName(operation);
  const paused = operation.u8() === 1;
  // Resuming must not create the default queue: a queue that does not exist is not paused.
  if (!paused && isMissingDefault(tables, place)) return unchanged;
  const queue = queueFor(tables, moment, place);
  if ("kind" in queue) return queue;
  if (queue.paused === paused) return unchanged;
  tables.queues.put({ ...queue.row, paused });
  if (paused) recallTasks(tables, queue);
  return changed;
}

/** Whether the name is `default` and that queue has not been created yet. */
export function isMissingDefault(tables: QueueTables, place: NameRange): boolean {
  const queue = tables.find(place.source, place.start, place.bytes);
  return queue === undefined && nameText(place) === defaultName;
}

function lostPriorities({ name, rules }: QueueState, wanted: QueueRules): ErrorOutcome {
  if (reversesOrder(wanted, rules)) return storedRefusal("reversedOrder", name, rules.order);
  const { min, max } = rangeOf(rules) ?? {};
  return storedRefusal("lostPriorities", name, min?.toString() ?? null, max?.toString() ?? null);
}

function typeText(rules: QueueRules): string {
  const { implementation, order, priorityMin, priorityMax } = rules;
  const range = priorityMin === null ? "" : `, ${priorityMin} to ${priorityMax}`;
  return `${implementation}, ${order} first${range}`;
}

function tooManyQueues({ context }: QueueTables, name: string): ErrorOutcome {
  return errorOutcome(
    "TOOMANY",
    `queue "${name}" is not made: the partition has ${context.shareOf(limits.queuesMaxCount)} queues, the limit`,
  );
}
