/** Converting lenient patches, whose `replace` creates a missing member, into strict ones. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { chance } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { limits } from "../../src/base/limits.ts";
import { canonicalText } from "../../src/patch/canonical.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch, type Patch } from "../../src/patch/patch.ts";
import { Tree } from "../../src/patch/tree.ts";
import { upsertPatch } from "../../src/patch/upsert.ts";
import { pluck } from "../support/checks.ts";
import { randomJson, randomPatch, structuredCloneOf } from "./random-json.ts";
import { add, copy, remove, replace } from "./trees.ts";
import { byRound } from "../support/round.ts";

const strict = { upsert: false, maxWeight: limits.documentMaxBytes };
const lenient = { ...strict, upsert: true };

suite("replace as an upsert, as the exercise requires", () => {
  const example: readonly (readonly [title: string, document: Json, patch: Json, gives: Json])[] = [
    [
      "converts the exercise's example",
      {},
      [replace("/0", []), add("/0/-", "Hello")],
      ["add", "add"],
    ],
    ["keeps a replace of an existing member", { a: 1 }, [replace("/a", 2)], ["replace"]],
    [
      "recreates a member that an earlier operation removed",
      { a: 1 },
      [remove("/a"), replace("/a", 2), replace("/a", 3)],
      ["remove", "add", "replace"],
    ],
    ["does not create a missing parent", {}, [replace("/a/b", 2)], ["replace"]],
    ["does not create an array element", [], [replace("/0", 2)], ["replace"]],
    ["treats an inherited property as missing", {}, [replace("/toString", 2)], ["add"]],
  ];
  for (const [title, document, patch, ops] of example) {
    test(title, () => {
      const tree = new Tree(document);
      const made = upsertPatch(tree, decodePatch(patch));
      assert.deepEqual(pluck(made, "op"), ops);
    });
  }

  test("the converted strict patch has the lenient patch's effect, and converting changes nothing", () => {
    let rewritten = 0;
    for (let seed = 1; seed <= byRound({ short: 200, long: 2_000 }); seed++) {
      const random = new SeededRandom(seed);
      const value = randomJson(random);
      const patch = missingRandomly(random, randomPatch(random, value));
      const asked = new Tree(structuredCloneOf(value));
      const made = upsertPatch(asked, patch);
      assert.equal(canonicalText(asked.value), canonicalText(value), `seed ${seed}`);
      if (made !== patch) rewritten++;

      const given = new Tree(structuredCloneOf(value));
      const fold = given.apply(patch, undefined, lenient);
      const failure = asked.apply(made, undefined, strict);
      assert.equal(failure?.operation, fold?.operation, `seed ${seed}`);
      assert.equal(canonicalText(asked.value), canonicalText(given.value), `seed ${seed}`);
    }
    assert.ok(rewritten > byRound({ short: 10, long: 100 }), `${rewritten} patches were changed`);
  });

  test("P8: converting a patch that doubles the document 60 times does not exhaust memory", () => {
    const tree = new Tree({ a: "0123456789" });
    const patch = decodePatch([
      replace("/b", 1),
      ...Array.from({ length: 60 }, (_, at) => copy("", `/c${at}`)),
    ]);
    assert.equal(upsertPatch(tree, patch).length, 61);
    assert.equal(canonicalText(tree.value), '{"a":"0123456789"}');
  });
});

/** Turns some `add` operations into `replace` operations, usually of missing members. */
function missingRandomly(random: SeededRandom, patch: Patch): Patch {
  return patch.map((operation) =>
    operation.op === "add" && chance(random, 0.5) ? { ...operation, op: "replace" } : operation,
  );
}
