/** The generated parts of the published pages. Each lies between two markers, which name it. */
import type { Report } from "./report.ts";
import { markdownTable, rounded } from "./table.ts";

const endMarker = "<!-- End of the figures. -->";

/** Where figures come from. */
export interface Origin {
  readonly version: string;
  readonly commit: string;
  readonly processor: string;
  /** Node.js and the benchmark's servers, each with its version. */
  readonly programs: readonly string[];
  /** The median time of a small write with fdatasync, if the figures depend on it. */
  readonly syncMs: number | undefined;
}

/** Replaces the text between the markers of `name`. Throws if the page lacks them. */
export function withPart(page: string, name: string, text: string): string {
  const { from, to } = locate(page, name);
  return `${page.slice(0, from)}\n\n${text}\n\n${page.slice(to)}`;
}

export function partText({ tables, rounds }: Report, origin: Origin): string {
  const { version, commit, processor, programs, syncMs } = origin;
  const facts = [
    `version ${version}, commit ${commit}`,
    processor,
    ...(syncMs === undefined ? [] : [`fdatasync in ${rounded(syncMs)} ms`]),
    programs.join(", "),
    rounds === 1 ? "one round" : `${rounds} rounds`,
  ];
  return [...tables.map(markdownTable), `Measured on ${facts.join("; ")}.`].join("\n\n");
}

/** The median in a cell of a part, with its unit. Throws if no table has that row and column. */
export function figureIn(page: string, at: { name: string; row: string; column: string }): string {
  const { from, to } = locate(page, at.name);
  for (const table of page.slice(from, to).trim().split("\n\n")) {
    const rows = table.split("\n").map((line) => line.split(/ ?\| ?/).slice(1));
    const cell = rows.find(([title]) => title === at.row)?.[rows[0]?.indexOf(at.column) ?? -1];
    if (cell) return cell.replaceAll(/\*| \[.*\]/g, "");
  }
  throw new Error(`${at.name} has no figure in the row "${at.row}" and the column "${at.column}"`);
}

/** The names of a page's parts. */
export function partsOf(page: string): string[] {
  const markers = page.matchAll(/<!-- `npm run bench` writes the figures of (\S+)\. -->/g);
  return Array.from(markers, ([, name = ""]) => name);
}

function locate(page: string, name: string): { from: number; to: number } {
  const marker = `<!-- \`npm run bench\` writes the figures of ${name}. -->`;
  const from = page.indexOf(marker) + marker.length;
  const to = page.indexOf(endMarker, from);
  if (from < marker.length || to < 0 || partsOf(page.slice(from, to)).length > 0)
    throw new Error(`the page has no "${marker}" before "${endMarker}"`);
  return { from, to };
}
