/** Random patches are atomic, reversible and deterministic, and agree with another library. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as rfc6902 from "rfc6902";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { limits } from "../../src/base/limits.ts";
import { canonicalText } from "../../src/patch/canonical.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch, operationJson, type Patch } from "../../src/patch/patch.ts";
import { Tree } from "../../src/patch/tree.ts";
import { Undo } from "../../src/patch/undo.ts";
import { weightOf } from "../../src/patch/weight.ts";
import { plainNames, randomJson, randomPatch, structuredCloneOf } from "./random-json.ts";
import { byRound } from "../support/round.ts";

/** The short round runs a tenth of the seeds. */
const share = byRound({ short: 0.1, long: 1 });

const strict = { upsert: false, maxWeight: limits.documentMaxBytes };

/** Options with a limit small enough for random patches to reach. */
const tight = { upsert: true, maxWeight: 400 };

suite("patches on random documents (RFC 6902, P6)", () => {
  test("a failed patch changes nothing and reports the operation that failed", () => {
    let failed = 0;
    forSeeds(1_500 * share, (random) => {
      const tree = new Tree(randomJson(random));
      const before = canonicalText(tree.value);
      const { weight } = tree;
      const patch = randomPatch(random, tree.value);
      const failure = tree.apply(patch, undefined, strict);
      if (failure === undefined) return;
      failed++;
      assert.equal(canonicalText(tree.value), before);
      assert.equal(tree.weight, weight);
      const upTo = new Tree(structuredCloneOf(tree.value));
      assert.equal(upTo.apply(patch.slice(0, failure.operation), undefined, strict), undefined);
      const alone = upTo.apply(
        patch.slice(failure.operation, failure.operation + 1),
        undefined,
        strict,
      );
      assert.deepEqual({ ...alone, operation: failure.operation }, failure);
    });
    assert.ok(failed > 150 * share && failed < 1_350 * share, `${failed} failed`);
  });

  test("undoing many patches in reverse order restores each earlier text and weight", () => {
    forSeeds(400 * share, (random) => {
      const tree = new Tree(randomJson(random));
      const done: { undo: Undo; text: string; weight: number }[] = [];
      for (let patches = 0; patches < 12; patches++) {
        const undo = new Undo();
        done.push({ undo, text: canonicalText(tree.value), weight: tree.weight });
        tree.apply(randomPatch(random, tree.value), undo, chance(random, 0.5) ? strict : tight);
      }
      for (const { undo, text, weight } of done.toReversed()) {
        undo.revert(tree);
        assert.equal(canonicalText(tree.value), text);
        assert.equal(tree.weight, weight);
      }
    });
  });

  test("undone patches can be reapplied repeatedly with the same outcomes", () => {
    forSeeds(400 * share, (random) => {
      const tree = new Tree(randomJson(random));
      const patches: Patch[] = [];
      const first = run();
      for (let again = 0; again < 3; again++) assert.deepEqual(run(), first);

      /** Applies all patches, undoes them, and returns their outcomes. */
      function run(): unknown[] {
        const undos: Undo[] = [];
        const outcomes: unknown[] = [];
        for (let at = 0; at < 6; at++) {
          const patch = (patches[at] ??= randomPatch(random, tree.value));
          const undo = new Undo();
          outcomes.push(tree.apply(patch, undo, strict) ?? canonicalText(tree.value));
          undos.push(undo);
        }
        for (const undo of undos.toReversed()) undo.revert(tree);
        return outcomes;
      }
    });
  });

  test("the inverse patch restores the document, and computing it changes nothing", () => {
    let operations = 0;
    forSeeds(1_500 * share, (random) => {
      const tree = new Tree(randomJson(random));
      const before = canonicalText(tree.value);
      const { weight } = tree;
      const undo = new Undo();
      if (tree.apply(randomPatch(random, tree.value), undo, strict) !== undefined) return;
      const after = canonicalText(tree.value);
      const inverse = undo.inverse();
      operations += inverse.length;
      assert.equal(inverse.length, undo.size);
      assert.equal(canonicalText(tree.value), after);

      // Passes the inverse through JSON, as a client would receive it.
      const told = decodePatch(JSON.parse(JSON.stringify(inverse.map(operationJson))));
      const other = new Tree(JSON.parse(after) as Json);
      assert.equal(other.apply(told, undefined, strict), undefined);
      assert.equal(canonicalText(other.value), before);
      assert.equal(other.weight, weight);

      const inverseText = JSON.stringify(inverse);
      undo.revert(tree);
      assert.equal(canonicalText(tree.value), before);
      tree.apply(randomPatch(random, tree.value), undefined, strict);
      assert.equal(JSON.stringify(inverse), inverseText, "it shares nothing with the document");
    });
    assert.ok(operations > 1_000 * share, `${operations} operations`);
  });

  test("a document's weight depends only on its value", () => {
    forSeeds(1_500 * share, (random) => {
      const tree = new Tree(randomJson(random));
      for (let patches = 0; patches < 4; patches++) {
        tree.apply(randomPatch(random, tree.value), undefined, strict);
        assert.equal(tree.weight, weightOf(tree.value));
        assert.equal(tree.weight, weightOf(JSON.parse(canonicalText(tree.value)) as Json));
      }
    });
  });

  test("a patch's outcome depends neither on member order nor on earlier undone patches", () => {
    forSeeds(1_500 * share, (random) => {
      const value = randomJson(random);
      const worn = new Tree(structuredCloneOf(value));
      for (let patches = 0; patches < 3; patches++) {
        const undo = new Undo();
        worn.apply(randomPatch(random, value), undo, strict);
        undo.revert(worn);
      }
      const fresh = new Tree(JSON.parse(canonicalText(value)) as Json);
      const patch = randomPatch(random, value);
      const options = chance(random, 0.5) ? strict : tight;
      assert.deepEqual(
        worn.apply(patch, undefined, options),
        fresh.apply(patch, undefined, options),
      );
      assert.equal(canonicalText(worn.value), canonicalText(fresh.value));
      assert.equal(worn.weight, fresh.weight);
    });
  });

  test("applying a patch, or later patches, does not mutate the patch", () => {
    forSeeds(1_000 * share, (random) => {
      const tree = new Tree(randomJson(random));
      const patch = randomPatch(random, tree.value);
      const text = JSON.stringify(patch);
      tree.apply(patch, undefined, strict);
      for (let more = 0; more < 3; more++)
        tree.apply(randomPatch(random, tree.value), undefined, strict);
      assert.equal(JSON.stringify(patch), text);
    });
  });
});

