/**
 * A key's tag is the part in braces that determines its slot, as in Redis Cluster. A request that
 * has no key can use the tag of another key to land on the same slot.
 */
import { limits } from "../base/limits.ts";

export function hasTag(key: string): boolean {
  return writtenTag(key) !== undefined;
}

function writtenTag(key: string): string | undefined {
  const open = key.indexOf("{");
  const close = open < 0 ? -1 : key.indexOf("}", open);
  return close > open + 1 ? key.slice(open + 1, close) : undefined;
}

/** The key's tag, or else a tag that maps to the key's slot; `undefined` if it cannot be one. */
export function tagOfKey(key: string): string | undefined {
  const tag = writtenTag(key);
  if (tag !== undefined) return tag;
  // A key without a tag is hashed as a whole, so the key itself works as a tag for its slot.
  return key.includes("}") || key.length > limits.tagMaxBytes ? undefined : key;
}

/** Like {@link tagOfKey}, for a record key. */
export function tagOfRecordKey(key: string): string | undefined {
  return tagOfKey(placedRecordKey(key));
}

const uuidV4 = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/i;

/** The form in which a record key is hashed: a version 4 UUID in lower case, others unchanged. */
export function placedRecordKey(key: string): string {
  return uuidV4.test(key) ? key.toLowerCase() : key;
}
