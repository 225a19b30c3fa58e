/** The memory that a node counts towards the limit, compared with the memory that it holds. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { before, suite, test } from "node:test";
import { promisify } from "node:util";
import { must } from "../../src/base/assert.ts";
import { documentKinds, itemKinds } from "./item-kinds.ts";
import type { Sample } from "./item-measure.ts";

// @inputs test/machines/item-measure.ts

/** V8 must not compile or sweep in the background, or discard code, between two samples. */
const flags = ["--expose-gc", "--single-threaded", "--no-flush-bytecode"];
/** What V8 keeps about the functions that it compiles meanwhile. */
const noiseBytes = 131_072;

suite("P8: the counted memory", () => {
  let results: Record<string, Sample[]> = {};

  before(async () => {
    const program = join(import.meta.dirname, "item-measure.ts");
    const { stdout } = await promisify(execFile)(process.execPath, [...flags, program]);
    results = JSON.parse(stdout) as typeof results;
  });

  for (const name of Object.keys({ ...itemKinds, ...documentKinds }))
    test(`of ${name} is within 15 % of the measured memory`, () => {
      const maxBytes = itemKinds[name]?.maxBytes ?? Infinity;
      for (const { count, counted, measured } of must(results[name])) {
        const text = `${counted} bytes counted and ${measured} measured, for ${count} items`;
        assert.ok(Math.abs(counted - measured) <= 0.15 * measured + noiseBytes, text);
        assert.ok(Math.max(counted, measured) <= count * maxBytes, text);
      }
    });
});
