/** Folds a run's events into one block of text for each attempt that is not discarded. */
import type { ResponseOf } from "../src/protocol/verbs/requests.ts";

/** The page shows only the newest output, so that it stays usable for days. */
const blocksMaxCount = 50;
const blockMaxLength = 100_000;

interface Block {
  readonly first: number;
  readonly step: string;
  readonly attempt: number;
  readonly text: string;
  readonly isCommitted: boolean;
}

export interface Output {
  readonly blocks: readonly Block[];
  readonly isPartial: boolean;
}

export const noOutput: Output = { blocks: [], isPartial: false };

export function withEvents(
  before: Output,
  { events, missed }: ResponseOf<"workflow.events">,
): Output {
  // A missed event may have been the discard of any block.
  const blocks = new Map(missed > 0 ? [] : before.blocks.map((block) => [block.first, block]));
  for (const { type, first, step, attempt, data } of events) {
    const text = (blocks.get(first)?.text ?? "") + textOf(data);
    if (type === "discard") blocks.delete(first);
    else blocks.set(first, { first, step, attempt, text, isCommitted: type === "commit" });
  }
  const all = [...blocks.values()];
  const isCut = all.length > blocksMaxCount || all.some(({ text }) => text.length > blockMaxLength);
  return {
    blocks: all
      .slice(-blocksMaxCount)
      .map((block) => ({ ...block, text: block.text.slice(-blockMaxLength) })),
    isPartial: before.isPartial || missed > 0 || isCut,
  };
}

/** Strings are pieces of one text. Any other value gets a line. */
function textOf(json = '""'): string {
  return json.startsWith('"') ? (JSON.parse(json) as string) : `${json}\n`;
}
