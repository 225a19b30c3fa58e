/** Replaces the payload or the metadata of a leased task, for its later deliveries. */
import { ownedValue } from "../../../values/reference.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import { type ErrorOutcome, type QueueOutcome, errorOutcome } from "../../outcome.ts";
import type { QueueTables } from "../queue-tables.ts";
import { withMetadata } from "../rows/task-profile.ts";
import { heldOrResumed } from "./late-holder.ts";
import { payloadError } from "./push.ts";
import { queueFor, readName } from "./queue-admin.ts";
import { leaseLostText } from "./settle.ts";

export const updatesMetadata = 1;
export const updatesPayload = 2;

/** Body: name, f64 task, f64 lease, u8 flags as above, [u32 bytes, metadata], [u32 bytes, payload]. */
export function updateTask(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const { tasks, context } = tables;
  const queue = queueFor(tables, moment, readName(operation));
  if ("kind" in queue) return queue;
  const number = operation.f64();
  const lease = operation.f64();
  const flags = operation.u8();
  const [metadata, payload] = [updatesMetadata, updatesPayload].map((flag) =>
    (flags & flag) === 0 ? undefined : operation.bytes(operation.u32()),
  );
  const task = tasks.find(number);
  const isOwn = task !== 0 && tasks.queueOf(task) === queue.number;
  if (!isOwn || heldOrResumed(tables, moment, number, lease, false) === 0)
    return errorOutcome("LEASELOST", leaseLostText(number));
  const refused = payload && payloadError(queue, payload.length);
  if (refused !== undefined) return refused;
  const row = tasks.read(task);
  const profile = metadata ? withMetadata(row.profile, metadata.toString()) : row.profile;
  const stored = payload ? context.values.toStore(payload) : ownedValue(tasks.payload(task));
  tasks.put({ ...row, profile }, stored);
  return { kind: "queue", changed: true };
}
