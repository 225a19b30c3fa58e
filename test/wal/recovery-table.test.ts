/** The recovery table in the code agrees with the one in the documentation. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { decide, recoveryTable } from "../../src/wal/recovery-table.ts";
import { repository } from "../support/repository.ts";

// @inputs docs/inside/wal-format.md test/wal/recovery.test.ts

const page = readFileSync(join(repository, "docs/inside/wal-format.md"), "utf8");

suite("the recovery table", () => {
  test("the recovery table matches docs/inside/wal-format.md word for word", () => {
    const recovery = page.slice(page.indexOf("## Recovery"));
    const written = [...recovery.matchAll(/^\| (\d+) \| (.+) \| (.+) \| (.+) \| (.+) \|$/gm)].map(
      (match) => match.slice(1),
    );
    const known = recoveryTable.map(({ row, foundWords, evidence, words, retireWords }) => [
      String(row),
      foundWords,
      evidence,
      words,
      retireWords,
    ]);
    assert.deepEqual(known, written);
  });

  test("the recovery table numbers its rows consecutively and decides each case once", () => {
    assert.deepEqual(
      recoveryTable.map(({ row }) => row),
      recoveryTable.map((_, i) => i + 1),
    );
    const cases = recoveryTable.flatMap(({ found, evidence }) =>
      evidence === "yes" || evidence === "no"
        ? [`${found} ${evidence}`]
        : [`${found} yes`, `${found} no`],
    );
    assert.equal(new Set(cases).size, cases.length);
    for (const { found } of recoveryTable) {
      assert.equal(decide(found, true).found, found);
      assert.equal(decide(found, false).found, found);
    }
  });

  test("every row of the recovery table has a test", () => {
    const tests = readFileSync(new URL("./recovery.test.ts", import.meta.url), "utf8");
    for (const { row } of recoveryTable) {
      assert.match(tests, new RegExp(`test\\("row ${row}:`), `row ${row} has no test`);
    }
  });
});
