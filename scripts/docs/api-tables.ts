/**
 * Generates the tables of docs/reference/api.md from the library's declarations. The page names the
 * exports of each place: `<!-- npm run docs: Queue PushOptions -->`, up to `<!-- end -->`.
 *
 * A method's row has the first sentence of its docstring. An option's row has the first paragraph;
 * a last sentence that begins with "Default" gets its own column.
 */
import { errorCodes } from "../../src/base/errors.ts";
import type { Declaration, Member, Parameter } from "./library-declarations.ts";

const place = /^(<!-- npm run docs: (.*) -->\n)[^]*?^<!-- end -->$/gm;

/** Throws if a marker is malformed, or names something that the library does not export. */
export function withDeclarations(page: string, library: readonly Declaration[]): string {
  if (page.split("<!--").length - 1 !== 2 * [...page.matchAll(place)].length)
    throw new Error("api.md has a marker that is malformed or unpaired");
  return page.replaceAll(place, (_, marker: string, names: string) => {
    const named = names.split(" ").map((name) => {
      const found = library.find((declaration) => declaration.name === name);
      if (found === undefined) throw new Error(`api.md names ${name}, which is not exported`);
      return found;
    });
    const functions = named
      .filter(({ isFunction }) => isFunction)
      .flatMap(({ members }) => members);
    const tables = named
      .filter(({ isFunction }) => !isFunction)
      .map(({ name, members }) =>
        members.some(({ parameters }) => parameters !== undefined)
          ? methodsTable(code(name), members)
          : fieldsTable(code(name), members),
      );
    if (functions.length > 0) tables.unshift(methodsTable("Function", functions));
    return `${marker}\n${tables.join("\n")}\n<!-- end -->`;
  });
}

function methodsTable(title: string, members: readonly Member[]): string {
  const rows: { name: string; calls: string[]; results: Set<string>; meaning: string }[] = [];
  for (const member of members) {
    if (member.parameters === undefined) continue;
    // The page describes `tx` once, instead of each overload that accepts it.
    if (member.parameters.some(({ type }) => type.includes("InTransaction"))) continue;
    const [call, result] = [code(callOf(member)), code(shortType(member.type))];
    const previous = rows.at(-1);
    if (member.summary === "" && previous?.name === member.name) {
      previous.calls.push(call);
      previous.results.add(result);
    } else {
      rows.push({
        name: member.name,
        calls: [call],
        results: new Set([result]),
        meaning: briefOf(member.summary),
      });
    }
  }
  const cells = rows.map(({ calls, results, meaning }) => [
    [...new Set(calls)].join(", "),
    [...results].join(", "),
    meaning,
  ]);
  const properties = members.filter(({ parameters }) => parameters === undefined);
  if (properties.length > 0)
    cells.push(["Properties", "", properties.map(({ name }) => code(name)).join(", ")]);
  return table([title, "Returns", "Meaning"], cells);
}

/** The first sentence, and the error codes with which the method fails. */
function briefOf(summary: string): string {
  const [first = "", ...others] = prose(summary).split(/(?<=\.) (?=[A-Z`])/);
  const failures = others.filter((sentence) => /[Rr]ejects|^Throws/.test(sentence));
  const words = new Set(failures.join(" ").split(/\W/));
  const codes = errorCodes.filter((name) => words.has(name));
  return codes.length === 0 ? first : `${first} Errors: ${codes.join(", ")}.`;
}

function fieldsTable(title: string, members: readonly Member[]): string {
  const rows = members.map(({ name, type, summary }) => {
    const [meaning = "", fallback = ""] = prose(summary).split(/ ?\bDefault:? (.*)\.$/);
    // A callback's type is too long for a cell, and a type parameter says nothing.
    const isShown = !/=>|^(\w|Input|Result|Signals)$/.test(type);
    return [code(isShown ? `${name}: ${shortType(type)}` : name), meaning, fallback];
  });
  const hasDefaults = rows.some(([, , fallback]) => fallback !== "");
  return table([title, "Meaning", ...(hasDefaults ? ["Default"] : [])], rows);
}

function callOf({ name, parameters = [] }: Member): string {
  return `${name}(${parameters.map(argumentOf).join(", ")})`;
}

/** Shows options by their type, which has its own table, and other arguments by their name. */
function argumentOf({ name, type, isOptional }: Parameter): string {
  const isOptions = /^(options|given|query|changes)$/.test(name);
  return `${isOptions ? shortType(type.replaceAll(" | undefined", "")) : name}${isOptional ? "?" : ""}`;
}

/** Drops what only the compiler needs: `Promise<readonly Task<Out>[]>` becomes `Promise<Task[]>`. */
function shortType(type: string): string {
  return type
    .replaceAll(/readonly | & (CallLimits|WriteOptions)/g, "")
    .replaceAll(/\w+\["(\w+)"\]\["(in|out)"\]/g, "$1")
    .replaceAll(/\b(?!Promise|Later|AsyncIter)(\w+)<(?:[^<>]|<[^<>]*>)*>/g, "$1")
    .replaceAll(/\{.*\}/g, (literal) =>
      literal
        .replaceAll(/: number/g, "")
        .replace("; }", " }")
        .replaceAll(";", ","),
    );
}

function prose(summary: string): string {
  return summary
    .replaceAll(/\{@link ([\w.]+)\}/g, "`$1`")
    .replaceAll(/TrubaError (?=[A-Z]{2})/g, "");
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows]
    .map((cells) => cells.slice(0, head.length).map((cell) => cell.replaceAll("|", "\\|")))
    .map((cells) => `| ${cells.join(" | ")} |\n`)
    .join("");
}

function code(text: string): string {
  return `\`${text}\``;
}
