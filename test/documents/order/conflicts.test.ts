/** Conflicts among transactions whose authors did not know of each other. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { findConflicts } from "../../../src/documents/order/conflicts.ts";
import type { PlacedTransaction } from "../../../src/documents/vocabulary.ts";
import { brief, conflicts, placed, by } from "./conflicts-world.ts";

suite("conflicts", () => {
  test("reports a value as shadowed when a writer overwrites it without having seen it", () => {
    const found = conflicts({ x: 0 }, [
      by("a:1", {}, ["replace", "/x", 1]),
      by("b:1", {}, ["replace", "/x", 2]),
    ]);
    assert.deepEqual(found, [
      {
        kind: "shadowed",
        path: "/x",
        loser: { source: "a", id: 1 },
        winner: { source: "b", id: 1 },
        lost: 1,
        kept: 2,
        text: 'b:1 overwrote "/x" of a:1; its author had not seen that change',
      },
    ]);
  });

  test("overwriting a value that the author had seen or written is not a conflict", () => {
    const found = conflicts({ x: 0 }, [
      by("a:1", {}, ["replace", "/x", 1]),
      by("a:2", {}, ["replace", "/x", 2]),
      by("b:1", { a: 2 }, ["replace", "/x", 3]),
    ]);
    assert.deepEqual(found, []);
  });

  test("concurrent writes of the same value and overlapping removals are not conflicts", () => {
    const found = conflicts({ x: { y: 1 }, z: 1 }, [
      by("a:1", {}, ["replace", "/z", [1, { k: 2 }]]),
      by("b:1", {}, ["replace", "/z", [1.0, { k: 2 }]]),
      by("a:2", {}, ["remove", "/x/y"]),
      by("b:2", {}, ["remove", "/x"]),
    ]);
    assert.deepEqual(found, []);
  });

  test("a write to a parent shadows children that it changes; a write to a child shadows nothing", () => {
    const below = conflicts({}, [
      by("a:1", {}, ["add", "/m", { x: 1 }]),
      by("b:1", {}, ["add", "/m/y", 2]),
    ]);
    assert.deepEqual(below, []);
    const around = conflicts({ m: {} }, [
      by("a:1", {}, ["add", "/m/x", 1]),
      by("a:2", {}, ["add", "/m/y", 2]),
      by("b:1", {}, ["replace", "/m", { x: 1 }]),
    ]);
    assert.deepEqual(brief(around), ["shadowed /m/y a:2 by b:1"]);
    assert.deepEqual([around[0]?.lost, around[0]?.kept], [2, undefined]);
    assert.match(around[0]?.text ?? "", /with all of "\/m"/);
  });

  test("a removal can shadow a write, and a write can shadow a removal", () => {
    const found = conflicts({ x: 0, y: 0 }, [
      by("a:1", {}, ["replace", "/x", 1], ["remove", "/y"]),
      by("b:1", {}, ["remove", "/x"], ["add", "/y", 5]),
    ]);
    assert.deepEqual(brief(found), ["shadowed /x a:1 by b:1", "shadowed /y a:1 by b:1"]);
    assert.match(found[0]?.text ?? "", /b:1 removed "\/x" of a:1/);
    assert.deepEqual([found[1]?.lost, found[1]?.kept], [undefined, 5]);
  });

  test("only the latest of a chain of informed overwrites is reported as shadowed", () => {
    const found = conflicts({ x: 0 }, [
      by("a:1", {}, ["replace", "/x", 1]),
      by("c:1", { a: 1 }, ["replace", "/x", 2]),
      by("b:1", {}, ["replace", "/x", 3]),
    ]);
    assert.deepEqual(brief(found), ["shadowed /x c:1 by b:1"]);
  });

  test("there is no conflict if the earlier author had seen a transaction that was adopted late", () => {
    const found = conflicts({ x: 0 }, [
      by("a:1", { p: 1 }, ["replace", "/x", 1]),
      by("p:1", undefined, ["replace", "/x", 2]),
    ]);
    assert.deepEqual(found, []);
  });

  test("a conflict with a plain peer states that it is unknown what the peer had seen", () => {
    const found = conflicts({ x: 0 }, [
      by("a:1", {}, ["replace", "/x", 1]),
      by("p:1", undefined, ["replace", "/x", 2]),
    ]);
    assert.deepEqual(brief(found), ["shadowed /x a:1 by p:1"]);
    assert.match(found[0]?.text ?? "", /it is not known which changes its author had seen/);
  });

  test("copy and move shadow their target, but a value that was moved away is not lost", () => {
    const found = conflicts({ v: 6, x: 0, y: 9, z: 8 }, [
      by("a:1", {}, ["replace", "/v", 1], ["replace", "/x", 2], ["replace", "/z", 3]),
      by("b:1", {}, ["copy", "/y", "/x"], ["move", "/v", "/z"]),
    ]);
    assert.deepEqual(brief(found), ["shadowed /x a:1 by b:1", "shadowed /z a:1 by b:1"]);
    assert.deepEqual([found[1]?.lost, found[1]?.kept], [3, 1]);
  });

  test("reports drift when a concurrent insert shifts an array index", () => {
    const found = conflicts({ l: [10, 20, 30] }, [
      by("a:1", {}, ["add", "/l/1", 15]),
      by("b:1", {}, ["replace", "/l/2", 31]),
    ]);
    assert.deepEqual(found, [
      {
        kind: "drift",
        path: "/l/2",
        loser: { source: "b", id: 1 },
        winner: { source: "a", id: 1 },
        lost: 31,
        kept: 31,
        text: 'elements of "/l" had been moved by a:1 when b:1 referred to index 2; its author had not seen that change',
      },
    ]);
  });

  test("indexes before a concurrent insert and appends to the end do not drift", () => {
    const found = conflicts({ l: [10, 20, 30] }, [
      by("a:1", {}, ["add", "/l/2", 15], ["add", "/l/-", 40]),
      by("b:1", {}, ["replace", "/l/1", 21], ["add", "/l/2", 5], ["add", "/l/-", 50]),
      by("c:1", { a: 1, b: 1 }, ["remove", "/l/2"]),
    ]);
    assert.deepEqual(found, []);
  });

  test("a removal makes later indexes drift, also inside a path and in the from path of a copy", () => {
    const found = conflicts({ l: [{ n: 1 }, { n: 2 }, { n: 3 }], m: 0 }, [
      by("a:1", {}, ["remove", "/l/0"]),
      by("b:1", {}, ["replace", "/l/1/n", 7]),
      by("c:1", {}, ["copy", "/m", "/l/0/n"]),
      by("d:1", { a: 1, c: 1 }, ["replace", "/l/0/n", 8]),
    ]);
    assert.deepEqual(brief(found), ["drift /l/1/n b:1 by a:1", "drift /l/0/n c:1 by a:1"]);
  });

  test("a move makes indexes drift in both its source array and its target array", () => {
    const found = conflicts({ l: [10, 20], m: [30, 40], x: 0 }, [
      by("a:1", {}, ["move", "/l/0", "/x"]),
      by("c:1", {}, ["move", "/x", "/m/0"]),
      by("b:1", {}, ["replace", "/l/0", 5], ["replace", "/m/1", 6]),
    ]);
    assert.deepEqual(brief(found), ["drift /l/0 b:1 by a:1", "drift /m/1 b:1 by c:1"]);
  });

  test("an object key that looks like an index does not drift", () => {
    const found = conflicts({ "0": 1, o: { "1": 2 } }, [
      by("a:1", {}, ["remove", "/0"], ["remove", "/o/1"]),
      by("b:1", { a: 1 }, ["add", "/1", 5], ["add", "/o/2", 3]),
    ]);
    assert.deepEqual(found, []);
  });

  test("tracks a written value across array shifts, and reports it shadowed at its new index", () => {
    const found = conflicts({ l: [{ x: 1 }, { x: 2 }] }, [
      by("a:1", {}, ["replace", "/l/1/x", 5]),
      by("b:1", { a: 1 }, ["add", "/l/0", { x: 0 }]),
      by("c:1", { b: 1 }, ["replace", "/l/1/x", 6]),
      by("c:2", { b: 1 }, ["replace", "/l/2/x", 7]),
    ]);
    assert.deepEqual(brief(found), ["shadowed /l/1/x a:1 by c:2"]);
    assert.deepEqual([found[0]?.lost, found[0]?.kept], [5, 7]);
  });

  test("removing an array element shadows a concurrent write inside it", () => {
    const found = conflicts({ l: [{ x: 1 }] }, [
      by("a:1", {}, ["replace", "/l/0/x", 5]),
      by("b:1", {}, ["remove", "/l/0"]),
    ]);
    assert.deepEqual(brief(found), ["shadowed /l/0/x a:1 by b:1"]);
  });

  test("a rejection is attributed to the last writer of the path at which it failed", () => {
    const found = conflicts({ x: { y: 1 }, t: 1 }, [
      by("a:1", {}, ["replace", "/t", 2]),
      by("a:2", {}, ["remove", "/x"]),
      by("b:1", {}, ["replace", "/x/y", 3]),
      by("b:2", { a: 1 }, ["test", "/t", 1], ["replace", "/t", 9]),
    ]);
    assert.deepEqual(found, [
      {
        kind: "rejected",
        path: "/x/y",
        loser: { source: "b", id: 1 },
        winner: { source: "a", id: 2 },
        lost: 3,
        text: '"/x/y" does not exist: the document has no member "x"; a:2 removed "/x" earlier; its author had not seen that change',
      },
      {
        kind: "rejected",
        path: "/t",
        loser: { source: "b", id: 2 },
        winner: { source: "a", id: 1 },
        lost: 1,
        kept: 2,
        text: '"/t" does not equal the value of the "test" operation; a:1 wrote "/t" earlier; its author had seen that change',
      },
    ]);
  });

  test("a failed test is attributed to a nested write, and a bad index to a concurrent removal", () => {
    const found = conflicts({ x: { y: { z: 1 } }, l: [1, 2] }, [
      by("a:1", {}, ["replace", "/x/y/z", 2]),
      by("c:1", {}, ["remove", "/l/0"]),
      by("b:1", {}, ["test", "/x", { y: { z: 1 } }]),
      by("b:2", {}, ["replace", "/l/1", 5]),
    ]);
    assert.deepEqual(brief(found), ["rejected /x b:1 by a:1", "rejected /l/1 b:2 by c:1"]);
  });

  test("a rejection without a cause names no winner, and a rejected patch counts as no write", () => {
    const found = conflicts({ x: 1 }, [
      by("b:1", {}, ["replace", "/y", 3]),
      by("a:1", {}, ["replace", "/x", 2]),
      by("b:2", {}, ["replace", "/x", 3], ["move", "/q", "/x"]),
      by("c:1", {}, ["add", "/y", 3]),
    ]);
    assert.deepEqual(brief(found), ["rejected /y b:1", "rejected /q b:2"]);
  });

  test("records and malformed transactions are not writes; malformed ones are reported as rejected", () => {
    const record: PlacedTransaction = {
      ...placed("a:1", [{ op: "add", path: "/x", value: 1 }]),
      kind: "record",
    };
    const malformed: PlacedTransaction = {
      ...placed("b:1", ["no operation"]),
      verdict: {
        kind: "rejected",
        operation: 0,
        op: "",
        path: "",
        reason: "malformed",
        text: "not JSON",
      },
    };
    const after = placed("c:1", [{ op: "add", path: "/x", value: 2 }]);
    const found = findConflicts([record, malformed, after], { x: 2 });
    assert.deepEqual(brief(found), ["rejected  b:1"]);
    assert.equal(found[0]?.text, "not JSON");
  });

  test("finds conflicts for keys and sources named __proto__ or constructor", () => {
    const found = conflicts({}, [
      by("__proto__:1", {}, ["add", "/constructor", 1], ["add", "/__proto__", 1]),
      by("constructor:1", {}, ["add", "/constructor", 2], ["add", "/__proto__", 2]),
    ]);
    assert.deepEqual(brief(found), [
      "shadowed /constructor __proto__:1 by constructor:1",
      "shadowed /__proto__ __proto__:1 by constructor:1",
    ]);
  });
});
