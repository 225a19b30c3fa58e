/** Reads the members of classes and types from the declarations of BullMQ 5 and 6. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Node, parseSync } from "oxc-parser";
import { must } from "../../src/base/assert.ts";
import { repository } from "../support/repository.ts";

// @inputs package-lock.json

export interface Declared {
  readonly name: string;
  readonly kind: "value" | "method" | "async method";
  readonly isStatic: boolean;
  readonly isPublic: boolean;
}

const versions = ["bullmq", "bullmq5"].map((installed) =>
  ["classes", "interfaces", "types"].flatMap((name) => {
    const folder = join(repository, "node_modules", installed, "dist/esm", name);
    const files = readdirSync(folder).filter((file) => file.endsWith(".d.ts"));
    return files.map((file) => readFileSync(join(folder, file), "utf8"));
  }),
);

/** The members of both versions. Includes inherited ones, except those of Node's EventEmitter. */
export function declaredIn(type: string): Declared[] {
  const [latest = [], older = []] = versions.map((texts) => declaredAmong(texts, type));
  assert.ok(latest.length + older.length > 0, `BullMQ does not declare ${type}`);
  return [...latest, ...older.filter(({ name }) => latest.every((each) => each.name !== name))];
}

function declaredAmong(texts: string[], type: string): Declared[] {
  const start = new RegExp(`^export (declare class|interface|type) ${type}\\b`, "m");
  const text = texts.find((each) => start.test(each));
  if (text === undefined) return [];
  const rest = text.slice(text.search(start));
  return membersOf(parseSync("a.d.ts", rest).program.body[0]);

  function membersOf(node: Node | null | undefined): Declared[] {
    if (!node) return [];
    if (node.type === "ExportNamedDeclaration") return membersOf(node.declaration);
    if (node.type === "ClassDeclaration")
      return [...node.body.body, node.superClass].flatMap(membersOf);
    if (node.type === "TSInterfaceDeclaration")
      return [...node.body.body, ...node.extends].flatMap(membersOf);
    if (node.type === "TSTypeAliasDeclaration") return membersOf(node.typeAnnotation);
    if (node.type === "TSTypeLiteral") return node.members.flatMap(membersOf);
    if ("types" in node) return node.types.flatMap(membersOf);
    const source = rest.slice(node.start, node.end);
    if (!("key" in node)) {
      const referred = must(/^(?:Omit<)?(\w+)/.exec(source)?.[1], source);
      return declaredAmong(texts, referred);
    }
    const name = rest.slice(node.key.start, node.key.end).replaceAll("'", "");
    const isCalled = ("kind" in node && node.kind === "method") || source.startsWith(`${name}: (`);
    const kind = isCalled ? (source.includes("): Promise<") ? "async method" : "method") : "value";
    const isPublic = !/^(private|protected|constructor)\b/.test(source);
    return [{ name, kind, isPublic, isStatic: "static" in node && node.static }];
  }
}
