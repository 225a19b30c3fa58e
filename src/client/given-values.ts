/**
 * A repeated write must count as the same request, although its schema may have generated other
 * defaults. So its request id is sent with a checksum of what the program has given, which the node
 * compares instead of the operation's own (machines/once/request-id.ts).
 */
import { isBytes } from "../base/realm.ts";
import { withChecksum } from "../protocol/request-id-spelling.ts";

const given = Symbol("the value without its defaults");

/** Marks the bytes of a value to which defaults were added. */
export function withGivenText(bytes: Uint8Array, text: string): Uint8Array {
  return Object.defineProperty(bytes, given, { value: text });
}

/** Returns what to make of each attempt's id, or `undefined` if no value has gained defaults. */
export function idWithGivenValues(request: object): ((id: string) => string) | undefined {
  if (!hasDefaults(request)) return undefined;
  const sum = checksumOf(request, 0x811c9dc5);
  return (id) => withChecksum(id, sum);
}

function hasDefaults(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return isBytes(value) ? given in value : Object.values(value).some(hasDefaults);
}

/** FNV-1a, which also runs in browsers. A repeat may belong to another trace. */
function checksumOf(value: unknown, previous: number): number {
  if (typeof value === "object" && value !== null && !isBytes(value))
    return Object.entries(value)
      .filter(([name]) => name !== "traceparent")
      .reduce((sum, [name, member]) => checksumOf(member, checksumOf(name, sum)), previous);
  const data = isBytes(value) && given in value ? value[given] : value;
  let sum = previous;
  for (const byte of isBytes(data) ? data : new TextEncoder().encode(String(data)))
    sum = Math.imul(sum ^ byte, 0x01000193);
  return Math.imul(sum ^ 0xff, 0x01000193) >>> 0;
}
