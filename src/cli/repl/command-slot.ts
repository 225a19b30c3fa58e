/** The slot of a typed command, by which it goes to the leader of its partition. */
import { slotOfName, slotOfRecord } from "../../client/resp/request-place.ts";

/** `undefined` for all but records and queues: such a command uses the first connection. */
export function slotOfCommand([command = "", key]: readonly (string | Uint8Array)[]):
  | number
  | undefined {
  if (key === undefined) return undefined;
  const name = textOf(command);
  if (/^(?:RECORD\.|INCR|DECR)/i.test(name)) return slotOfRecord(textOf(key));
  return /^QUEUE\.(?!LIST$)/.test(name) ? slotOfName(textOf(key)) : undefined;
}

function textOf(word: string | Uint8Array): string {
  return Buffer.from(word).toString("utf8");
}
