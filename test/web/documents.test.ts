/** The logic of the console's document page. The browser tests are in test/processes/. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../simulator/draws.ts";
import { must } from "../../src/base/assert.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { canonicalText, jsonEqual } from "../../src/patch/canonical.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch } from "../../src/patch/patch.ts";
import { pointerText } from "../../src/patch/pointer.ts";
import { Tree } from "../../src/patch/tree.ts";
import { differenceOf } from "../../web/documents/difference.ts";
import { briefJson } from "../../web/documents/document-text.ts";
import {
  type Operation,
  guarded,
  keepsShape,
  maybeApply,
  valueAt,
} from "../../web/documents/operations.ts";
import { checkPatch, elementRanges } from "../../web/documents/patch-check.ts";
import {
  childrenStep,
  type Expansion,
  Rows,
  find,
  firstExpansion,
  fullExpansion,
  revealed,
  rootOnly,
  toggled,
} from "../../web/documents/tree-rows.ts";

const strict = { upsert: false, maxWeight: 1e9 };
const names = ["a", "b", "__proto__", "constructor", "x/y", "~", "", "0", "ü"];

function rowsOf(value: Json, expansion: Expansion) {
  return new Rows(value, expansion).slice(0, Infinity);
}

function randomValue(random: SeededRandom, depth = 0): Json {
  const kind = randomBelow(random, depth > 3 ? 4 : 6);
  if (kind === 0) return randomBelow(random, 7) - 3;
  if (kind === 1) return ["", "text", "<img src=x onerror=alert(1)>"][randomBelow(random, 3)] ?? "";
  if (kind === 2) return randomBelow(random, 2) === 1;
  if (kind === 3) return null;
  const size = randomBelow(random, 5);
  if (kind === 4) return Array.from({ length: size }, () => randomValue(random, depth + 1));
  const members = Array.from(
    { length: size },
    () =>
      `${JSON.stringify(pick(random, names))}:${JSON.stringify(randomValue(random, depth + 1))}`,
  );
  return JSON.parse(`{${members.join(",")}}`) as Json;
}

const copy = (value: Json): Json => JSON.parse(JSON.stringify(value)) as Json;

function pointers(value: Json, at: readonly string[] = []): string[] {
  const own = pointerText(at);
  if (typeof value !== "object" || value === null) return [own];
  return [own, ...Object.entries(value).flatMap(([key, each]) => pointers(each, [...at, key]))];
}

function randomOperation(random: SeededRandom, value: Json): Operation {
  const places = pointers(value);
  const path = pick(random, places);
  const other = pick(random, places);
  const added =
    randomBelow(random, 2) === 0 ? `${other}/-` : `${other}/${pick(random, ["a", "0", "x~1y"])}`;
  const op = pick(random, ["add", "remove", "replace", "move", "copy", "test"] as const);
  if (op === "add") return { op, path: added, value: randomValue(random, 2) };
  if (op === "replace") return { op, path, value: randomValue(random, 2) };
  if (op === "move" || op === "copy") return { op, from: path, path: added };
  return op === "test" ? { op, path, value: valueAt(value, path) ?? null } : { op, path };
}

suite("the document page, without a browser", () => {
  test("the console applies patches with the same result as the node, for any member names", () => {
    const seed = 20_261;
    const random = new SeededRandom(seed);
    let done = 0;
    for (let round = 0; round < 3_000; round++) {
      const value = randomValue(random);
      const operation = randomOperation(random, value);
      const tree = new Tree(copy(value));
      const failure = tree.apply(decodePatch([operation]), undefined, strict);
      if (failure !== undefined) continue;
      done++;
      const here = new Tree(copy(value));
      const what = `seed ${seed}, round ${round}: ${JSON.stringify(operation)}`;
      assert.ok(maybeApply(here, [operation]), what);
      assert.equal(canonicalText(here.value), canonicalText(tree.value), what);
    }
    assert.ok(done > 1_000, `${done} operations could be done`);
    assert.equal(({} as Record<string, unknown>)["a"], undefined, "no prototype was changed");
  });

  test("applying a computed diff turns one document into the other", () => {
    const seed = 7;
    const random = new SeededRandom(seed);
    for (let round = 0; round < 2_000; round++) {
      const [from, to] = [randomValue(random), randomValue(random)];
      const operations = differenceOf(from, to);
      const tree = new Tree(copy(from));
      const failure = tree.apply(decodePatch(operations), undefined, strict);
      const what = `seed ${seed}, round ${round}: ${JSON.stringify(operations)}`;
      assert.equal(failure, undefined, what);
      assert.equal(canonicalText(tree.value), canonicalText(to), what);
      assert.equal(jsonEqual(from, to), operations.length === 0, what);
    }
  });

  test("changing one member among many yields a diff of one operation", () => {
    const from = Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [`n${i}`, { i }]));
    const to = { ...from, n500: { i: -1 } };
    assert.deepEqual(differenceOf(from, to), [{ op: "replace", path: "/n500/i", value: -1 }]);
    assert.deepEqual(differenceOf([1, 2, 3, 4], [1, 3, 4]), [{ op: "remove", path: "/1" }]);
  });

  test("guarding adds a test before each unguarded overwrite and leaves the document unchanged", () => {
    const value = { a: 1, b: [2], c: 3 };
    const patch: Operation[] = [
      { op: "test", path: "/c", value: 3 },
      { op: "remove", path: "/c" },
      { op: "add", path: "/b/-", value: 4 },
      { op: "move", from: "/b", path: "/d" },
    ];
    const guard = { op: "test", path: "/b", value: [2, 4] } as const;
    assert.deepEqual(guarded(patch, value), patch.toSpliced(3, 0, guard));
    assert.deepEqual(value, { a: 1, b: [2], c: 3 });
  });

  const mistakes: readonly (readonly [string, readonly (string | RegExp)[]])[] = [
    [`[{"op":"add","path":"/a","value":null}]`, []],
    ["", []],
    ["{}", [/an array of operations/]],
    ["[x]", [/Not JSON/]],
    ["[", [/Not JSON at line 1, column 2/]],
    ["[3]", [/Operation 0: it must be an object/]],
    [
      `[{"op":"test","path":""},{"op":"ad","path":"a"}]`,
      [/0: "value" is missing/, /1: "op" is "ad"/, /1: "path" is "a"/],
    ],
    [`[{"op":"add","path":"/a~2","value":1}]`, [/neither ~0/]],
    [`[{"op":"move","from":"/a","path":"/a/b"}]`, [/into itself/]],
    [`[{"op":"copy","path":"/a"}]`, [/"from" is missing/]],
    [`[{"op":"remove","path":"/a","~":{}}]`, [/reserved for Truba/]],
  ];
  for (const [text, expected] of mistakes)
    test(`the patch editor lists the mistakes in ${text === "" ? "an empty text" : text}`, () => {
      const found = checkPatch(text).mistakes.map((each) => each.text);
      assert.equal(found.length, expected.length, found.join("\n"));
      found.forEach((each, i) => assert.match(each, new RegExp(expected[i] ?? /^$/)));
    });

  test("the text range of each operation is found even if its strings contain brackets", () => {
    const text = ` [ {"op":"add","path":"/a","value":[1,{"x":"]\\""}]} ,\n 3, "x,]" , [[]], {} ] `;
    assert.deepEqual(
      elementRanges(text).map(({ from, to }) => text.slice(from, to)),
      [`{"op":"add","path":"/a","value":[1,{"x":"]\\""}]}`, "3", `"x,]"`, "[[]]", "{}"],
    );
    assert.deepEqual(elementRanges("[]"), []);
  });

  test("a tree with 23,000 members shows them sorted and paged, and never expands all of them", () => {
    const value = Object.fromEntries(
      Array.from({ length: 23_000 }, (_, i) => [
        `k${(i * 7_919) % 23_000}`.padStart(6, "0"),
        { i },
      ]),
    );
    const expansion = firstExpansion(value);
    const first = rowsOf(value, expansion);
    assert.equal(first.length, 1 + childrenStep + 1);
    assert.equal(first.at(-1)?.kind, "more");
    const keys = first.slice(1, -1).map(({ key }) => String(key));
    assert.deepEqual(keys, [...keys].sort());
    const more = toggled(expansion, must(first.at(-1)));
    assert.equal(rowsOf(value, more).length, 1 + 2 * childrenStep + 1);
    assert.equal(fullExpansion(value).isComplete, false);
  });

  test("the tree reflects added and removed members, including one named __proto__", () => {
    const tree = new Tree(JSON.parse(`{"b":1,"__proto__":{"x":[]}}`) as Json);
    const expansion = firstExpansion(tree.value);
    const shown = (): string[] => rowsOf(tree.value, expansion).map(({ pointer }) => pointer);
    assert.deepEqual(shown(), ["", "/__proto__", "/__proto__/x", "/b"]);
    maybeApply(tree, [
      { op: "add", path: "/a", value: 2 },
      { op: "remove", path: "/b" },
      { op: "add", path: "/__proto__/x/-", value: "y" },
    ]);
    assert.deepEqual(shown(), ["", "/__proto__", "/__proto__/x", "/__proto__/x/0", "/a"]);
  });

  test("search finds names and values in tree order, starting at the selection and wrapping around", () => {
    const value = { b: ["Ada", { ada: 1 }], a: "ADA", "x/y": null, "1": true };
    const round: (string | undefined)[] = [];
    let at = "";
    for (let i = 0; i < 4; i++) {
      const { pointer, count, place } = find(value, { text: "ada", after: at });
      assert.equal(count, 3);
      assert.equal(place, (i % 3) + 1);
      round.push(pointer);
      at = pointer ?? "";
    }
    assert.deepEqual(round, ["/a", "/b/0", "/b/1/ada", "/a"]);
    assert.equal(find(value, { text: "NULL", after: "" }).pointer, "/x~1y");
    assert.deepEqual(find(value, { text: "none", after: "" }), {
      pointer: undefined,
      count: 0,
      place: 1,
    });
  });

  test("revealing a match far down a long list makes its row visible", () => {
    const value = { list: Array.from({ length: 20_000 }, (_, i) => ({ i })) };
    const expansion = revealed(firstExpansion(value), value, "/list/12345/i");
    assert.ok(rowsOf(value, expansion).some(({ pointer }) => pointer === "/list/12345/i"));
  });

  test("each row of a partly open tree is found by its pointer, and no other pointer is", () => {
    const random = new SeededRandom(1);
    for (let round = 0; round < 200; round++) {
      const value = randomValue(random);
      const all = rowsOf(value, fullExpansion(value).expansion).map(({ pointer }) => pointer);
      const open = all.filter(() => randomBelow(random, 4) > 0);
      const rows = new Rows(value, new Map(open.map((pointer) => [pointer, childrenStep])));
      const closed = all.filter((pointer) => !open.includes(pointer));
      const shown = all.filter((pointer) => !closed.some((each) => pointer.startsWith(`${each}/`)));
      assert.deepEqual(
        rows.slice(0, Infinity).map(({ pointer }) => pointer),
        shown,
      );
      for (const pointer of all) assert.equal(rows.indexOf(pointer), shown.indexOf(pointer));
    }
  });

  test("a layout shows the new values after any change that keeps the shape", () => {
    const random = new SeededRandom(2);
    let keptCount = 0;
    for (let round = 0; round < 300; round++) {
      const tree = new Tree(randomValue(random));
      const { expansion } = fullExpansion(tree.value);
      const rows = new Rows(tree.value, expansion);
      const path = rows.at(randomBelow(random, rows.length)).pointer;
      const op = round % 3 === 0 ? "add" : "replace";
      const patch: Operation[] = [{ op, path, value: randomValue(random) }];
      if (!keepsShape(tree.value, patch)) continue;
      keptCount++;
      assert.ok(maybeApply(tree, patch));
      assert.deepEqual(rows.slice(0, Infinity), rowsOf(tree.value, expansion));
    }
    assert.ok(keptCount > 10, `${keptCount} changes kept the shape`);
  });

  test("laying out an open container reads only the values of the rows that are asked for", () => {
    const read = new Set<unknown>();
    const members = Array.from({ length: 5_000 }, (_, i) => [`n${10_000 + i}`, i] as const);
    const big = new Proxy(Object.fromEntries(members), {
      get(target, key): unknown {
        read.add(key);
        return Reflect.get(target, key);
      },
    });
    const rows = new Rows({ big }, new Map([...rootOnly, ["/big", childrenStep]]));
    assert.equal(rows.at(rows.indexOf("/big/n14000")).value, 4_000);
    assert.deepEqual([rows.length, ...read], [5_002, "n14000"]);
  });

  test("the preview of a large value is truncated without serializing all of it", () => {
    let readsCount = 0;
    const value = new Proxy(Array<string>(100_000).fill("x".repeat(100)), {
      get(target, key): unknown {
        readsCount++;
        return Reflect.get(target, key);
      },
    });
    assert.equal(briefJson(value, 60).length, 60);
    assert.ok(readsCount < 10, `${readsCount} reads`);
    assert.equal(briefJson({ a: [1, null, "b"] }, 60), `{"a": [1, null, "b"]}`);
  });
});
