/** Reads what the library exports: names, members, signatures and docstrings. */
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { parseSync } from "oxc-parser";
import type {
  Class,
  ClassElement,
  Comment,
  Function as FunctionNode,
  ParamPattern,
  Program,
  Span,
  TSSignature,
} from "oxc-parser";

// @inputs src/

/** An exported name, with the file that declares it. */
export interface Exported {
  readonly name: string;
  readonly file: string;
}

export interface Docstring {
  /** The first paragraph, on one line. Empty if there is no docstring. */
  readonly summary: string;
  /** The code after `@example`, or an empty string. */
  readonly example: string;
  /** Where the example begins. */
  readonly path: string;
  readonly line: number;
}

/** An exported function, class or type. */
export interface Declaration extends Docstring {
  readonly name: string;
  readonly isFunction: boolean;
  /** The public members, or a function's overloads. */
  readonly members: readonly Member[];
}

/** A field, a getter, or one overload of a method or function. */
export interface Member extends Docstring {
  readonly name: string;
  /** Absent for fields and getters. */
  readonly parameters?: readonly Parameter[];
  /** The source text of its type or return type. */
  readonly type: string;
}

export interface Parameter {
  readonly name: string;
  readonly type: string;
  readonly isOptional: boolean;
}

interface Source {
  readonly file: string;
  readonly text: string;
  readonly program: Program;
  readonly comments: readonly Comment[];
}

const repository = join(import.meta.dirname, "..", "..");

/** Everything that the entry points export, those of Node.js first. */
export function libraryDeclarations(entries = ["src/index.ts", "src/browser.ts"]): Declaration[] {
  const all = entries.flatMap((entry) => exportsOf(repository, entry));
  const distinct = new Map(all.map((each) => [`${each.file} ${each.name}`, each]));
  return [...distinct.values()].map(declarationOf);
}

/** Lists the exports of an entry point, which may contain only re-exports. */
export function exportsOf(root: string, entry: string): Exported[] {
  const { program } = parse(join(root, entry));
  return program.body.flatMap((statement) => {
    if (statement.type === "ExportAllDeclaration")
      return exportsOf(root, join(dirname(entry), statement.source.value));
    if (statement.type !== "ExportNamedDeclaration" || statement.source === null)
      throw new Error(`${entry} has a ${statement.type}; an entry point may only re-export`);
    const file = join(dirname(join(root, entry)), statement.source.value);
    return statement.specifiers.map(({ exported, local }) => {
      if (
        exported.type !== "Identifier" ||
        local.type !== "Identifier" ||
        exported.name !== local.name
      )
        throw new Error(`${entry} renames an export of ${file}`);
      return { name: exported.name, file };
    });
  });
}

function declarationOf({ name, file }: Exported): Declaration {
  const source = parse(file);
  const statements = source.program.body.flatMap((statement) => {
    const node = statement.type === "ExportNamedDeclaration" ? statement.declaration : null;
    if (node === null || !("id" in node) || textOf(source, node.id) !== name) return [];
    return { node, docstring: docstringOf(source, statement) };
  });
  const [first] = statements;
  if (first === undefined) throw new Error(`${file} declares no function, class or type ${name}`);
  const members = statements.flatMap(({ node, docstring }) => {
    if (node.type === "TSTypeAliasDeclaration") return objectMembers(source, name);
    if (node.type === "TSInterfaceDeclaration") {
      const bases = node.extends.flatMap((base) => objectMembers(source, textOf(source, base)));
      return [...bases, ...membersOf(source, node.body.body)];
    }
    if (node.type === "ClassDeclaration")
      return [...inheritedBy(source, node), ...membersOf(source, node.body.body)];
    // Callers cannot see the implementation of overloads.
    if (!("params" in node) || (node.body !== null && node !== first.node)) return [];
    return { name, ...docstring, ...signatureOf(source, node) };
  });
  return { name, ...first.docstring, isFunction: "params" in first.node, members };
}

