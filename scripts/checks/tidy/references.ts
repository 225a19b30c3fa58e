/**
 * Checks that every file, heading and numbered rule cited by code, tests or docs exists. Code cites
 * a heading as `docs/inside/raft.md#invariants`, and a rule by its id alone.
 */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join, posix, sep } from "node:path";
import type { Finding, Source } from "./source.ts";
import { sourceFolders } from "./tidy.ts";

/** A text that may refer to pages. */
type Text = Pick<Source, "path" | "lines">;

/** The page that defines the ids of rules, each in the first cell of a table row. */
const rulesPage = "docs/inside/rules.md";
const definedRule = /^\| ([PQSD]\d+) \|/gm;
const citedRule = /[(,;`"*] ?([PQSD]\d+)(?=[,;:)]| [a-z])/g;

/** Checks the references of sources and pages in `root`. */
export function checkReferences(root: string, sources: readonly Source[]): Finding[] {
  const pages = new Pages(root);
  const known = new Set(ruleIds(pages));
  const paths = pathEndings(root);
  return [...sources, ...pages.all()]
    .filter(({ path }) => !path.startsWith("scripts/checks/tidy/") && path !== "test/tidy.test.ts")
    .flatMap((text) =>
      text.lines.flatMap((line, at) =>
        [...problemsOf(line, text, pages, known), ...missingPaths(line, text, paths)].map(
          (problem) => ({
            path: text.path,
            line: at + 1,
            rule: "reference",
            text: problem,
          }),
        ),
      ),
    );
}

/** The ids of all numbered rules. An id that is defined twice appears twice. */
export function ruleIds(pages: Pages): readonly string[] {
  return [...pages.text(rulesPage).matchAll(definedRule)].map(([, id = ""]) => id);
}

/** A TypeScript file is cited by any end of its path, and a folder by its path in backticks. */
const citedFile = /(?<![\w./*-])(?!examples\/)[a-z][a-z\d/-]*(?:\.test)?\.tsx?\b/g;
const citedFolder = /(?<=`)(?:src|test|scripts|bench|simulator)\/[a-z/-]*[a-z](?=\/?`)/g;

/** The other pages describe the files of users. */
const pageAboutSources = /^(CONTRIBUTING|bench\/README|docs\/(ARCHITECTURE|inside\/.*))\.md$/;

function missingPaths(line: string, { path }: Text, paths: ReadonlySet<string>): string[] {
  const isProse = path.endsWith(".md") ? pageAboutSources.test(path) : /^\s*(\/[/*]|\*)/.test(line);
  if (!isProse) return [];
  return [citedFile, citedFolder]
    .flatMap((pattern) => line.match(pattern) ?? [])
    .filter((cited) => !paths.has(cited))
    .map((cited) => `there is no file or folder ${cited}`);
}

/** For `src/node/turns.ts` also `node/turns.ts` and `turns.ts`. */
function pathEndings(root: string): ReadonlySet<string> {
  const endings = new Set<string>();
  for (const folder of sourceFolders) {
    for (const name of readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })) {
      const parts = [folder, ...name.split(sep)];
      for (const at of parts.keys()) endings.add(parts.slice(at).join("/"));
    }
  }
  return endings;
}

function problemsOf(
  line: string,
  { path }: Text,
  pages: Pages,
  known: ReadonlySet<string>,
): readonly string[] {
  const found: string[] = [];
  if (/\bDESIGN\b/.test(line)) found.push("there is no page DESIGN; name one of docs/, or nothing");
  // A string that begins with a slash is an HTTP route, not a page.
  const links = path.endsWith(".md")
    ? [...line.matchAll(/\]\(([^()\s:]*\.md)?(#[^()\s]+)?\)/g)].map(([, file, heading = ""]) => ({
        page: file === undefined ? path : posix.join(posix.dirname(path), file),
        heading,
      }))
    : [...line.matchAll(/(?<!["`]\/)\b(docs\/[\w/-]+\.md)(#[\w-]+)?/g)].map(
        ([, page = "", heading = ""]) => ({
          page,
          heading,
        }),
      );
  for (const { page, heading } of links) {
    if (page === path && heading === "") continue;
    if (!pages.has(page)) found.push(`there is no page ${page}`);
    else if (heading !== "" && !pages.headings(page).has(heading.slice(1)))
      found.push(`${page} has no heading ${heading}`);
  }
  for (const [, id = ""] of line.matchAll(citedRule))
    if (!known.has(id)) found.push(`${rulesPage} does not define ${id}`);
  return found;
}

/** The project's Markdown, read once. */
export class Pages {
  readonly #root: string;
  readonly #texts = new Map<string, string>();

  constructor(root: string) {
    this.#root = root;
  }

  has(path: string): boolean {
    return existsSync(join(this.#root, path));
  }

  text(path: string): string {
    return this.#texts.getOrInsertComputed(path, () =>
      readFileSync(join(this.#root, path), "utf8"),
    );
  }

  /** The anchors that GitHub generates for headings, plus named anchors within tables. */
  headings(path: string): ReadonlySet<string> {
    const places = [...this.text(path).matchAll(/<a id="([^"]+)">/g)].map(([, id = ""]) => id);
    const titles = [...this.text(path).matchAll(/^#+ (.*)$/gm)].map(([, title = ""]) => title);
    return new Set([
      ...places,
      ...titles.map((title) =>
        title
          .toLowerCase()
          .replaceAll(/[^\p{L}\p{N}\s_-]/gu, "")
          .replaceAll(" ", "-"),
      ),
    ]);
  }

  all(): readonly Text[] {
    const own = ["README.md", "CONTRIBUTING.md", "bench/README.md"];
    const docs = readdirSync(join(this.#root, "docs"), {
      recursive: true,
      encoding: "utf8",
    }).filter((name) => name.endsWith(".md"));
    return [...own, ...docs.map((name) => `docs/${name.replaceAll("\\", "/")}`)].map((path) => ({
      path,
      lines: this.text(path).split("\n"),
    }));
  }
}

/** The titles of the tests and suites in a file's source. */
export function titlesOf(source: string): readonly string[] {
  const calls = source.matchAll(/\b(?:test|suite)\(\s*(["'`])(.*?)\1\s*,/gs);
  return [...calls].map(([, , title = ""]) => title);
}
