/**
 * Checks the library's documentation: docs/reference/api.md covers the exports, each export has a
 * docstring and each method an example, and the examples of all pages and docstrings work.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { withDeclarations } from "../scripts/docs/api-tables.ts";
import { exportsOf, libraryDeclarations } from "../scripts/docs/library-declarations.ts";
import { Pages } from "../scripts/checks/tidy/references.ts";
import { TestNode } from "./client/test-node.ts";
import { docstringExamples } from "./support/docs/docs-docstrings.ts";
import { ExampleFolder, examplesOf } from "./support/docs/docs-examples.ts";
import { repository } from "./support/repository.ts";
import { TemporaryDirectory } from "./support/resources.ts";

// @inputs docs/

const page = readFileSync(join(repository, "docs", "reference", "api.md"), "utf8");
const entryPoints = ["src/index.ts", "src/browser.ts"] as const;
const names = entryPoints.map((entry) => exportsOf(repository, entry).map(({ name }) => name));
const library = libraryDeclarations();

/** Its examples need PostgreSQL, so test/processes/postgres/postgres-inbox.test.ts runs them. */
const postgresPage = "docs/guides/transactions.md";

const generated = (name: string): string =>
  withDeclarations(`<!-- npm run docs: ${name} -->\n<!-- end -->`, library);

suite("docs/reference/api.md", () => {
  test("the page names every export of the package", () => {
    const missing = names.flat().filter((name) => !new RegExp(`\\b${name}\\b`).test(page));
    assert.deepEqual(missing, []);
  });

  test("the tables have signatures, defaults and inherited methods, but no internals", () => {
    assert.ok(generated("Queue").includes("| `popMany(count, PopOptions?)` | `Promise<Task[]>` |"));
    assert.match(generated("QueueOptions"), /^\| `lease: Duration` \| .* \| 30 s \|$/m);
    assert.deepEqual(generated("Handling").match(/(?<=[|,] `)[a-z]\w+(?=\(|`(, `\w+`)* \|$)/gm), [
      "stop", // with options
      "stop",
      "finished",
      "close",
      "pause",
      "resume",
      "setConcurrency",
      "concurrency",
      "isPaused",
      "inHand",
    ]);
  });

  test("a table of a name that is not exported fails", () => {
    assert.throws(() => generated("Caller"), /Caller, which is not exported/);
  });

  test("a malformed marker fails instead of leaving its tables out of date", () => {
    assert.throws(() => generated("Queue\nTask"), /malformed/);
  });
});

suite("the manual", () => {
  const pages = new Pages(repository).all().filter(({ path }) => path.startsWith("docs/"));

  test("docs/README.md links to every page of the manual", () => {
    const contents = readFileSync(join(repository, "docs", "README.md"), "utf8");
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
    const fragments = await docstringExamples(library);
    assert.ok(fragments.length >= 100, `found only ${fragments.length} examples in docstrings`);
    await using node = await TestNode.start({ sessions: [] });
    using folder = new TemporaryDirectory();
    // The pages show the default ports; the test substitutes free ones.
    const programs = new ExampleFolder(folder.path, [...examples, ...fragments], {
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
    await t.test("the examples in docstrings run without an error", () => {
      const failures = fragments
        .map(({ path, line }, i) => ({ path, line, error: outcomes[examples.length + i]?.error }))
        .filter(({ error }) => error !== undefined);
      assert.deepEqual(failures, []);
    });
  });
});

suite("the package's entry points", () => {
  test("the browser entry point exports everything that does not require Node.js", () => {
    const [node = [], browser = []] = names;
    assert.deepEqual(node.filter((name) => !browser.includes(name)).sort(), [
      "ArchiveOptions",
      "ArchivedOptions",
      "BackupResult",
      "Clock",
      "ConnectOptions",
      "DocumentOptions",
      "EmbeddedTruba",
      "ListenOptions",
      "ListenToken",
      "Listening",
      "LogConnection",
      "Logger",
      "MemoryOptions",
      "OpenOptions",
      "SessionKind",
      "StoreCredentials",
      "Timer",
      "TlsTrust",
      "UntilOptions",
      "VirtualClock",
      "open",
    ]);
    assert.deepEqual(browser.filter((name) => !node.includes(name)).sort(), [
      "Fetch",
      "HttpConnectOptions",
    ]);
  });

  test("users can import each type that a public member names", () => {
    const ofOpenTelemetry = ["Span", "SpanContext", "Tracer"];
    const importable = new Set([...names.flat(), ...ofOpenTelemetry]);
    const hidden = library
      .flatMap(({ members }) => members)
      .flatMap(({ path, type, parameters = [] }) => {
        const signature = [type, ...parameters.map((each) => each.type)].join(" ");
        const own = ownNames(path);
        return signature.split(/\W+/).filter((name) => own.includes(name) && !importable.has(name));
      });
    assert.deepEqual(hidden, []);
  });

  // An overload without a docstring shares that of the first signature.
  const methods = library.flatMap(({ name: owner, members }) =>
    members
      .filter(({ name, summary }, i) => summary !== "" || members[i - 1]?.name !== name)
      .filter(({ parameters }) => parameters !== undefined)
      .map((member) => ({ ...member, owner, name: `${owner}.${member.name}` })),
  );

  test("every export has a docstring, including its methods", () => {
    const missing = [...library, ...methods].filter(({ summary }) => summary === "");
    assert.deepEqual(
      missing.map(({ name }) => name),
      [],
    );
  });

  test("every function and method has an @example", () => {
    const calledByTruba = ["Clock", "Logger", "SqlTransaction", "ValueCodec"];
    const missing = methods.filter(
      ({ owner, example }) => example === "" && !calledByTruba.includes(owner),
    );
    assert.deepEqual(
      missing.map(({ name }) => name),
      [],
    );
  });
});

/** The types that a file declares, or imports from another file of the package. */
function ownNames(path: string): readonly string[] {
  const declared = /^(?:export )?(?:type|interface|class) \w+|^import [^;]* from "\./gm;
  return (
    readFileSync(join(repository, path), "utf8")
      .match(declared)
      ?.join(" ")
      .match(/\b[A-Z]\w+/g) ?? []
  );
}
