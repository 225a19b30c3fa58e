/** Patches that could trip up JavaScript code: inherited property names and invalid indexes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { canonicalText } from "../../src/patch/canonical.ts";
import { parseJson } from "../../src/patch/json-text.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch } from "../../src/patch/patch.ts";
import { add, applyTo, copy, expect, failing, move, remove, replace, treeOf } from "./trees.ts";

/** Patches and their results. All are text, since `__proto__` in a literal is not a member. */
const attacks = [
  {
    title: "add treats __proto__ as an ordinary member",
    document: "{}",
    patch: '[{"op":"add","path":"/__proto__","value":{"polluted":1}}]',
    gives: '{"__proto__":{"polluted":1}}',
  },
  {
    title: "an own __proto__ member can be traversed, changed, tested and removed",
    document: '{"__proto__":{"a":1}}',
    patch:
      '[{"op":"test","path":"/__proto__/a","value":1},{"op":"replace","path":"/__proto__/a","value":2},{"op":"add","path":"/b","value":0},{"op":"copy","from":"/__proto__","path":"/c"},{"op":"remove","path":"/__proto__"}]',
    gives: '{"b":0,"c":{"a":2}}',
  },
  {
    title: "add, copy and move preserve a __proto__ member inside a value",
    document: "{}",
    patch:
      '[{"op":"add","path":"/a","value":{"__proto__":{"x":1},"y":2}},{"op":"copy","from":"/a","path":"/b"},{"op":"move","from":"/a/__proto__","path":"/c"}]',
    gives: '{"a":{"y":2},"b":{"__proto__":{"x":1},"y":2},"c":{"x":1}}',
  },
  {
    title: "constructor, prototype and hasOwnProperty are ordinary member names",
    document: '{"constructor":{"prototype":1}}',
    patch:
      '[{"op":"replace","path":"/constructor/prototype","value":2},{"op":"add","path":"/prototype","value":3},{"op":"add","path":"/hasOwnProperty","value":4}]',
    gives: '{"constructor":{"prototype":2},"hasOwnProperty":4,"prototype":3}',
  },
  {
    title: 'a member name may be "-" or look like an index',
    document: '{"-":1}',
    patch: '[{"op":"replace","path":"/-","value":2},{"op":"add","path":"/01","value":3}]',
    gives: '{"-":2,"01":3}',
  },
  {
    title: "moving /a to /ab is not a move into itself",
    document: '{"a":1}',
    patch: '[{"op":"move","from":"/a","path":"/ab"}]',
    gives: '{"ab":1}',
  },
  {
    title: "a nested value can be moved to the root",
    document: '{"a":{"b":[1]},"c":2}',
    patch: '[{"op":"move","from":"/a/b","path":""}]',
    gives: "[1]",
  },
  {
    title: "copying the document into itself creates no cycle",
    document: '{"a":1}',
    patch: '[{"op":"copy","from":"","path":"/b"},{"op":"add","path":"/b/c","value":2}]',
    gives: '{"a":1,"b":{"a":1,"c":2}}',
  },
  {
    title: "changing a copy does not change the original",
    document: '{"a":{"x":[1]}}',
    patch: '[{"op":"copy","from":"/a","path":"/b"},{"op":"add","path":"/b/x/-","value":2}]',
    gives: '{"a":{"x":[1]},"b":{"x":[1,2]}}',
  },
  {
    title: "test ignores member order, and treats 1.0 as 1 and -0 as 0",
    document: '{"a":{"x":1.0,"y":[-0]}}',
    patch: '[{"op":"test","path":"/a","value":{"y":[0],"x":1}}]',
    gives: '{"a":{"x":1,"y":[0]}}',
  },
  {
    title: "pointer escapes are decoded once, so ~01 means ~1",
    document: '{"~1":1,"/":2}',
    patch: '[{"op":"remove","path":"/~01"},{"op":"test","path":"/~1","value":2}]',
    gives: '{"/":2}',
  },
  {
    title: "member names may be empty",
    document: '{"":{"":1}}',
    patch: '[{"op":"test","path":"//","value":1},{"op":"add","path":"/","value":2}]',
    gives: '{"":2}',
  },
  {
    title: "ignores operation members that RFC 6902 does not define",
    document: "{}",
    patch:
      '[{"op":"add","path":"/a","value":1,"from":7,"~":{"t":[1,2]},"__proto__":{"op":"remove"}},{"op":"remove","path":"/a","value":3}]',
    gives: "{}",
  },
  {
    title: "a patch may be empty",
    document: '{"a":1}',
    patch: "[]",
    gives: '{"a":1}',
  },
];

