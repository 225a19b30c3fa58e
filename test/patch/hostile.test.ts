/** Patches that could break a JavaScript engine: inherited names and false indexes. */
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
    title: "a member called __proto__ is added to an object as any other",
    document: "{}",
    patch: '[{"op":"add","path":"/__proto__","value":{"polluted":1}}]',
    gives: '{"__proto__":{"polluted":1}}',
  },
  {
    title: "an own __proto__ can be walked through, changed, tested and removed",
    document: '{"__proto__":{"a":1}}',
    patch:
      '[{"op":"test","path":"/__proto__/a","value":1},{"op":"replace","path":"/__proto__/a","value":2},{"op":"add","path":"/b","value":0},{"op":"copy","from":"/__proto__","path":"/c"},{"op":"remove","path":"/__proto__"}]',
    gives: '{"b":0,"c":{"a":2}}',
  },
  {
    title: "a value with a member __proto__ comes in whole, also by copy and move",
    document: "{}",
    patch:
      '[{"op":"add","path":"/a","value":{"__proto__":{"x":1},"y":2}},{"op":"copy","from":"/a","path":"/b"},{"op":"move","from":"/a/__proto__","path":"/c"}]',
    gives: '{"a":{"y":2},"b":{"__proto__":{"x":1},"y":2},"c":{"x":1}}',
  },
  {
    title: "members called constructor, prototype and hasOwnProperty are members",
    document: '{"constructor":{"prototype":1}}',
    patch:
      '[{"op":"replace","path":"/constructor/prototype","value":2},{"op":"add","path":"/prototype","value":3},{"op":"add","path":"/hasOwnProperty","value":4}]',
    gives: '{"constructor":{"prototype":2},"hasOwnProperty":4,"prototype":3}',
  },
  {
    title: 'a member may be called "-" or like an index',
    document: '{"-":1}',
    patch: '[{"op":"replace","path":"/-","value":2},{"op":"add","path":"/01","value":3}]',
    gives: '{"-":2,"01":3}',
  },
  {
    title: "a name that begins like another is not inside it",
    document: '{"a":1}',
    patch: '[{"op":"move","from":"/a","path":"/ab"}]',
    gives: '{"ab":1}',
  },
  {
    title: "a part of the document can become the document",
    document: '{"a":{"b":[1]},"c":2}',
    patch: '[{"op":"move","from":"/a/b","path":""}]',
    gives: "[1]",
  },
  {
    title: "a copy of the document into itself is a copy",
    document: '{"a":1}',
    patch: '[{"op":"copy","from":"","path":"/b"},{"op":"add","path":"/b/c","value":2}]',
    gives: '{"a":1,"b":{"a":1,"c":2}}',
  },
  {
    title: "a copy is not the same value: what is done to one is not done to the other",
    document: '{"a":{"x":[1]}}',
    patch: '[{"op":"copy","from":"/a","path":"/b"},{"op":"add","path":"/b/x/-","value":2}]',
    gives: '{"a":{"x":[1]},"b":{"x":[1,2]}}',
  },
  {
    title: "tests compare by value: members in any order, 1.0 is 1, -0 is 0",
    document: '{"a":{"x":1.0,"y":[-0]}}',
    patch: '[{"op":"test","path":"/a","value":{"y":[0],"x":1}}]',
    gives: '{"a":{"x":1,"y":[0]}}',
  },
  {
    title: "~0 and ~1 are undone once: ~01 is ~1",
    document: '{"~1":1,"/":2}',
    patch: '[{"op":"remove","path":"/~01"},{"op":"test","path":"/~1","value":2}]',
    gives: '{"/":2}',
  },
  {
    title: "names may be empty",
    document: '{"":{"":1}}',
    patch: '[{"op":"test","path":"//","value":1},{"op":"add","path":"/","value":2}]',
    gives: '{"":2}',
  },
  {
    title: "members that RFC 6902 does not define are passed over",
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

/** Patches that fail, by reason. */
const failures: Record<string, [title: string, document: string, ...patch: object[]][]> = {
  missing: [
    ["the inherited __proto__ is not there", "{}", add("/__proto__/polluted", 1)],
    ["constructor.prototype is not there", "{}", add("/constructor/prototype/polluted", 1)],
    ["nothing inherited is removed", "{}", remove("/toString")],
    ["nothing inherited is replaced", "{}", replace("/constructor", 1)],
    ["nothing inherited is copied", "{}", copy("/constructor", "/a")],
    ["nothing inherited is moved", "{}", move("/__proto__", "/a")],
    ["nothing inherited is tested", "{}", expect("/__proto__", {})],
    [
      "null is a value and can be tested; what is not there is not null",
      '{"a":null}',
      expect("/a", null),
      expect("/b", null),
    ],
    [
      "a move to where it is does nothing, if it is there",
      '{"a":[1,2]}',
      move("/a/1", "/a/1"),
      move("", ""),
      move("/b", "/b"),
    ],
    ["the document cannot be removed", '{"a":1}', remove("")],
    [
      "what an operation fails at takes back what was done before it",
      '{"a":[1,2,3],"b":{"c":1}}',
      remove("/a/0"),
      move("/b/c", "/a/-"),
      replace("", { z: 1 }),
      add("/a/0", 9),
    ],
  ],
  "bad-index": [
    ["an array's length is no element to replace", "[1,2]", replace("/length", 0)],
    ["an array's length is nothing to copy", '{"a":[1,2]}', copy("/a/length", "/b")],
    ["an array has no member __proto__ to add to", "[]", add("/__proto__/x", 1)],
    ["an array's prototype is not replaced", "[]", add("/__proto__", [])],
    ["an index has no leading zero", "[1,2]", remove("/01")],
    ["an index has no sign", "[1,2]", remove("/-1")],
    [
      "an index has no exponent, fraction, blank or other digits",
      "[1,2]",
      expect("/1", 2),
      expect("/1e0", 2),
    ],
    ['"-" is for add only: nothing is there to remove', "[1]", remove("/-")],
    ['"-" is for add only: nothing is there to move from', "[1]", move("/-", "/0")],
  ],
  "not-container": [
    ["a string has no elements", '{"a":"xyz"}', expect("/a/0", "x")],
    ["a string's length is not there", '{"a":"xyz"}', copy("/a/length", "/b")],
    ["nothing can be added to a number", '{"a":5}', add("/a/b", 1)],
  ],
  "out-of-range": [
    ["a huge index is out of range and makes no hole", "[1]", add("/4294967295", 1)],
    [
      "an element can be added right behind the last, not further",
      "[1]",
      add("/1", 2),
      add("/3", 3),
    ],
  ],
  "into-itself": [
    ["nothing is moved into itself", '{"a":{"b":{}}}', move("/a", "/a/b/c")],
    ["the document is not moved into itself", '{"a":1}', move("", "/b")],
  ],
  "test-failed": [
    ["tests tell 1 from true, from its text and from an array of it", '{"a":1}', expect("/a", "1")],
    [
      "tests tell an array from an object with the same names",
      '{"a":[1]}',
      expect("/a", { "0": 1 }),
    ],
    ["tests do not see what an object inherits", '{"a":{"b":1}}', expect("/a", { toString: 1 })],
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

  test("what the prototype of all objects was given by others is not seen", () => {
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
