/** `truba export`: writes the lines of a database to a file, or to standard output. */
import { once } from "node:events";
import { writeWholeFile } from "../../../base/files/whole-file.ts";
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { CommandFailure } from "../../command-failure.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { withClient } from "../../library-client.ts";
import { ProgressLine, counted } from "../../output.ts";
import { pathArgument } from "../../path-argument.ts";
import { outputFlushed, withCleanExit } from "../backup/backup-progress.ts";
import { type Line, LineCounts, lineText, lineTypes, markText } from "./export-format.ts";
import { type Selection, exportedLines } from "./exported-lines.ts";

/** Throws CommandFailure. */
export async function runExport(
  file: string,
  flags: NodeFlags & { readonly only?: readonly string[] },
): Promise<void> {
  const path = file === "-" ? undefined : pathArgument("FILE", file);
  const { wants, unused } = selectionOf(flags.only);
  const counts = new LineCounts();
  let damagedCount = 0;
  // The progress line would mix with the data on the same terminal.
  const isQuiet = path === undefined && process.stdout.isTTY;
  const progress = new ProgressLine("Exporting", process.stderr);
  async function* chunksOf(lines: AsyncIterable<Line>): AsyncGenerator<Buffer> {
    let text = markText("begin");
    for await (const line of lines) {
      counts.add(line.type);
      if (line["damaged"] !== undefined) damagedCount++;
      text += lineText(line);
      if (text.length < limits.exportChunkBytes) continue;
      if (!isQuiet) progress.update(counts.total, 0);
      yield Buffer.from(text);
      text = "";
    }
    if (unused.size > 0) {
      const types = lineTypes.map((type) => `${type}s`).join(", ");
      throw new CommandFailure(
        `--only has ${shown([...unused][0])}, but no queue, schedule, session kind, workflow or document has that name; the types are ${types}`,
      );
    }
    yield Buffer.from(text + markText("end"));
  }
  await withCleanExit(() =>
    withClient(flags, async (client) => {
      const chunks = chunksOf(exportedLines({ ...client, wants }));
      if (path !== undefined) return writeWholeFile(path, chunks, () => "");
      for await (const chunk of chunks)
        if (!process.stdout.write(chunk)) await once(process.stdout, "drain");
      return outputFlushed();
    }),
  ).finally(() => progress.finish());
  process.stderr.write(`Exported ${counts.text}.\n`);
  if (damagedCount === 0) return;
  throw new CommandFailure(
    `the export lacks the values of ${counted(damagedCount, "item")}; their lines have the field "damaged"`,
  );
}

/** `unused` has the words that have matched nothing so far. */
function selectionOf(only: readonly string[] | undefined) {
  const words = new Set(only?.flatMap((list) => list.split(",")).map((word) => word.trim()));
  const typeWords = new Set(lineTypes.flatMap((type) => [type, `${type}s`]));
  const unused = new Set([...words].filter((word) => !typeWords.has(word)));
  const wants: Selection = (type, ...names) => {
    for (const name of names) unused.delete(name);
    return only === undefined || [type, `${type}s`, ...names].some((word) => words.has(word));
  };
  return { wants, unused };
}
