/** Checks that the modules imported by src/browser.ts use nothing from Node.js. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, relative } from "node:path";
import { suite, test } from "node:test";
import { parseSync, Visitor } from "oxc-parser";
import { replacedInBrowsers } from "../../scripts/build/bundle.mjs";
import { repository } from "../support/repository.ts";

// @inputs src/

/** Follows the imports that remain at run time. `outside` maps each package to its importer. */
function load(entryPoint: string) {
  const files = new Set<string>();
  const outside = new Map<string, string>();
  const visit = (path: string): void => {
    const { file, by } = replacedInBrowsers;
    if (entryPoint === "src/browser.ts" && path.endsWith(file))
      return visit(join(dirname(path), by));
    if (files.has(path)) return;
    files.add(path);
    const { program } = parseSync(path, readFileSync(path, "utf8"));
    const follow = (specifier: string): void => {
      if (specifier.startsWith(".")) visit(join(dirname(path), specifier));
      else outside.set(specifier, relative(repository, path));
    };
    new Visitor({
      ImportDeclaration: (node) => {
        const onlyTypes =
          node.importKind === "type" ||
          (node.specifiers.length > 0 &&
            node.specifiers.every(
              (one) => one.type === "ImportSpecifier" && one.importKind === "type",
            ));
        if (!onlyTypes) follow(node.source.value);
      },
      ExportNamedDeclaration: (node) => {
        const onlyTypes =
          node.exportKind === "type" || node.specifiers.every((one) => one.exportKind === "type");
        if (node.source !== null && !onlyTypes) follow(node.source.value);
      },
      ExportAllDeclaration: (node) => follow(node.source.value),
      ImportExpression: () =>
        assert.notEqual(entryPoint, "src/browser.ts", `${path} imports something when it runs`),
    }).visit(program);
  };
  visit(join(repository, entryPoint));
  return { files, outside };
}

/** Returns the Node.js globals that the file uses. */
function globalsOfNode(path: string): string[] {
  const found: string[] = [];
  const notReferences = new Set<number>();
  const { program } = parseSync(path, readFileSync(path, "utf8"));
  const names: { name: string; start: number }[] = [];
  new Visitor({
    Identifier: (node) => void names.push(node),
    MemberExpression: (node) => {
      if (!node.computed) notReferences.add(node.property.start);
    },
    Property: (node) => {
      if (!node.computed) notReferences.add(node.key.start);
    },
    TSTypeReference: (node) => {
      if (node.typeName.type === "Identifier") notReferences.add(node.typeName.start);
    },
  }).visit(program);
  for (const { name, start } of names)
    if (
      ["Buffer", "process", "setImmediate", "require", "global"].includes(name) &&
      !notReferences.has(start)
    )
      found.push(name);
  return found;
}

suite("the browser entry point", () => {
  const browser = load("src/browser.ts");

  test("the browser entry point imports no Node.js module, and only packages made for browsers", () => {
    assert.deepEqual([...browser.outside.keys()].sort(), [
      "@noble/hashes/sha2.js",
      "@noble/hashes/utils.js",
      "eventsource-parser",
    ]);
  });

  test("the browser entry point loads the whole client except the RESP channel", () => {
    const paths = [...browser.files].map((path) => relative(repository, path));
    assert.ok(
      paths.includes("src/client/truba.ts") && paths.includes("src/client/http/http-channel.ts"),
    );
    const wrong = paths.filter(
      (path) => !/^src\/(browser\.ts|client\/|base\/|protocol\/|slots\/|patch\/)/.test(path),
    );
    assert.deepEqual(wrong, []);
    assert.ok(!paths.some((path) => /resp/.test(path)), paths.join("\n"));
  });

  test("the browser entry point uses no Node.js global", () => {
    const found = [...browser.files].flatMap((path) =>
      globalsOfNode(path).map((name) => `${relative(repository, path)}: ${name}`),
    );
    assert.deepEqual(found, []);
  });

  test("the import scan finds built-in modules in the Node.js entry point", () => {
    assert.ok([...load("src/embedded/connect.ts").outside.keys()].some(isBuiltin));
  });
});
