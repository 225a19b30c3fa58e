/**
 * A key's tag: the part in braces that decides the slot, as in Redis Cluster. A request without a
 * key reaches the slot of other requests by their tag.
 */
import { limits } from "../base/limits.ts";

/** The tag of a key, or a tag of the same slot; `undefined` if there may be none. */
export function tagOfKey(key: string): string | undefined {
  const open = key.indexOf("{");
  const close = open < 0 ? -1 : key.indexOf("}", open);
  if (close > open + 1) return key.slice(open + 1, close);
  // A key without a tag is on the slot of its whole text, and so is a tag of that text.
  return key.includes("}") || key.length > limits.tagMaxBytes ? undefined : key;
}

/** The same of a record's key. */
export function tagOfRecordKey(key: string): string | undefined {
  return tagOfKey(placedRecordKey(key));
}

const uuidV4 = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/i;

/** A record's key as hashed for its slot: a version 4 UUID in lower case, all else unchanged. */
export function placedRecordKey(key: string): string {
  return uuidV4.test(key) ? key.toLowerCase() : key;
}
