/** Where to send a request in a spread cluster. A wrong slot only costs one hop. */
import { slotIn } from "../../slots/request-slot.ts";
import { slotOfName } from "../../slots/slots.ts";
import { placedRecordKey } from "../../slots/tags.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import type { Traits } from "../../protocol/verbs/verb-facts.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";

export interface RequestPlace {
  /**
   * The slot that the request reads or writes. `undefined` for a request about sessions or kinds
   * whose partition the caller cannot know.
   */
  readonly slot: number | "all" | undefined;
  /**
   * - `leader`: the partition's leader is best, and any other node will do.
   * - `holder`: it leases tasks, so it needs the connection that owns the partition's leases.
   * - `first`: the first connection, which owns all sessions.
   */
  readonly way: "leader" | "holder" | "first";
}

const everywhere: RequestPlace = { slot: "all", way: "first" };
export const anySession: RequestPlace = { slot: undefined, way: "first" };

/** Requests for records, queues and runs do not depend on the connection that owns the sessions. */
const routedFields: ReadonlySet<Traits["partition"]> = new Set(["key", "queue", "id"]);

/** `undefined` for a request that need not keep its order with the others. */
export function placeOfRequest({ verb, request }: AnyRequest): RequestPlace | undefined {
  const { kind, group, traits } = verbs[verb];
  if (traits.partition === "none" || verb === "workflow.emit") return undefined;
  const slot = slotIn(request, traits.partition);
  if (slot === undefined) return group === "sessions" ? anySession : everywhere;
  if (!routedFields.has(traits.partition)) return { slot, way: "first" };
  return { slot, way: kind === "take" ? "holder" : "leader" };
}

/** A group must be on one partition; otherwise every node rejects it. */
export function placeOfAtomic(requests: readonly AnyRequest[]): RequestPlace {
  const places = requests.map((request) => placeOfRequest(request) ?? everywhere);
  return {
    slot: places.find(({ slot }) => slot !== undefined)?.slot,
    way: places.some(({ way }) => way === "first") ? "first" : "leader",
  };
}

export function slotOfRecord(key: string): number {
  return slotOfName(placedRecordKey(key));
}