/** Omits constructors, symbols, and members that are static, protected, private or `@internal`. */
function membersOf(source: Source, nodes: readonly (ClassElement | TSSignature)[]): Member[] {
  const members: Member[] = [];
  for (const node of nodes) {
    if (!("key" in node) || node.key.type !== "Identifier") continue;
    if (node.computed || node.static || node.accessibility) continue;
    const member = { name: node.key.name, ...docstringOf(source, node) };
    if (member.summary.startsWith("@internal")) continue;
    if (node.type === "TSMethodSignature") {
      members.push({ ...member, ...signatureOf(source, node) });
    } else if (!("kind" in node)) {
      const type = textOf(source, node.typeAnnotation?.typeAnnotation);
      members.push({ ...member, type: node.optional ? withoutUndefined(type) : type });
    } else if (node.kind === "get") {
      members.push({ ...member, type: signatureOf(source, node.value).type });
    } else if (node.kind === "method") {
      const implementsOverloads = node.value.body !== null && members.at(-1)?.name === member.name;
      if (!implementsOverloads) members.push({ ...member, ...signatureOf(source, node.value) });
    }
  }
  return members;
}

/** A function's type has parentheses only for the sake of the union. */
function withoutUndefined(type: string): string {
  return type.replace(/^\((\(.*)\) \| undefined$/, "$1").replace(/^\| | \| undefined$/g, "");
}

/** The members of `export type NAME = { … }`, if the file has such a declaration. */
function objectMembers(source: Source, name: string): Member[] {
  return source.program.body.flatMap((statement) => {
    const node = statement.type === "ExportNamedDeclaration" ? statement.declaration : null;
    if (node?.type !== "TSTypeAliasDeclaration" || node.id.name !== name) return [];
    const type = node.typeAnnotation;
    return type.type === "TSTypeLiteral" ? membersOf(source, type.members) : [];
  });
}

/** The members of an abstract base class, which has no entry of its own. */
function inheritedBy(source: Source, { superClass }: Class): readonly Member[] {
  const name = textOf(source, superClass);
  const imported = source.program.body
    .filter((statement) => statement.type === "ImportDeclaration")
    .find(({ specifiers }) => specifiers.some(({ local }) => local.name === name));
  if (!imported?.source.value.startsWith(".")) return [];
  const file = join(dirname(source.file), imported.source.value);
  return readFileSync(file, "utf8").includes(`abstract class ${name}`)
    ? declarationOf({ name, file }).members
    : [];
}

function signatureOf(
  source: Source,
  { params, returnType }: Pick<FunctionNode, "params" | "returnType">,
): Pick<Member, "parameters" | "type"> {
  return {
    parameters: params.flatMap((node) => parametersOf(source, node)),
    type: textOf(source, returnType?.typeAnnotation),
  };
}

function parametersOf(source: Source, node: ParamPattern): Parameter[] {
  if (node.type === "TSParameterProperty") return parametersOf(source, node.parameter);
  if (node.type === "AssignmentPattern")
    return parametersOf(source, node.left).map((each) => ({ ...each, isOptional: true }));
  const type = textOf(source, node.typeAnnotation?.typeAnnotation);
  const name = /\w+/.exec(textOf(source, node))?.[0] ?? "";
  if (name === "this") return [];
  const parameter = { name, type, isOptional: node.optional === true };
  // `...input: ValueArguments<Value, Options>` stands for two parameters.
  const options = /^ValueArguments<[^,]*, (.*?) ?>$/.exec(type)?.[1];
  return options === undefined
    ? [parameter]
    : [parameter, { name: "options", type: options, isOptional: true }];
}

function docstringOf({ file, text, comments }: Source, { start }: Span): Docstring {
  const comment = comments.findLast(({ end }) => end <= start);
  const isOwn = comment?.value.startsWith("*") && text.slice(comment.end, start).trim() === "";
  const body = isOwn ? (comment?.value ?? "").replaceAll(/^ *\* ?/gm, "").trim() : "";
  const [prose = "", example = ""] = body.split(/^@example\s/m);
  const [paragraph = ""] = prose.trim().split("\n\n");
  // The example ends on the line above the end of the comment.
  const line = text.slice(0, comment?.end).split("\n").length - example.split("\n").length;
  return {
    summary: paragraph.replaceAll("\n", " "),
    example,
    path: relative(repository, file),
    line,
  };
}

function textOf({ text }: Source, node: Span | null | undefined): string {
  return node ? text.slice(node.start, node.end).replaceAll(/\s+/g, " ") : "";
}

function parse(file: string): Source {
  const text = readFileSync(file, "utf8");
  const { program, comments } = parseSync(file, text);
  return { file, text, program, comments };
}
