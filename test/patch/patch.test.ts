/** Validation of JSON Patches (RFC 6902 §3, §4) and JSON Pointers (RFC 6901). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { decodePatch, operationJson } from "../../src/patch/patch.ts";
import { arrayIndex, parsePointer, pointerText } from "../../src/patch/pointer.ts";
import { randomJson, randomPatch } from "./random-json.ts";

suite("JSON Pointers (RFC 6901)", () => {
  test("parses and formats the example pointers of §5", () => {
    const examples: readonly (readonly [string, readonly string[]])[] = [
      ["", []],
      ["/foo", ["foo"]],
      ["/foo/0", ["foo", "0"]],
      ["/", [""]],
      ["/a~1b", ["a/b"]],
      ["/c%d", ["c%d"]],
      ["/i\\j", ["i\\j"]],
      ['/k"l', ['k"l']],
      ["/ ", [" "]],
      ["/m~0n", ["m~n"]],
      ["/~01", ["~1"]],
      ["//", ["", ""]],
    ];
    for (const [text, tokens] of examples) {
      assert.deepEqual(parsePointer(text), tokens);
      assert.equal(pointerText(tokens), text);
    }
  });

  test("a pointer must begin with a slash, and ~ must be followed by 0 or 1 (§3)", () => {
    for (const text of ["a", "a/b", " /a", "#/a", "/~", "/~2", "/a~/b", "/~~0"])
      assert.throws(() => parsePointer(text), SyntaxError, text);
  });

  test("an array index consists of digits without a leading zero (§4)", () => {
    for (const [token, index] of [
      ["0", 0],
      ["7", 7],
      ["10", 10],
      ["4294967295", 4294967295],
    ] as const)
      assert.equal(arrayIndex(token), index);
    for (const token of [
      "",
      "-",
      "-1",
      "+1",
      "00",
      "01",
      "1.0",
      "1e0",
      " 1",
      "1 ",
      "０",
      "99999999999",
    ])
      assert.equal(arrayIndex(token), -1, token);
  });
});

suite("decoding a JSON Patch (RFC 6902 §3, §4)", () => {
  const bad: readonly (readonly [string, unknown, RegExp])[] = [
    ["an object as a patch", { op: "add", path: "", value: 1 }, /array/],
    ["null as a patch", null, /array/],
    ["a string as a patch", "[]", /array/],
    ["a string as an operation", ["add"], /operation 0/],
    ["an array as an operation", [[]], /operation 0/],
    ["an operation without an op", [{ path: "" }], /operation 0 has no "op"/],
    ["an inherited op", [Object.create({ op: "remove", path: "/a" })], /no "op"/],
    [
      "an unknown op",
      [
        { op: "remove", path: "/a" },
        { op: "spam", path: "" },
      ],
      /"op" of operation 1 is "spam"/,
    ],
    ["an op in upper case", [{ op: "ADD", path: "", value: 1 }], /"ADD"/],
    ["an op that is not a string", [{ op: ["add"], path: "", value: 1 }], /"op" of operation 0/],
    ["an operation without a path", [{ op: "remove" }], /no "path"/],
    ["a path that is not a string", [{ op: "remove", path: 1 }], /"path" of operation 0 is 1/],
    ["a list of tokens as a path", [{ op: "remove", path: ["a"] }], /"path"/],
    ["a path that is not a pointer", [{ op: "remove", path: "a" }], /begin with "\/"/],
    ["add without a value", [{ op: "add", path: "" }], /no "value"/],
    ["replace without a value", [{ op: "replace", path: "" }], /no "value"/],
    ["test without a value", [{ op: "test", path: "" }], /no "value"/],
    ["undefined as a value", [{ op: "test", path: "", value: undefined }], /no "value"/],
    ["move without a source", [{ op: "move", path: "/a" }], /no "from"/],
    ["copy without a source", [{ op: "copy", path: "/a", value: 1 }], /no "from"/],
    [
      "a source that is not a pointer",
      [{ op: "copy", path: "/a", from: "b~" }],
      /"from" of operation 0/,
    ],
    ["NaN in a value", [{ op: "add", path: "", value: { a: [Number.NaN] } }], /NaN/],
    ["infinity as a value", [{ op: "add", path: "", value: -Infinity }], /-Infinity/],
    ["a Date as a value", [{ op: "add", path: "", value: new Date(0) }], /not JSON/],
    ["a Map in a value", [{ op: "add", path: "", value: [new Map()] }], /not JSON/],
    ["a bigint as a value", [{ op: "add", path: "", value: 1n }], /not JSON/],
    ["a function in a value", [{ op: "add", path: "", value: { toJSON: () => 1 } }], /not JSON/],
    ["undefined as an array element", [{ op: "add", path: "", value: [1, undefined] }], /not JSON/],
  ];
  for (const [title, patch, words] of bad) {
    test(`rejects ${title}`, () => {
      assert.throws(
        () => decodePatch(patch),
        (error) =>
          error instanceof TrubaError && error.code === "BADPATCH" && words.test(error.message),
      );
    });
  }

  test("P8: limits the number of operations in a patch", () => {
    const max = limits.documentPatchMaxOperations;
    assert.equal(decodePatch(removals(max)).length, max);
    assert.throws(() => decodePatch(removals(max + 1)), {
      code: "TOOLARGE",
      message: /10001.*10000/,
    });
  });

  test("P8: limits a pointer's tokens to the maximum document depth", () => {
    const max = limits.documentDepthMaxCount;
    assert.equal(decodePatch([{ op: "remove", path: "/a".repeat(max) }]).length, 1);
    assert.throws(() => decodePatch([{ op: "remove", path: "/a".repeat(max + 1) }]), {
      code: "BADPATCH",
    });
  });

  test("a decoded patch shares no objects with its input", () => {
    const value = { a: [1] };
    const patch = decodePatch([{ op: "add", path: "", value }]);
    value.a.push(2);
    assert.deepEqual(patch, [{ op: "add", path: [], value: { a: [1] } }]);
  });

  test("omits undefined members, as JSON.stringify does", () => {
    const patch = decodePatch([{ op: "add", path: "", value: { a: undefined, b: 1 } }]);
    assert.deepEqual(patch.map(operationJson), [{ op: "add", path: "", value: { b: 1 } }]);
  });

  test("drops members that do not belong to the operation", () => {
    const [operation] = decodePatch([{ op: "remove", path: "/a", from: "/b", value: 1, "~": {} }]);
    assert.deepEqual(operation, { op: "remove", path: ["a"] });
  });

  test("random patches round-trip through JSON", () => {
    for (let seed = 1; seed <= 500; seed++) {
      const random = new SeededRandom(seed);
      const patch = randomPatch(random, randomJson(random));
      const json = patch.map(operationJson);
      assert.deepEqual(decodePatch(JSON.parse(JSON.stringify(json))), patch, `seed ${seed}`);
    }
  });
});

function removals(count: number): unknown {
  return Array.from({ length: count }, () => ({ op: "remove", path: "/a" }));
}
