/** The one reader of text files. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { readText } from "../../../src/base/files/user-text.ts";

const text = 'city: "Zürich"\nwhere: "Казань"\n';

suite("text that people bring", () => {
  test("UTF-8 is taken, and a byte-order mark before it dropped", () => {
    for (const mark of ["", "\ufeff"])
      assert.deepEqual(readText(Buffer.from(mark + text)), { text });
    assert.deepEqual(readText(new Uint8Array()), { text: "" });
  });

  test("anything else is refused by name", () => {
    const latin = Buffer.from("a: 1\nb: Zürich\n", "latin1");
    for (const [bytes, problem] of [
      [latin, /^is not UTF-8 from line 2 on; .*Windows-1251 or Latin-1.* saved as UTF-8$/],
      [Buffer.from(text, "utf16le"), /^is in UTF-16; /],
      [Buffer.from(`\ufeff${text}`, "utf16le"), /^is in UTF-16; /],
      [Buffer.from(`\ufeff${text}`, "utf16le").swap16(), /^is in UTF-16; /],
      [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /^is in UTF-32; /],
    ] as const) {
      const reading = readText(bytes);
      assert.ok("problem" in reading);
      assert.match(reading.problem, problem);
    }
  });

  test("whatever is written as UTF-8 comes back", () => {
    fc.assert(
      fc.property(fc.string({ unit: "grapheme", maxLength: 40 }), (given) => {
        fc.pre(!given.startsWith("\ufeff") && !given.slice(0, 2).includes("\0"));
        assert.deepEqual(readText(Buffer.from(given)), { text: given });
      }),
    );
  });
});
