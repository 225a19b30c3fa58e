/** The tables of errors and limits agree with the code, in both directions. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { describedEntries, documents, withTable } from "../scripts/docs/tables.ts";
import { errorCodes, errorTable } from "../src/base/errors.ts";
import { limits } from "../src/base/limits.ts";
import { repository } from "./support/repository.ts";

// @inputs README.md docs/ src/ deploy/alerts.yaml

const read = (path: string): string => readFileSync(join(repository, path), "utf8");

/** The cells of every table row that begins with a name in backquotes. */
function rows(path: string): string[][] {
  return read(path)
    .split("\n")
    .filter((line) => line.startsWith("| `"))
    .map((line) => line.split(/(?<!\\)\|/).slice(1, -1))
    .map((cells) => cells.map((cell) => cell.trim().replaceAll("`", "")));
}

test("the user's manual has no tags, which only a database with several partitions needs", () => {
  const guides = readdirSync(join(repository, "docs/guides")).map((name) => `docs/guides/${name}`);
  // A name in braces is no tag after `$`, or in a string of Python that begins with `f`.
  const tag = /(?<!\$|\bf".*)\{[\w:/-]+\}|\{\$\{|CROSSSLOT/;
  const found = ["README.md", "docs/concepts.md", ...guides].flatMap((path) =>
    read(path)
      .split("\n")
      .filter((line) => tag.test(line))
      .map((line) => `${path}: ${line}`),
  );
  assert.deepEqual(found, []);
});

suite("the reference pages", () => {
  const described = describedEntries("limits.ts", read("src/base/limits.ts"), "limits");

  test("docs/reference/errors.md lists exactly the codes of the table, with status and retry", () => {
    const listed = rows("docs/reference/errors.md").map(([code, status, retry]) => ({
      code,
      status,
      retry,
    }));
    const wanted = errorCodes.map((code) => ({
      code,
      status: String(errorTable[code].status),
      retry: errorTable[code].retryable ? "yes" : "no",
    }));
    assert.deepEqual(listed, wanted, "the page and src/base/errors.ts differ: npm run docs");
  });

  test("docs/reference/limits.md lists exactly the public limits, with their values (P8)", () => {
    const listed = rows("docs/reference/limits.md").map(([name = "", value = ""]) => [
      name,
      Number(value.replace(/ .*/, "").replaceAll(",", "")),
    ]);
    assert.deepEqual(
      listed,
      Object.entries(limits).filter(
        ([name]) => !described.get(name)?.heading.endsWith("(internal)"),
      ),
      "the page and src/base/limits.ts differ: npm run docs",
    );
  });

  for (const { path, source, updated } of documents) {
    test(`${path} is up to date with ${source}`, async () => {
      const page = read(path);
      assert.equal(await updated(page), page, `${path} is out of date: npm run docs`);
    });
  }

  test("the metrics reference has every metric that the source or an alert names", () => {
    const listed = rows("docs/reference/metrics.md").map(([name = ""]) => name);
    const sources = readdirSync(join(repository, "src/server/metrics"))
      .filter((name) => name.endsWith("-metrics.ts"))
      .map((name) => `src/server/metrics/${name}`);
    const text = [...sources, "deploy/alerts.yaml"].map(read).join();
    const named = text.match(/\btruba_[a-z]+_\w+/g) ?? [];
    assert.ok(named.length > 50);
    assert.deepEqual(
      named.filter((name) => !listed.some((one) => one.startsWith(name) || name.startsWith(one))),
      [],
    );
  });

  test("every limit and every error has a description", () => {
    const ofLimits = [...described].map(([name, { text }]) => [name, text]);
    const silent = [...rows("docs/reference/errors.md"), ...ofLimits]
      .filter((cells) => (cells.at(-1) ?? "").length < 8)
      .map(([name]) => name);
    assert.deepEqual(silent, [], "give each a doc comment in its source, then npm run docs");
  });

  test("regenerating a table replaces only the text between the markers", () => {
    const page = withTable(read("docs/reference/errors.md"), "first");
    assert.equal(withTable(page, "second"), page.replace("first", "second"));
    assert.throws(() => withTable("no markers", "x"), /has no/);
  });
});
