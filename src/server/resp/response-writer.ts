/**
 * Writes responses (protocol/verbs/requests.ts): maps in field order, bytes as bulks, null as nil.
 */
import { assert } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { isBytes } from "../../base/realm.ts";
import { deliveredProfileNames } from "../../protocol/push-rules.ts";
import { documentJsonFields, documentListFields } from "../../protocol/verbs/document-fields.ts";
import { uidBeside } from "../../protocol/task-uid.ts";
import type { DeliveredTask } from "../../protocol/verbs/requests.ts";
import type { RespWriter } from "../../protocol/resp/resp-writer.ts";

export function writeResponse(value: unknown, reply: RespWriter): void {
  if (typeof value === "number") {
    if (Number.isSafeInteger(value)) reply.integer(value);
    else reply.double(value);
  } else if (typeof value === "string") reply.bulkText(value);
  else if (typeof value === "boolean") reply.boolean(value);
  else if (typeof value === "bigint") reply.integer(value);
  else writeComposite(value, reply);
}

function writeComposite(value: unknown, reply: RespWriter): void {
  if (value === null) reply.nullBulk();
  else if (isBytes(value)) {
    const bytes = asBuffer(value);
    reply.bulk(bytes, 0, bytes.length);
  } else if (Array.isArray(value)) {
    reply.array(value.length);
    for (const each of value as readonly unknown[]) writeResponse(each, reply);
  } else if (value instanceof Set) {
    // Sets contain simple strings, like the flags in Redis' COMMAND reply.
    reply.set(value.size);
    for (const word of value as ReadonlySet<string>) reply.simple(word);
  } else {
    assert(typeof value === "object", "a response must contain only RESP-encodable values");
    writeMap(value as Readonly<Record<string, unknown>>, reply);
  }
}

function writeMap(value: Readonly<Record<string, unknown>>, reply: RespWriter): void {
  let count = 0;
  for (const name in value) if (value[name] !== undefined) count++;
  reply.map(count);
  for (const name in value) {
    const field = value[name];
    if (field === undefined) continue;
    reply.bulkText(name);
    writeResponse(field, reply);
  }
}

/** The fields that every delivered task has. */
const compactFields = new Set([
  "task",
  "lease",
  "priority",
  "deliveries",
  "pushedAtMs",
  "leaseEndsAtMs",
  "payload",
  "leaseMs",
]);
const compactAndProfileFields = new Set([...compactFields, ...deliveredProfileNames]);

/** Writes each task as an array, without field names; see COMPACT of QUEUE.SUBSCRIBE. */
export function writeCompactTasks(tasks: readonly DeliveredTask[], reply: RespWriter): void {
  reply.array(tasks.length);
  let previous: DeliveredTask | undefined;
  for (const task of tasks) {
    const more = otherFields(task, previous);
    previous = task;
    reply.array(compactFields.size + (more === undefined ? 0 : 1));
    reply.integer(task.task);
    reply.integer(task.lease);
    reply.integer(task.priority);
    reply.integer(task.deliveries);
    reply.integer(task.pushedAtMs);
    writeResponse(task.leaseEndsAtMs, reply);
    reply.ownedBulk(asBuffer(task.payload));
    writeResponse(task.leaseMs, reply);
    if (more !== undefined) writeMap(more, reply);
  }
}

function otherFields(
  task: DeliveredTask & Readonly<Record<string, unknown>>,
  previous: DeliveredTask | undefined,
): Record<string, unknown> | undefined {
  const names = Object.keys(task);
  const earlier = previous?.uid;
  const follows =
    earlier !== undefined && task.uid === uidBeside(earlier, task.pushedAtMs, task.task);
  if (follows && names.at(-1) === "uid") names.pop();
  if (names.length <= compactFields.size) return undefined;
  const isAlike =
    task["name"] !== undefined &&
    deliveredProfileNames.every((name) => task[name] === previous?.[name]);
  const omitted = isAlike ? compactAndProfileFields : compactFields;
  const others: Record<string, unknown> = isAlike ? { alike: true } : {};
  for (const name of names) if (!omitted.has(name)) others[name] = task[name];
  return others;
}

/** Writes a document response or event: see protocol/verbs/document-fields.ts. */
export function writeDocumentAnswer(answer: object, reply: RespWriter): void {
  const fields = Object.entries(answer).filter(([, value]) => value !== undefined);
  reply.map(fields.length);
  for (const [name, value] of fields as readonly [string, unknown][]) {
    reply.bulkText(name);
    if (documentJsonFields.has(name)) reply.bulkText(JSON.stringify(value));
    else if (documentListFields.has(name) && Array.isArray(value)) {
      reply.array(value.length);
      for (const each of value as readonly object[]) writeDocumentAnswer(each, reply);
    } else writeResponse(value, reply);
  }
}
