/** Stands for the log's files in tests of machines: it keeps every entry, and counts references. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { checksum } from "../../src/base/checksum.ts";
import { type Reference, referenceKey } from "../../src/values/reference.ts";
import type { ValueSource } from "../../src/values/value-source.ts";

export class MemoryValues implements ValueSource {
  entries = new Map<number, Buffer>();
  readonly counts = new Map<string, number>();

  count(reference: Reference, change: 1 | -1): void {
    const key = referenceKey(reference);
    const count = (this.counts.get(key) ?? 0) + change;
    assert.ok(count >= 0, "a reference was lost twice");
    if (count === 0) this.counts.delete(key);
    else this.counts.set(key, count);
  }

  cached(reference: Reference): Buffer {
    const { position, offset, length } = reference;
    const bytes = must(this.entries.get(position)).subarray(offset, offset + length);
    assert.equal(checksum(bytes), reference.checksum);
    return bytes;
  }

  maybeCountSpan = () => false;
  offer = () => {};
  isCached = () => true;
  read = () => assert.fail("every value is cached");
  maybeReadAhead = () => false;
}
