/**
 * Finds tabs and special spaces where YAML needs a plain space. They come from editors and from text
 * copied out of web pages, and the errors that they cause do not point to them.
 */
import type { ConfigurationProblem } from "./configuration-problem.ts";

const specialSpace = String.raw`[\u00a0\u2000-\u200b\u202f\u205f\u3000]`;
const indentingTab = /^ *(\t)\s*[^\s#]/;
/** In the indentation, around a key's colon, before a comment, or at the end of a line. */
const misplacedSpace = new RegExp(
  String.raw`^(?:[ \t-]*(?:[\w.-]+:? *)?|[^#"']*?(?=${specialSpace}\s*(?:#|$)))(${specialSpace})`,
);

/** Such a character can be valid, so report these only if the file has other problems. */
export function hiddenBlanks(path: string, content: string): ConfigurationProblem[] {
  return content.split("\n").flatMap((whole, at) => {
    // The patterns backtrack, which must stay quick in a very long line.
    const line = whole.slice(0, 1_000);
    const [, blank] = indentingTab.exec(line) ?? misplacedSpace.exec(line) ?? [];
    if (blank === undefined) return [];
    const column = line.indexOf(blank) + 1;
    const text =
      blank === "\t"
        ? "is indented with a tab; YAML allows only spaces there"
        : `has ${nameOf(blank)} in column ${column}; replace it with a plain space`;
    return { source: `${path}:${at + 1}`, text };
  });
}

function nameOf(blank: string): string {
  const code = `U+${blank.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
  return /[\u00a0\u2007\u202f]/.test(blank)
    ? `a no-break space (${code})`
    : `a special space (${code})`;
}
