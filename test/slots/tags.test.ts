import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { slotOf } from "../../src/slots/slots.ts";
import { tagOfKey, tagOfRecordKey } from "../../src/slots/tags.ts";

const uuid = "0B5DA5B0-9C5A-4E6F-8B0E-3F3C7A1D2E4F";
const slot = (text: string): number => slotOf(Buffer.from(text, "utf8"));

suite("tags of keys", () => {
  test("a key's tag is the text in its first braces, with its case preserved", () => {
    assert.equal(tagOfKey("{Order-7}mail"), "Order-7");
    assert.equal(tagOfKey("a{b}c{d}"), "b");
    assert.equal(tagOfKey("{{b}"), "{b");
  });

  test("a key without a tag is its own tag, if it is valid as one", () => {
    assert.equal(tagOfKey("mail"), "mail");
    assert.equal(tagOfKey("a{b"), "a{b");
    assert.equal(tagOfKey("{}mail"), undefined);
    assert.equal(tagOfKey("x".repeat(65)), undefined);
  });

  test("the tag of any key maps to that key's slot", async () => {
    const key = fc.string({ unit: fc.constantFrom("a", "B", "{", "}", "é"), maxLength: 12 });
    await fc.assert(
      fc.property(key, (text) => {
        const tag = tagOfKey(text);
        if (tag !== undefined && tag !== "") assert.equal(slot(`{${tag}}`), slot(text));
      }),
    );
  });

  test("a record key's UUID is lowercased for its tag, but an explicit tag is kept as written", () => {
    assert.equal(tagOfRecordKey(uuid), uuid.toLowerCase());
    assert.equal(tagOfRecordKey(`{Order-7}${uuid}`), "Order-7");
    assert.equal(tagOfRecordKey("Order-7"), "Order-7");
  });
});
