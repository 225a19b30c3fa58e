/** Lists an entry point's exports, and finds those without a docstring. */
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { parseSync } from "oxc-parser";
import type { Class, Comment, Program, TSInterfaceDeclaration } from "oxc-parser";

/** An exported name, with the file that declares it. */
export interface Exported {
  readonly name: string;
  readonly file: string;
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

/** The exports without a docstring, as `file: name` or `file: name.method`. */
export function undocumented(root: string, entry: string): string[] {
  const missing: string[] = [];
  for (const { name, file } of exportsOf(root, entry)) {
    const { program, text, docs } = parse(file);
    const where = `${relative(root, file)}: ${name}`;
    let found = false;
    for (const statement of program.body) {
      if (statement.type !== "ExportNamedDeclaration" || statement.declaration === null) continue;
      const { declaration } = statement;
      const names =
        declaration.type === "VariableDeclaration"
          ? declaration.declarations.map(({ id }) => (id.type === "Identifier" ? id.name : ""))
          : "id" in declaration && declaration.id?.type === "Identifier"
            ? [declaration.id.name]
            : [];
      if (!names.includes(name)) continue;
      // Overloads share the docstring of the first signature.
      if (!found && !hasDoc(text, docs, statement.start)) missing.push(where);
      found = true;
      if (declaration.type === "ClassDeclaration" || declaration.type === "TSInterfaceDeclaration")
        missing.push(
          ...undocumentedMethods(declaration, text, docs).map((member) => `${where}.${member}`),
        );
    }
    if (!found) missing.push(`${where} (not found)`);
  }
  return missing;
}

/** Methods without a docstring. Fields and constructors need none. */
function undocumentedMethods(
  { body }: Class | TSInterfaceDeclaration,
  text: string,
  docs: readonly Comment[],
): string[] {
  const missing: string[] = [];
  const seen = new Set<string>();
  for (const member of body.body) {
    const isMethod =
      member.type === "TSMethodSignature" ||
      (member.type === "MethodDefinition" && member.kind === "method" && !member.accessibility);
    if (!isMethod || member.key.type !== "Identifier" || member.computed) continue;
    const { name } = member.key;
    // Overloads share the docstring of the first signature.
    if (seen.has(name)) continue;
    seen.add(name);
    if (!hasDoc(text, docs, member.start)) missing.push(name);
  }
  return missing;
}

function hasDoc(text: string, docs: readonly Comment[], start: number): boolean {
  return docs.some(({ end }) => end <= start && text.slice(end, start).trim() === "");
}

function parse(file: string): { program: Program; text: string; docs: readonly Comment[] } {
  const text = readFileSync(file, "utf8");
  const { program, comments } = parseSync(file, text);
  const docs = comments.filter(({ type, value }) => type === "Block" && value.startsWith("*"));
  return { program, text, docs };
}
