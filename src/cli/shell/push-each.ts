/** Runs `truba queue pusheach`. Each line of its input is an item of the library's `pushEach`. */
import { errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import type { RawIn } from "../../client/values.ts";
import { PushEachError } from "../../client/queues/push-each-error.ts";
import type { PushItem } from "../../client/queues/push-items.ts";
import { checkedJson } from "../../documents/document-change.ts";
import { CommandFailure, badUsage } from "../command-failure.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { accessErrorHint } from "../connection-options.ts";
import { withNode } from "../library-client.ts";
import { cellText, jsonLine, print } from "../output.ts";
import { decoded, readSource } from "./values.ts";

interface Line {
  readonly number: number;
  readonly item: PushItem<RawIn>;
}

/** Throws CommandFailure. */
export async function pushEach(
  queue: string,
  flags: NodeFlags & { readonly file: string; readonly json?: boolean | undefined },
): Promise<void> {
  const lines = await readLines(flags.file);
  await withNode(flags, async (db) => {
    const items = lines.map(({ item }) => item);
    const tasks = await db
      .queue(queue)
      .pushEach(items)
      .catch((error: unknown) => {
        throw error instanceof PushEachError ? failureOf(error, lines) : error;
      });
    if (flags.json === true) return print(jsonLine({ tasks }));
    const added = tasks.filter(({ duplicate }) => !duplicate).length;
    const rest =
      added === tasks.length
        ? ""
        : `; ignored ${tasks.length - added} whose key or dedup id was in use`;
    return print(
      `Pushed ${added} task${added === 1 ? "" : "s"} to queue ${shown(queue)}${rest}.\n`,
    );
  });
}

async function readLines(file: string): Promise<Line[]> {
  const { bytes, source } = await readSource(file, limits.pushFileMaxBytes);
  const texts = decoded(bytes, source).split(/\r\n?|\n/);
  const lines = texts.flatMap((text, at) => {
    if (text.trim() === "") return [];
    if (/^\s*(\[|\{\s*$)/.test(text))
      throw badUsage(
        `line ${at + 1} of ${source}: each item must be a JSON object on one line, without an array around the items; nothing was sent`,
      );
    try {
      // The library checks the item. A number that JSON.parse would round is refused here.
      return { number: at + 1, item: checkedJson(text, "the item") as unknown as Line["item"] };
    } catch (error) {
      throw badUsage(
        `line ${at + 1} of ${source}: ${cellText(errorText(error))}; nothing was sent`,
      );
    }
  });
  if (lines.length > 0) return lines;
  throw badUsage(`${source} is empty; it must have one item per line`);
}

/** The library counts items from 0, but the user needs line numbers. */
function failureOf(
  { code, cause, index, pushed, unknownCount }: PushEachError,
  lines: readonly Line[],
): CommandFailure {
  const line = (at: number): string => `line ${lines[at]?.number}`;
  const where = index === undefined ? "" : `${line(index)}: `;
  const next = pushed.length;
  const stored =
    next === 0 ? "nothing was stored" : `only the lines before ${line(next)} were stored`;
  const doubt =
    unknownCount === 0 ? "" : `, except possibly ${line(next)} to ${line(next + unknownCount - 1)}`;
  return new CommandFailure(
    `${code} ${where}${cellText(errorText(cause))}${accessErrorHint(code)}; ${stored}${doubt}`,
  );
}
