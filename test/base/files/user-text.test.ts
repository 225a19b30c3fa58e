/** Decoding of user-supplied text files. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { readText } from "../../../src/base/files/user-text.ts";

const text = 'city: "Zürich"\nwhere: "Казань"\n';

suite("user-supplied text", () => {
  test("accepts UTF-8 and drops a leading byte-order mark", () => {
    for (const mark of ["", "\ufeff"])
      assert.deepEqual(readText(Buffer.from(mark + text)), { text });
    assert.deepEqual(readText(new Uint8Array()), { text: "" });
  });

  test("rejects other encodings and names the likely one", () => {
    const latin = Buffer.from("a: 1\nb: Zürich\n", "latin1");
    for (const [bytes, problem] of [
      [latin, /^is not valid UTF-8 at line 2; .*Windows-1251 or Latin-1.* save it as UTF-8$/],
      [Buffer.from(text, "utf16le"), /^is encoded in UTF-16; /],
      [Buffer.from(`\ufeff${text}`, "utf16le"), /^is encoded in UTF-16; /],
      [Buffer.from(`\ufeff${text}`, "utf16le").swap16(), /^is encoded in UTF-16; /],
      [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /^is encoded in UTF-32; /],
    ] as const) {
      const reading = readText(bytes);
      assert.ok("problem" in reading);
      assert.match(reading.problem, problem);
    }
  });

  test("random text round-trips through UTF-8", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "grapheme", maxLength: 40 }), (given) => {
        fc.pre(!given.startsWith("\ufeff") && !given.slice(0, 2).includes("\0"));
        assert.deepEqual(readText(Buffer.from(given)), { text: given });
      }),
    );
  });
});
