/** The width of prose, in pages and in the comments of src/. The formatter wraps only code. */
import type { Finding, Source } from "./source.ts";

const maxColumns = 100;
const fence = /^\s*```/;
/** A row of a table, an indented example or drawing, or a line of one link or word. */
const unbreakable = /^(\s*\|| {4}|\s*(- )?\S*(\[[^\]]*\]\S*)?$)/;

/** Finds the long lines of a Markdown page. */
export function checkPageWidth({ path, lines }: Pick<Source, "path" | "lines">): Finding[] {
  return longLines(path, lines, lines);
}

/** Finds the long lines that have a comment, below src/. */
export function checkCommentWidth(source: Source): Finding[] {
  if (!source.path.startsWith("src/")) return [];
  const prose = source.lines.map(() => "");
  for (const comment of source.comments) {
    const first = source.lineOf(comment) - 1;
    for (const [at, text] of comment.value.split("\n").entries())
      prose[first + at] = text.replace(/^(\s*\*)? ?/, "").trimEnd();
  }
  return longLines(source.path, source.lines, prose);
}

/** `prose` has the text of each line, without code and comment marks. */
function longLines(path: string, lines: readonly string[], prose: readonly string[]): Finding[] {
  const findings: Finding[] = [];
  let isExample = false;
  for (const [at, words] of prose.entries()) {
    if (fence.test(words)) isExample = !isExample;
    const columns = lines[at]?.length ?? 0;
    if (columns <= maxColumns || isExample || unbreakable.test(words)) continue;
    const text = `${columns} columns, at most ${maxColumns}; wrap it`;
    findings.push({ path, line: at + 1, rule: "width", text });
  }
  return findings;
}
