/** Validates and generates source names. The same rule applies to users, links and metadata. */
import { limits } from "../base/limits.ts";
import { type Random, randomHex } from "../base/random.ts";
import type { Source } from "./vocabulary.ts";

/** A source is 1 to 128 bytes of UTF-8, without control characters or lone surrogates. */
export function isSource(value: unknown): value is Source {
  if (typeof value !== "string" || value === "" || value.length > limits.documentSourceMaxBytes)
    return false;
  for (let at = 0; at < value.length; at++) {
    const unit = value.charCodeAt(at);
    // Fast path for printable ASCII, because this runs for every transaction.
    if (unit >= 0x20 && unit < 0x7f) continue;
    return isValidUnicodeSource(value);
  }
  return true;
}

function isValidUnicodeSource(value: string): boolean {
  return (
    Buffer.byteLength(value) <= limits.documentSourceMaxBytes &&
    !/[\p{Cc}\p{Surrogate}]/u.test(value)
  );
}

const suffix = /~[0-9a-f]{8}$/;

/** An unused name to replace `old`, such as `a~5f3c9e01` for `a`. */
export function freshSource(random: Random, old: Source): Source {
  return childSource(random, parentSource(old));
}

/** Generates a new name for the node whose own source is `parent`. See {@link parentSource}. */
export function childSource(random: Random, parent: Source): Source {
  return `${parent}~${randomHex(random, 4)}`;
}

/** Strips the last random suffix. A name without one is returned unchanged. */
export function parentSource(source: Source): Source {
  return source.replace(suffix, "");
}
