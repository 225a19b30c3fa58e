/** The choice of checks for `npm test -- --changed`, in a small repository and in this one. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { Changes } from "../scripts/checks/changes.mjs";
import { InputGraph } from "../scripts/checks/inputs.mjs";
import { testFiles } from "../scripts/checks/test-files.mjs";
import { root } from "../scripts/build/prepare.mjs";
import { missing } from "./support/processes/program.ts";
import { TemporaryDirectory } from "./support/resources.ts";

// @inputs src/ test/ simulator/ scripts/ bench/

const sources = {
  ".gitignore": "test-artifacts/",
  "package-lock.json": "{}",
  "pages/page.md": "text",
  "src/low.ts": "export const low = 1;",
  "src/high.ts": `export * from "./low.ts";`,
  "src/other.ts": "export const other = 1;",
  "test/child.ts": `import "../src/other.ts";`,
  "test/fixture.ts": "// @inputs test/child.ts",
  "test/imports.ts": `import "../src/high.ts";`,
  "test/reads.ts": "// @inputs pages/",
  "test/starts.ts": `import "./fixture.ts";`,
  "test/built.ts": "// @inputs dist",
};
const checks = ["imports", "reads", "starts", "built"];
const passed = { again: "", cost: "", failures: [] };
const failed = { ...passed, failures: [{ what: "a test", detail: "" }] };

class Repository extends TemporaryDirectory {
  constructor(more = {}) {
    super();
    for (const [file, text] of Object.entries({ ...sources, ...more })) this.write(file, text);
    const author = "-c user.name=test -c user.email=test@example.com -c commit.gpgSign=false";
    for (const command of ["init", "add .", `${author} commit -m first`])
      execFileSync("git", command.split(" "), { cwd: this.path, stdio: "pipe" });
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.path, file)), { recursive: true });
    writeFileSync(join(this.path, file), text);
  }

  async begin(options = {}) {
    const changes = new Changes(this.path, { skipsPassed: true, env: {}, ...options });
    await changes.read(checks.map((name) => `test/${name}.ts`));
    const due = checks.filter((name) => changes.isProgramDue(name, [`test/${name}.ts`]));
    return { changes, due };
  }

  /** Lets the due checks pass, and returns them. */
  async run(options = {}): Promise<string[]> {
    const { changes, due } = await this.begin(options);
    for (const title of due) changes.record({ ...passed, title });
    return due;
  }
}

suite("checks that follow the change", { skip: missing("git") }, () => {
  for (const [what, file, due] of [
    ["an indirect import", "src/low.ts", ["imports", "built"]],
    ["an import of a program that a fixture declares", "src/other.ts", ["starts", "built"]],
    ["a file in a declared folder", "pages/page.md", ["reads"]],
    ["a new file in a declared folder", "pages/new page.md", ["reads"]],
    ["the test itself", "test/starts.ts", ["starts"]],
    ["the dependencies", "package-lock.json", checks],
    ["a file that no test uses", "notes.txt", []],
  ] as const)
    test(`a change to ${what} repeats ${due.join(", ") || "nothing"}`, async () => {
      using repository = new Repository();
      assert.deepEqual((await repository.begin({ since: "HEAD" })).due, []);
      assert.deepEqual(await repository.run(), checks);
      repository.write(file, "1");
      assert.deepEqual((await repository.begin({ since: "HEAD" })).due, due);
      assert.deepEqual(await repository.run(), due);
      assert.deepEqual(await repository.run(), []);
    });

  test("a deleted input counts as a change, and its return does not", async () => {
    using repository = new Repository({ "pages/second.md": "text" });
    await repository.run();
    rmSync(join(repository.path, "pages/page.md"));
    assert.deepEqual(await repository.run({ since: "HEAD" }), ["reads"]);
    repository.write("pages/page.md", "text");
    assert.deepEqual(await repository.run(), []);
  });

  test("a failure revokes the passes of its check and of the other suspects", async () => {
    using repository = new Repository();
    await repository.run();
    const { changes, due } = await repository.begin({ skipsPassed: false });
    assert.deepEqual(due, checks);
    changes.record({ ...failed, title: "reads", suspects: ["imports"] });
    assert.deepEqual(await repository.run(), ["imports", "reads"]);
  });

  test("a pass does not count if a program was missing, or an input was edited meanwhile", async () => {
    using repository = new Repository();
    const { changes } = await repository.begin();
    utimesSync(join(repository.path, "pages/page.md"), 1, 1);
    for (const title of checks)
      changes.record({ ...passed, title, lacksProgram: title === "built" });
    assert.deepEqual(await repository.run(), ["reads", "built"]);
  });

  test("a pass counts only for the same test variables", async () => {
    using repository = new Repository();
    await repository.run();
    assert.deepEqual(await repository.run({ env: { TERM: "dumb" } }), []);
    assert.deepEqual(await repository.run({ env: { TEST_ROUND: "long" } }), checks);
  });

  test("all checks are due while a source does not compile", async () => {
    using repository = new Repository();
    await repository.run();
    repository.write("src/low.ts", "export const = 1;");
    assert.deepEqual(await repository.run({ since: "HEAD" }), checks);
  });

  for (const text of [
    "console.log(import.meta.dirname);",
    'import "support/repository.ts";',
    "// @inputs gone.md",
    "// @inputs pages",
  ])
    test(`a test with only "${text}" is reported, and depends on every file`, async () => {
      using repository = new Repository({ "test/reads.ts": text });
      await repository.run();
      repository.write("notes.txt", "1");
      assert.deepEqual(await repository.run(), ["reads"]);
      const graph = new InputGraph(repository.path);
      await graph.add(["test/reads.ts"]);
      assert.match(graph.faults.join(), /^test\/reads.ts: /);
    });

  test("lint reads the changed files until they pass, and all after a change of its rules", async () => {
    using repository = new Repository();
    const lint = async (result: typeof failed) => {
      const { changes } = await repository.begin();
      const files = changes.filesToLint();
      changes.record({ ...result, title: "lint" });
      return files;
    };
    const all = Object.keys(sources).filter((file) => file.endsWith(".ts"));
    assert.deepEqual(await lint(passed), all.toSorted());
    repository.write("src/low.ts", "1");
    assert.deepEqual(await lint(failed), ["src/low.ts"]);
    assert.deepEqual(await lint(passed), ["src/low.ts"]);
    assert.deepEqual(await lint(passed), []);
    repository.write(".oxlintrc.json", "{}");
    assert.deepEqual(await lint(passed), all.toSorted());
  });
});

test("every test of this repository declares the files that it reads or starts", async () => {
  const graph = new InputGraph(root);
  await graph.add(testFiles().map((file) => `test/${file}`));
  assert.deepEqual(graph.faults, []);
});
