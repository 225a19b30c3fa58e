/** Checks names, file headers, and the TypeScript features that this repository avoids. */
import { posix } from "node:path";
import { Visitor } from "oxc-parser";
import type { Finding, Source } from "./source.ts";

const kebabCase = /^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9]+)*$/;
const emptyNames = ["utils", "util", "helpers", "helper", "common", "misc", "types"];

/** Runs all checks that need only a single file. */
export function checkStyle(source: Source): Finding[] {
  if (source.parseError !== undefined) {
    return [{ path: source.path, line: 1, rule: "syntax", text: source.parseError }];
  }
  return [
    ...checkName(source),
    ...checkImports(source),
    ...checkHeader(source),
    ...checkComments(source),
    ...checkConstructs(source),
    ...checkTestVariables(source),
  ];
}

function checkName(source: Source): Finding[] {
  const findings: Finding[] = [];
  const report = (text: string): void => {
    findings.push({ path: source.path, line: 1, rule: "name", text });
  };
  for (const part of source.path.split("/")) {
    if (!kebabCase.test(part)) report(`"${part}" is not kebab-case; rename it`);
    const bare = part.replace(/\..*$/, "");
    if (emptyNames.includes(bare)) report(`"${bare}" is too vague; name it after what it holds`);
  }
  const index = posix.basename(source.path) === "index.ts" && source.path.startsWith("src/");
  if (index && source.path !== "src/index.ts") {
    report("only src/index.ts may be an index file; import the files directly");
  }
  return findings;
}

function checkImports(source: Source): Finding[] {
  const findings: Finding[] = [];
  for (const { specifier, target, line } of source.imports) {
    if (target === undefined || /\.(tsx?|mjs|json)$/.test(target)) continue;
    const text = `"${specifier}" has no .ts; write the whole file name`;
    findings.push({ path: source.path, line, rule: "import", text });
  }
  return findings;
}

function checkHeader(source: Source): Finding[] {
  // A test's titles serve as its header.
  if (source.path.startsWith("test/")) return [];
  const first = source.program.body.find((node) => node.type !== "ImportDeclaration");
  const end = first?.start ?? source.text.length;
  const header = source.comments.some((one) => one.type === "Block" && one.start < end);
  if (header) return [];
  const text = "no header; say in a /** comment */ before the code what the file is and why";
  return [{ path: source.path, line: 1, rule: "header", text }];
}

function checkComments(source: Source): Finding[] {
  const findings: Finding[] = [];
  for (const comment of source.comments) {
    const word = /\b(TODO|FIXME|XXX)\b/.exec(comment.value)?.[0];
    if (word !== undefined && source.path.startsWith("src/")) {
      findings.push(source.finding(comment, "comment", `${word}: do it, or make it an issue`));
    }
    const silence = /@ts-(ignore|nocheck|expect-error)|(ox|es)lint-disable/.exec(
      comment.value,
    )?.[0];
    if (silence !== undefined) {
      findings.push(source.finding(comment, "comment", `${silence}: fix the cause instead`));
    }
  }
  return findings;
}

/** A switch for tests in the shipped code would also work in production. */
function checkTestVariables(source: Source): Finding[] {
  if (!/^(src|web)\//.test(source.path)) return [];
  return [...source.text.matchAll(/\b(TRUBA_)?TEST_\w*/g)].map((match) => {
    const text = `${match[0]}: read it in test/support, and pass an internal option`;
    return source.finding({ start: match.index }, "test variable", text);
  });
}

function checkConstructs(source: Source): Finding[] {
  const findings: Finding[] = [];
  const report = (node: { start: number }, text: string): void => {
    findings.push(source.finding(node, "construct", text));
  };
  new Visitor({
    TSAnyKeyword: (node) => {
      if (source.path !== "src/bullmq/untyped.ts") report(node, "any: use unknown and a guard");
    },
    TSNonNullExpression: (node) => report(node, "!: use must() of src/base/assert.ts, or a branch"),
    TSEnumDeclaration: (node) => report(node, "enum: use a union of strings, or a const table"),
    TSParameterProperty: (node) => report(node, "parameter property: declare the field"),
    TSModuleDeclaration: (node) => report(node, "namespace: use a file"),
    BinaryExpression: ({ operator, right }) => {
      if (operator !== "instanceof" || right.type !== "Identifier") return;
      if (
        /^src\/(?!base\/realm)/.test(source.path) &&
        /^(Uint8Array|Date|Error|URL)$/.test(right.name)
      )
        report(right, `instanceof ${right.name} fails in test sandboxes: use src/base/realm.ts`);
    },
    ExportDefaultDeclaration: (node) => {
      // Node accepts a test reporter only as a default export.
      if (source.path !== "scripts/checks/reporter.mjs")
        report(node, "default export: give it a name");
    },
  }).visit(source.program);

  if (!source.path.startsWith("src/")) return findings;
  for (const node of source.program.body) {
    const declared = node.type === "ExportNamedDeclaration" ? node.declaration : node;
    if (declared?.type !== "VariableDeclaration" || declared.kind === "const") continue;
    report(declared, `${declared.kind} at module level: keep mutable state in an object`);
  }
  return findings;
}
