/** Lists of partitions and members in messages. They stay short in a large cluster. */

const itemsMaxCount = 8;

/** For example `partition 3` or `partitions 0-127, 130`. The numbers must be ascending. */
export function partitionsText(partitions: readonly number[]): string {
  const items: string[] = [];
  let at = 0;
  while (at < partitions.length && items.length < itemsMaxCount) {
    const first = partitions[at] ?? 0;
    let length = 1;
    while (partitions[at + length] === first + length) length++;
    items.push(length > 2 ? `${first}-${first + length - 1}` : `${first}`);
    at += length > 2 ? length : 1;
  }
  const noun = partitions.length === 1 ? "partition" : "partitions";
  return `${noun} ${items.join(", ")}${restText(partitions.length - at)}`;
}

/** The distinct names, in alphabetical order. */
export function namesText(members: readonly { readonly name: string }[]): string {
  const names = [...new Set(members.map(({ name }) => name))].toSorted();
  return names.slice(0, itemsMaxCount).join(", ") + restText(names.length - itemsMaxCount);
}

/** Builds a sentence from the result of {@link partitionsText}. */
export type Sentence = (partitions: string) => string;

/** Merges sentences that differ only in their partition. */
export class PartitionSentences {
  readonly #sentences = new Map<string, { sentence: Sentence; partitions: number[] }>();

  add(partition: number, sentence: Sentence): void {
    const key = sentence("");
    const group = this.#sentences.get(key) ?? { sentence, partitions: [] };
    group.partitions.push(partition);
    this.#sentences.set(key, group);
  }

  get texts(): string[] {
    return [...this.#sentences.values()].map(({ sentence, partitions }) =>
      sentence(partitionsText(partitions.toSorted((a, b) => a - b))),
    );
  }
}

function restText(count: number): string {
  return count > 0 ? ` and ${count} more` : "";
}