suite("comparison with another JSON Patch library (RFC 6902)", () => {
  /*
   * The library rfc6902 differs from the RFC in these ways:
   * - It skips names that are dangerous in JavaScript, so the test uses none.
   * - It cannot replace the root, so the document is wrapped in an object.
   * - It accepts some invalid operations, so only missing members and failed tests are compared.
   * - It continues after a failure, so only its first failure counts.
   * - Contrary to §4.4, it resolves a move's target before it removes the source. That matters if
   *   the source is an earlier element of an array on the target's path.
   */
  const shape = { names: plainNames };

  test("rfc6902 produces the same documents and fails on the same missing members and tests", () => {
    let done = 0;
    let failed = 0;
    forSeeds(2_500 * share, (random) => {
      const value = randomJson(random, 3, shape);
      const patch = randomPatch(random, value, 5, shape);
      const tree = new Tree(structuredCloneOf(value));
      const failure = tree.apply(patch, undefined, strict);
      if (patch.some(isMovePastItself)) return;
      const compared =
        failure === undefined ||
        (["missing", "test-failed"].includes(failure.reason) && failure.path !== "");
      if (!compared) return;
      const wrapped = { root: structuredCloneOf(value) };
      const upToFailure = failure === undefined ? patch : patch.slice(0, failure.operation + 1);
      const operations = upToFailure.map(wrappedOperation) as rfc6902.Operation[];
      const errors = rfc6902.applyPatch(wrapped, operations);
      const first = errors.findIndex((error) => error !== null);
      if (failure === undefined) {
        done++;
        assert.equal(first, -1, String(errors[first]));
        assert.equal(canonicalText(tree.value), canonicalText(wrapped.root));
      } else {
        failed++;
        assert.equal(first, failure.operation, `${failure.text} ${JSON.stringify(operations)}`);
      }
    });
    assert.ok(done > 600 * share && failed > 100 * share, `${done} done, ${failed} failed`);
  });
});

/** Runs `check` for `count` seeds, and adds the seed to the message of a failure. */
function forSeeds(count: number, check: (random: SeededRandom) => void): void {
  const first = 1 + randomBelow(new SeededRandom(20), 1_000_000);
  for (let seed = first; seed < first + count; seed++) {
    try {
      check(new SeededRandom(seed));
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
  }
}

function isMovePastItself({ op, path, from = [] }: Patch[number]): boolean {
  return (
    op === "move" &&
    path.length > from.length &&
    from.slice(0, -1).every((token, at) => token === path[at])
  );
}

function wrappedOperation(operation: Patch[number]): object {
  const json = structuredCloneOf(operationJson(operation)) as { path: string; from?: string };
  const from = json.from === undefined ? {} : { from: `/root${json.from}` };
  return { ...json, path: `/root${json.path}`, ...from };
}
