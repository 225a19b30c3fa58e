/** Request ids of writes, and the tags that determine the partition of a new session. */
import { checksum } from "../../base/checksum.ts";
import { checkWriteId } from "../../machines/once/request-id.ts";
import { keyIn } from "../../slots/request-slot.ts";
import { tagOfKey } from "../../slots/tags.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";

export function tagOfId(requestId: string): string {
  return checksum(Buffer.from(requestId, "utf8")).toString(16).padStart(8, "0");
}

/** Throws TrubaError BADVALUE. */
export function requestIdOf({
  requestId,
}: {
  readonly requestId?: string | undefined;
}): Buffer | undefined {
  if (requestId === undefined) return undefined;
  const bytes = Buffer.from(requestId, "utf8");
  checkWriteId(bytes);
  return bytes;
}

/** Whether the request creates a session or run and leaves the choice of its tag to the node. */
export function lacksTag({ verb, request }: AnyRequest): boolean {
  const { partition } = verbs[verb].traits;
  return (partition === "tag" || partition === "id") && keyIn(request, partition) === undefined;
}

/** Returns the tag of the request's key, or another tag with the same slot. */
export function tagOfRequest({ verb, request }: AnyRequest): string | undefined {
  const key = keyIn(request, verbs[verb].traits.partition);
  return key === undefined ? undefined : tagOfKey(key);
}
