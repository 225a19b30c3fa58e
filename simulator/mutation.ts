/**
 * A mutant: a small textual patch that plants one bug in a bundle of the source, so that the shipped
 * code carries no switch for it.
 *
 *     the bug, in a line
 *     === src/raft/replica.ts
 *     --- find
 *     the lines to replace, which occur exactly once in that file
 *     --- replace
 *     the replacement
 *
 * Further `---` pairs of the same file and further files may follow. A patch whose lines are not
 * found, or found twice, is out of date and an error.
 */
import { must } from "../src/base/assert.ts";

interface Edit {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant {
  readonly name: string;
  readonly title: string;
  readonly edits: readonly Edit[];
}

const fileMark = "=== ";
const findMark = "--- find";
const replaceMark = "--- replace";

/** Throws an Error that names the patch and line if the text is malformed. */
export function parseMutant(name: string, text: string): Mutant {
  const lines = text.replace(/\n$/, "").split("\n");
  const title = must(lines[0]);
  const edits: Edit[] = [];
  let file: string | undefined;
  let part: string[] | undefined;
  let find: string[] | undefined;
  const close = (): void => {
    if (part !== undefined && part !== find)
      edits.push({ file: must(file), find: must(find).join("\n"), replace: part.join("\n") });
    part = undefined;
  };
  for (const [at, line] of lines.entries()) {
    if (at === 0) continue;
    if (line.startsWith(fileMark)) {
      close();
      file = line.slice(fileMark.length);
    } else if (line === findMark) {
      close();
      if (file === undefined) throw new Error(`${name}:${at + 1}: no file was named before`);
      find = [];
      part = find;
    } else if (line === replaceMark) {
      if (part === undefined || part !== find)
        throw new Error(`${name}:${at + 1}: no find block precedes this replace block`);
      part = [];
    } else if (part !== undefined) part.push(line);
    else if (line !== "") throw new Error(`${name}:${at + 1}: this line belongs to no part`);
  }
  close();
  if (edits.length === 0) throw new Error(`${name}: the patch changes nothing`);
  return { name, title, edits };
}

/**
 * Returns the source of a file with the bug planted, or unchanged if the bug is in another file.
 * Throws an Error when the patch does not fit the source.
 */
export function applyMutant(mutant: Mutant, file: string, source: string): string {
  let planted = source;
  for (const { find, replace } of mutant.edits.filter((edit) => edit.file === file)) {
    const found = planted.split(find).length - 1;
    if (found !== 1) {
      throw new Error(
        `${mutant.name}: the text to replace occurs in ${file} ${found} times, not once; the patch must be brought up to date:\n${find}`,
      );
    }
    planted = planted.replace(find, () => replace);
  }
  return planted;
}