/** Patches that fail, grouped by failure reason. */
const failures: Record<string, [title: string, document: string, ...patch: object[]][]> = {
  missing: [
    ["add cannot traverse the inherited __proto__", "{}", add("/__proto__/polluted", 1)],
    ["add cannot traverse constructor.prototype", "{}", add("/constructor/prototype/polluted", 1)],
    ["cannot remove an inherited property", "{}", remove("/toString")],
    ["cannot replace an inherited property", "{}", replace("/constructor", 1)],
    ["cannot copy an inherited property", "{}", copy("/constructor", "/a")],
    ["cannot move an inherited property", "{}", move("/__proto__", "/a")],
    ["cannot test an inherited property", "{}", expect("/__proto__", {})],
    [
      "a test for null matches a null member, but not a missing one",
      '{"a":null}',
      expect("/a", null),
      expect("/b", null),
    ],
    [
      "a move to the same path is a no-op, but fails if the path is missing",
      '{"a":[1,2]}',
      move("/a/1", "/a/1"),
      move("", ""),
      move("/b", "/b"),
    ],
    ["the document cannot be removed", '{"a":1}', remove("")],
    [
      "a failed operation rolls back the patch's earlier operations",
      '{"a":[1,2,3],"b":{"c":1}}',
      remove("/a/0"),
      move("/b/c", "/a/-"),
      replace("", { z: 1 }),
      add("/a/0", 9),
    ],
  ],
  "bad-index": [
    ["cannot replace an array's length", "[1,2]", replace("/length", 0)],
    ["cannot copy an array's length", '{"a":[1,2]}', copy("/a/length", "/b")],
    ["cannot add to an array's __proto__", "[]", add("/__proto__/x", 1)],
    ["cannot replace an array's prototype", "[]", add("/__proto__", [])],
    ["rejects an index with a leading zero", "[1,2]", remove("/01")],
    ["rejects a negative index", "[1,2]", remove("/-1")],
    ["rejects an index with an exponent", "[1,2]", expect("/1", 2), expect("/1e0", 2)],
    ['cannot remove the index "-"', "[1]", remove("/-")],
    ['cannot move from the index "-"', "[1]", move("/-", "/0")],
  ],
  "not-container": [
    ["cannot index into a string", '{"a":"xyz"}', expect("/a/0", "x")],
    ["cannot copy a string's length", '{"a":"xyz"}', copy("/a/length", "/b")],
    ["cannot add a member to a number", '{"a":5}', add("/a/b", 1)],
  ],
  "out-of-range": [
    ["rejects a huge index instead of creating a sparse array", "[1]", add("/4294967295", 1)],
    [
      "can add an element directly after the last one, but no further",
      "[1]",
      add("/1", 2),
      add("/3", 3),
    ],
  ],
  "into-itself": [
    ["cannot move a value into itself", '{"a":{"b":{}}}', move("/a", "/a/b/c")],
    ["cannot move the document into itself", '{"a":1}', move("", "/b")],
  ],
  "test-failed": [
    ["test distinguishes a number from a string of its digits", '{"a":1}', expect("/a", "1")],
    [
      "test distinguishes an array from an object with the same keys",
      '{"a":[1]}',
      expect("/a", { "0": 1 }),
    ],
    ["test does not match inherited properties", '{"a":{"b":1}}', expect("/a", { toString: 1 })],
  ],
};
for (const [gives, rows] of Object.entries(failures))
  for (const [title, document, ...patch] of rows)
    attacks.push({ title, document, patch: JSON.stringify(patch), gives });

suite("hostile patches (RFC 6902, P6)", () => {
  for (const { title, document, patch, gives } of attacks) {
    test(title, () => {
      const tree = treeOf(document);
      const before = canonicalText(tree.value);
      const failure = applyTo(tree, parseJson(patch, "the patch"));
      if (failure === undefined) assert.equal(canonicalText(tree.value), gives);
      else {
        assert.equal(failure.reason, gives, failure.text);
        assert.equal(canonicalText(tree.value), before);
      }
      assert.equal(({} as Readonly<Record<string, unknown>>)["polluted"], undefined);
      assert.equal(Object.getPrototypeOf(tree.value), prototypeOf(tree.value));
    });
  }

  test("a patch does not see properties that other code added to Object.prototype", () => {
    const prototype = Object.prototype as unknown as Record<string, unknown>;
    prototype["planted"] = { deep: 1 };
    try {
      assert.equal(failing('{"a":1}', [{ op: "remove", path: "/planted" }]).reason, "missing");
      assert.equal(canonicalText({ a: {} }), '{"a":{}}');
      assert.throws(() => decodePatch([{ op: "add", path: "/a" }]), { code: "BADPATCH" });
    } finally {
      delete prototype["planted"];
    }
  });
});

function prototypeOf(value: Json): unknown {
  return Array.isArray(value) ? Array.prototype : Object.getPrototypeOf(Object(value));
}
