/** Tests how `npm run bench` writes its figures, and that the published pages are ready for it. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { benchmarks, pageOf } from "../../bench/benchmarks.ts";
import { chosen } from "../../bench/harness/flags.ts";
import { withHeadlines } from "../../bench/harness/headlines.ts";
import { figureIn, partText, partsOf, withPart } from "../../bench/harness/pages.ts";
import { repository } from "../support/repository.ts";

// @inputs README.md bench/ docs/operations/memory.md

const read = (path: string): string => readFileSync(join(repository, path), "utf8");
const begin = (name: string) => `<!-- \`npm run bench\` writes the figures of ${name}. -->`;
const end = "<!-- End of the figures. -->";
const page = `a\n${begin("one")}\nold\n${end}\nb\n${begin("two")}\nkept\n${end}\nc\n`;
const origin = {
  version: "1.2.3",
  commit: "0123abcd",
  processor: "2 cores of Z80",
  programs: ["Node.js 24.1.0", "Redis 7.0.1"],
  syncMs: 0.12345,
};

suite("the pages of the benchmarks", () => {
  test("a result replaces only its own part, and names its origin", () => {
    const text = partText({ rounds: 5, tables: [[["Figure"], ["$& rate"]]] }, origin);
    const expected = [
      "| Figure |\n| --- |\n| $& rate |",
      "Measured on version 1.2.3, commit 0123abcd; 2 cores of Z80; fdatasync in 0.123 ms; Node.js 24.1.0, Redis 7.0.1; 5 rounds.",
    ].join("\n\n");
    assert.equal(withPart(page, "one", text), page.split("\nold\n").join(`\n\n${expected}\n\n`));
  });

  test("a missing marker is an error, and does not swallow the next part", () => {
    assert.throws(() => withPart(page, "three", "new"), /has no .* three/);
    assert.throws(() => withPart(page.replace(end, ""), "one", "new"), /has no .* one/);
  });

  test("a headline finds its median by row and column, in any table of the part", () => {
    const tables = [
      [
        ["Jobs", "small"],
        ["a ÷ b", "9"],
      ],
      [
        ["Runs", "many", "one"],
        ["a ÷ b", "", "**0.5** [0.4-2]"],
      ],
    ];
    const written = withPart(page, "one", partText({ rounds: 1, tables }, origin));
    const at = (column: string) => figureIn(written, { name: "one", row: "a ÷ b", column });
    assert.deepEqual([at("small"), at("one")], ["9", "0.5"]);
    assert.throws(() => at("many"), /one has no figure/);
  });

  test("every benchmark has a file and one part, and there are no others", () => {
    const names = chosen("only", undefined, benchmarks);
    const files = readdirSync(join(repository, "bench")).filter((name) => name.endsWith(".ts"));
    const expected = [...names, "benchmarks", "main"].map((name) => `${name}.ts`);
    assert.deepEqual(files.toSorted(), expected.toSorted());
    for (const path of new Set(names.map(pageOf))) {
      const own = names.filter((name) => pageOf(name) === path);
      assert.deepEqual(partsOf(read(path)).toSorted(), own.toSorted());
    }
  });

  test("the README's headlines agree with the tables", () => {
    assert.equal(withHeadlines(read), read("README.md"));
  });

  test("all benchmarks together are planned for at most two hours", () => {
    const minutes = Object.values(benchmarks).reduce((sum, each) => sum + each.minutes, 0);
    assert.ok(minutes <= 120, `${minutes} minutes`);
  });

  test("an unknown name is rejected with the known ones", () => {
    assert.throws(() => chosen("only", "host,queues", benchmarks), /choose among peers, host, /);
  });
});
