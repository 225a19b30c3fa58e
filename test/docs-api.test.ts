/**
 * Checks the library's documentation: docs/reference/api.md lists exactly the exports, each export
 * has a docstring, and the TypeScript examples of all pages run.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { Pages } from "../scripts/tidy/references.ts";
import { TestNode } from "./client/test-node.ts";
import { ExampleFolder, examplesOf } from "./docs-examples.ts";
import { exportsOf, undocumented } from "./docs-exports.ts";
import { TemporaryDirectory } from "./resources.ts";

const root = join(import.meta.dirname, "..");
const page = readFileSync(join(root, "docs", "reference", "api.md"), "utf8");
const [text = "", table = ""] = page.split("\n## All names\n");
const entryPoints = ["src/index.ts", "src/browser.ts"] as const;
const names = entryPoints.map((entry) => exportsOf(root, entry).map(({ name }) => name));
const both = [...new Set(names.flat())].sort();

/** Its examples need PostgreSQL, so test/processes/postgres-inbox.test.ts runs them. */
const postgresPage = "docs/guides/transactions.md";

suite("docs/reference/api.md", () => {
  const index = [...table.matchAll(/^\| \[([^\]]+)\]\(#[\w-]+\) \| (.*) \|$/gm)].flatMap(
    ([, section = "", cell = ""]) =>
      cell.split(", ").map((name) => ({ section, name: name.replaceAll("`", "") })),
  );

  test("the index lists every export of the package once, and nothing else", () => {
    assert.deepEqual(index.map(({ name }) => name).sort(), both);
  });

  test("each export appears in the section that the index links to", () => {
    const sections = new Map(text.split("\n## ").map((body) => [body.split("\n")[0], body]));
    const missing = index.filter(
      ({ section, name }) => !new RegExp(`\\b${name}\\b`).test(sections.get(section) ?? ""),
    );
    assert.deepEqual(missing, []);
  });
});

suite("the manual", () => {
  const pages = new Pages(root).all().filter(({ path }) => path.startsWith("docs/"));

  test("docs/README.md links to every page of the manual", () => {
    const contents = readFileSync(join(root, "docs", "README.md"), "utf8");
    const unlisted = pages
      .map(({ path }) => path.slice("docs/".length))
      .filter((path) => path !== "README.md" && !contents.includes(`](${path})`));
    assert.deepEqual(unlisted, []);
  });

  test("its examples compile under the strictest settings, run, and print the output shown", async (t) => {
    const examples = pages
      .filter(({ path }) => path !== postgresPage)
      .flatMap(({ path, lines }) =>
        examplesOf(lines.join("\n")).map((example) => ({ ...example, path })),
      );
    assert.ok(examples.length >= 20, `found only ${examples.length} examples`);
    await using node = await TestNode.start({ sessions: [] });
    using folder = new TemporaryDirectory();
    // The pages show the default ports; the test substitutes free ones.
    const programs = new ExampleFolder(folder.path, examples, {
      "127.0.0.1:8765": node.address,
      "http://127.0.0.1:8080": await node.httpUrl(),
    });
    const [typeErrors, outcomes] = await Promise.all([programs.typeErrors(), programs.outcomes()]);
    assert.equal(typeErrors, "");
    for (const [i, { path, line, expected }] of examples.entries())
      await t.test(`the example at ${path}:${line} prints the output shown`, () => {
        assert.ok(expected.length > 0, "every example must show its output");
        assert.deepEqual(outcomes[i], { printed: expected, error: undefined });
      });
  });
});

suite("the package's entry points", () => {
  test("the browser entry point exports everything that does not require Node.js", () => {
    const [node = [], browser = []] = names;
    assert.deepEqual(node.filter((name) => !browser.includes(name)).sort(), [
      "BackupResult",
      "Clock",
      "ConnectOptions",
      "EmbeddedTruba",
      "ListenOptions",
      "ListenToken",
      "Listening",
      "LogConnection",
      "MemoryOptions",
      "OpenOptions",
      "Timer",
      "TlsTrust",
      "VirtualClock",
      "open",
    ]);
    assert.deepEqual(browser.filter((name) => !node.includes(name)).sort(), [
      "Fetch",
      "HttpConnectOptions",
    ]);
  });

  for (const entry of entryPoints)
    test(`everything that ${entry} exports has a docstring, including its methods`, () => {
      assert.deepEqual(undocumented(root, entry), []);
    });
});
