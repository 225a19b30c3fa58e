/**
 * Each mutant in simulator/mutants/ applies to the source. `npm run mutants` checks that the
 * simulator catches it.
 */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { applyMutant, parseMutant } from "../../simulator/mutation.ts";
import { repository } from "../support/repository.ts";

// @inputs simulator/ src/

const folder = join(repository, "simulator", "mutants");

suite("planted bugs", () => {
  for (const name of readdirSync(folder)) {
    test(`the mutant ${name} applies to the source`, () => {
      const mutant = parseMutant(name, readFileSync(join(folder, name), "utf8"));
      for (const { file } of mutant.edits) {
        const source = readFileSync(join(repository, file), "utf8");
        assert.notEqual(applyMutant(mutant, file, source), source);
      }
    });
  }

  test("a mutant that does not match the source fails with its name and the match count", () => {
    const text = "nothing\n=== package.json\n--- find\nthis is not in it\n--- replace\nthat";
    assert.throws(
      () => applyMutant(parseMutant("old.patch", text), "package.json", "{}"),
      /old\.patch.*0 times/,
    );
  });

  test("a malformed mutant file fails with its name and line number", () => {
    assert.throws(() => parseMutant("a.patch", "title"), /a\.patch: the patch changes nothing/);
    assert.throws(() => parseMutant("a.patch", "title\nloose"), /a\.patch:2/);
    assert.throws(() => parseMutant("a.patch", "title\n--- find\nx"), /a\.patch:2: no file/);
    assert.throws(() => parseMutant("a.patch", "title\n=== f\n--- replace\nx"), /a\.patch:3/);
  });
});
