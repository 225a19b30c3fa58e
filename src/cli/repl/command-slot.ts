/** Computes the slot of a typed command, so that it can be routed to its partition's leader. */
import { slotOfRecord } from "../../client/resp/request-place.ts";
import { slotOfName } from "../../slots/slots.ts";

/** Returns `undefined` except for record and queue commands. Others use the first connection. */
export function slotOfCommand([command = "", key]: readonly (string | Uint8Array)[]):
  | number
  | undefined {
  if (key === undefined) return undefined;
  const name = textOf(command);
  if (/^(?:RECORD\.|INCR|DECR)/i.test(name)) return slotOfRecord(textOf(key));
  return /^QUEUE\.(?!LIST$)/.test(name) ? slotOfName(textOf(key)) : undefined;
}

export function textOf(word: string | Uint8Array): string {
  return Buffer.from(word).toString("utf8");
}
