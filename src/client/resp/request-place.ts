/**
 * Where a request belongs in a spread cluster. A wrong slot costs one hop, and the node refuses a
 * bad key, so nothing is validated here.
 */
import { slotOf, slotOfAscii } from "../../placement/slots.ts";
import { placedRecordKey } from "../../placement/tags.ts";
import type { AnyRequest } from "../../protocol/requests.ts";

export interface RequestPlace {
  /**
   * The data that it reads or writes. `undefined`: only sessions and kinds, of no partition that
   * its caller could name.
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
    return { slot: slotOfName(queue), way: verb === "queue.pop" ? "holder" : "leader" };
  if (typeof id === "string") return { slot: slotOfName(id), way: "leader" };
  const name = typeof tag === "string" ? `{${tag}}` : (session ?? schedule);
  if (typeof name === "string") return { slot: slotOfName(name), way: "first" };
  return verb.startsWith("session.") ? anySession : everywhere;
}

/** A group is on one partition, or else any node refuses it. */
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

/** Of a queue, a schedule, a session or a run. */
export function slotOfName(name: string): number {
  return /^[ -~]*$/.test(name) ? slotOfAscii(name) : slotOf(Buffer.from(name, "utf8"));
}
