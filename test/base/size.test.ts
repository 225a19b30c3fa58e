/** Parsing of sizes and whole numbers, and suggestions for near misses. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { sizeSuggestion, readSize, readWholeNumber, sizeText } from "../../src/base/size.ts";

suite("sizes as text", () => {
  test("formats one byte in the singular and larger sizes with a unit", () => {
    assert.deepEqual([1, 2, 1_536].map(sizeText), ["1 byte", "2 bytes", "1.5 KiB"]);
  });

  test("parses byte counts with optional commas, and binary and decimal units", () => {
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

  test("suggests the intended size for a near miss", () => {
    for (const text of ["64M", "64m", "64mb", "64 MiB", "64Mi", '"64mib"'])
      assert.equal(sizeSuggestion(text), "; did you mean 64MiB?", text);
    for (const text of ["64MiB", "many", "", "1e9"]) assert.equal(sizeSuggestion(text), "", text);
  });
});
