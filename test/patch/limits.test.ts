/** Small patches that demand excessive size, depth or work are rejected as a whole. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { canonicalText } from "../../src/patch/canonical.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch } from "../../src/patch/patch.ts";
import { add, applyTo, copy, expect, failing, move, replace, treeOf } from "./trees.ts";

suite("hostile patches: limits (P8)", () => {
  test("D14: a patch that copies the document into itself 30 times fails early, changing nothing", () => {
    const tree = treeOf('{"a":"0123456789"}');
    const patch = Array.from({ length: 30 }, (_, at) => ({
      op: "copy",
      from: "",
      path: `/c${at}`,
    }));
    const failure = applyTo(tree, patch);
    assert.equal(failure?.reason, "too-large");
    assert.equal(canonicalText(tree.value), '{"a":"0123456789"}');
    // Each copy doubles the document, and the first copy over the limit aborts the patch.
    assert.ok(
      failure.operation < Math.log2(limits.documentMaxBytes),
      `${failure.operation} copies`,
    );
  });

  test("thousands of copies to the same path fail, although the document stays small", () => {
    const tree = treeOf(JSON.stringify({ a: "x".repeat(1_000_000), b: 0 }));
    const again = Array.from({ length: 10_000 }, () => copy("/a", "/b"));
    const failure = applyTo(tree, again);
    assert.equal(failure?.reason, "too-large");
    assert.equal(failure?.operation, Math.floor(limits.documentMaxBytes / 1_000_002));
  });

  test("the limit on copied bytes applies to each patch separately", () => {
    const tree = treeOf(JSON.stringify({ a: "x".repeat(1_000_000), b: 0 }));
    const patch = [copy("/a", "/b")];
    for (let patches = 0; patches < 40; patches++) assert.equal(applyTo(tree, patch), undefined);
  });

  test("1,000 insertions fail at the front of a huge array, but succeed at its end", () => {
    const array = JSON.stringify(Array.from({ length: 1_000_000 }, () => 0));
    assert.equal(failing(array, thousandAt("/0")).reason, "too-large");
    assert.equal(applyTo(treeOf(array), thousandAt("/-")), undefined);
  });

  test("a patch that moves a large value deeper and back hundreds of times fails", () => {
    const tree = treeOf(JSON.stringify({ a: { x: "y".repeat(1_000_000) }, b: {} }));
    const moves = Array.from({ length: 1_000 }, (_, at) =>
      at % 2 === 0 ? move("/a", "/b/a") : move("/b/a", "/a"),
    );
    assert.equal(applyTo(tree, moves)?.reason, "too-large");
  });

  test("reports the operation that makes the document too large, not an earlier one", () => {
    const grow = [add("/a", "x".repeat(90)), add("/b", "x".repeat(90))];
    const tree = treeOf("{}");
    const failure = tree.apply(decodePatch(grow), undefined, { upsert: false, maxWeight: 110 });
    assert.deepEqual([failure?.operation, failure?.reason, failure?.path], [1, "too-large", "/b"]);
    assert.equal(canonicalText(tree.value), "{}");
  });

  test("a document that is already too large may shrink or keep its size, but not grow", () => {
    const tree = treeOf(JSON.stringify({ a: "x".repeat(200), b: 1 }));
    const shrink = [replace("/b", 2), replace("/a", "x".repeat(190))];
    const tight = { upsert: false, maxWeight: 100 };
    assert.equal(tree.apply(decodePatch(shrink), undefined, tight), undefined);
    const grow = [add("/c", 1)];
    assert.equal(tree.apply(decodePatch(grow), undefined, tight)?.reason, "too-large");
  });

  test("add, copy and move cannot nest a document deeper than 256 levels", () => {
    const max = limits.documentDepthMaxCount;
    const nest = (levels: number): unknown => [add("/x", nested(levels))];
    assert.equal(applyTo(treeOf("{}"), nest(max - 1)), undefined);
    assert.equal(failing("{}", nest(max)).reason, "too-deep");
    const half = JSON.stringify({ a: nested(max - 1), b: { c: {} } });
    assert.equal(failing(half, [copy("/a", "/b/d")]).reason, "too-deep");
    assert.equal(failing(half, [move("/a", "/b/d")]).reason, "too-deep");
    assert.equal(failing(half, [move("/a", "/b/c/d")]).reason, "too-deep");
    const upsert = { upsert: true, maxWeight: limits.documentMaxBytes };
    const deep = decodePatch([replace("/b/d", nested(max - 1))]);
    assert.equal(treeOf(half).apply(deep, undefined, upsert)?.reason, "too-deep");
  });

  test("a value in a patch may nest at most 256 levels", () => {
    const max = limits.documentDepthMaxCount;
    assert.equal(decodePatch([add("", nested(max))]).length, 1);
    assert.throws(
      () => decodePatch([add("", nested(max + 1))]),
      (error) => error instanceof TrubaError && error.code === "TOOLARGE",
    );
  });

  test("a failure report stays short, however large the values or the path", () => {
    const tree = treeOf(JSON.stringify({ big: Array.from({ length: 100_000 }, () => "x") }));
    const path = `/${"p".repeat(100_000)}`;
    const failed = applyTo(tree, [expect("/big", "y".repeat(100_000))]);
    assert.equal(failed?.reason, "test-failed");
    assert.ok(JSON.stringify(failed).length < 1_000);
    const missing = applyTo(tree, [{ op: "remove", path }]);
    assert.ok(missing !== undefined && missing.text.length < 1_000);
  });

  test("a failed test reports the expected value and the actual value at that time", () => {
    const tree = treeOf('{"a":{"b":[1]}}');
    const failure = applyTo(tree, [expect("/a", 7)]);
    applyTo(tree, [add("/a/b/-", 2)]);
    assert.deepEqual(failure, {
      operation: 0,
      op: "test",
      path: "/a",
      reason: "test-failed",
      text: '"/a" does not equal the value of the "test" operation',
      expected: 7,
      actual: { b: [1] },
    });
    assert.deepEqual(failing('{"a":1}', [expect("/b", 1)]), {
      operation: 0,
      op: "test",
      path: "/b",
      reason: "missing",
      text: '"/b" does not exist: the document has no member "b"',
      expected: 1,
    });
  });
});

function nested(levels: number): Json {
  let value: Json = 0;
  for (let level = 0; level < levels; level++) value = level % 2 === 0 ? [value] : { a: value };
  return value;
}

function thousandAt(path: string): Json {
  return Array.from({ length: 1_000 }, () => ({ op: "add", path, value: 1 }));
}
