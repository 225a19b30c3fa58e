/**
 * Where to send a request in a spread cluster. A wrong slot only costs one hop, and the node
 * rejects invalid keys, so nothing is validated here.
 */
import { slotOf, slotOfAscii } from "../../placement/slots.ts";
import { placedRecordKey } from "../../placement/tags.ts";
import type { AnyRequest } from "../../protocol/requests.ts";
import { verbs } from "../../protocol/verbs.ts";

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

export function placeOfRequest({ verb, request }: AnyRequest): RequestPlace {
  const { key, queue, session, tag, schedule, id }: Readonly<Record<string, unknown>> = request;
  if (typeof key === "string") return { slot: slotOfRecord(key), way: "leader" };
  if (typeof queue === "string")
    return { slot: slotOfName(queue), way: verbs[verb].kind === "take" ? "holder" : "leader" };
  if (typeof id === "string") return { slot: slotOfName(id), way: "leader" };
  const name = typeof tag === "string" ? `{${tag}}` : (session ?? schedule);
  if (typeof name === "string") return { slot: slotOfName(name), way: "first" };
  return verb.startsWith("session.") ? anySession : everywhere;
}

/** A group must be on one partition; otherwise every node rejects it. */
export function placeOfGroup(requests: readonly AnyRequest[]): RequestPlace {
  const places = requests.map(placeOfRequest);
  return {
    slot: places.find(({ slot }) => slot !== undefined)?.slot,
    way: places.some(({ way }) => way === "first") ? "first" : "leader",
  };
}

export function slotOfRecord(key: string): number {
  return slotOfName(placedRecordKey(key));
}

/** The slot of a queue, schedule, session or run. */
export function slotOfName(name: string): number {
  return /^[ -~]*$/.test(name) ? slotOfAscii(name) : slotOf(Buffer.from(name, "utf8"));
}
