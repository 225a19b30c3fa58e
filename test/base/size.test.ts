/** The one reader of sizes and whole numbers, and what it makes of nearly right ones. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { sizeSuggestion, readSize, readWholeNumber, sizeText } from "../../src/base/size.ts";

suite("sizes as text", () => {
  test("one byte is singular", () => {
    assert.deepEqual([1, 2, 1_536].map(sizeText), ["1 byte", "2 bytes", "1.5 KiB"]);
  });

  test("bytes, with commas between groups of three or without, and units of 1,024 and of 1,000", () => {
    for (const [text, bytes] of [
      ["0", 0],
      ["67108864", 67_108_864],
      ["67,108,864", 67_108_864],
      ["64MiB", 67_108_864],
      ["1.5KiB", 1_536],
      ["1GB", 1e9],
      ["10kB", 10_000],
      ["7B", 7],
    ] as const)
      assert.equal(readSize(text), bytes, text);
    for (const text of [
      "",
      "B",
      "-1",
      "1e3",
      "01",
      "6,71",
      "1,0000",
      "0.3KiB",
      "9999999TiB",
      "1 B",
    ])
      assert.equal(readSize(text), undefined, text);
    assert.equal(readWholeNumber("1,024"), 1_024);
    assert.equal(readWholeNumber("1KiB"), undefined);
  });

  test("what is nearly a size is told with the one that is meant", () => {
    for (const text of ["64M", "64m", "64mb", "64 MiB", "64Mi", '"64mib"'])
      assert.equal(sizeSuggestion(text), "; did you mean 64MiB?", text);
    for (const text of ["64MiB", "many", "", "1e9"]) assert.equal(sizeSuggestion(text), "", text);
  });
});
