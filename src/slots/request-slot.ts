/**
 * Finds a request's slot from the field that its verb names (`partition` in the verb table). The
 * library and the node both use it.
 */
import { slotOfName } from "./slots.ts";
import { placedRecordKey } from "./tags.ts";

type KeyField = "key" | "queue" | "session" | "tag" | "id" | "schedule";
type PartitionField = KeyField | "slot" | "all" | "none";

/** Returns `undefined` if the request does not name one partition. */
export function slotIn(request: object, field: PartitionField): number | undefined {
  if (field === "slot") return (request as { readonly slot: number }).slot;
  const key = keyIn(request, field);
  return key === undefined ? undefined : slotOfName(key);
}

/** Returns the text whose hash is the request's slot. */
export function keyIn(request: object, field: PartitionField): string | undefined {
  if (field === "slot" || field === "all" || field === "none") return undefined;
  const keys: Partial<Record<KeyField | "group", string | null>> = request;
  // A schedule lives with its queue, if it has one, so that a firing is one operation.
  const key = field === "schedule" ? (keys.queue ?? keys.schedule) : keys[field];
  // A generated id gets the run's group as its tag.
  if (typeof key !== "string") return field === "id" ? (keys.group ?? undefined) : undefined;
  return field === "key" ? placedRecordKey(key) : key;
}
