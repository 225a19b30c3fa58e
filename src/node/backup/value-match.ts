/**
 * Matches the values in a backup with the rows of their partition. Both come in the order of the
 * log, so a value that a row needs cannot be missing or exchanged unnoticed.
 */
import { TrubaError } from "../../base/errors.ts";
import { type NodeReference, compareReferences } from "../../values/reference.ts";
import { type ReferenceScan, sortedReferences } from "../../values/sorted-references.ts";
import type { StreamedValue } from "../../values/value-block.ts";

/** The methods reject with TrubaError DATADAMAGED. */
export class ValueMatch {
  readonly #references: AsyncGenerator<NodeReference, void>;
  #next: NodeReference | undefined;

  constructor(scan: ReferenceScan) {
    this.#references = (async function* () {
      for await (const window of sortedReferences(scan)) yield* window;
    })();
  }

  /** Returns each value once for every partition that refers to it. */
  async take(values: readonly StreamedValue[]): Promise<StreamedValue[]> {
    const matched: StreamedValue[] = [];
    for (const value of values)
      for (let wanted = await this.#peek(); wanted !== undefined; wanted = await this.#peek()) {
        const { length, checksum } = value.reference;
        const order = compareReferences(wanted, value.reference);
        if (order > 0) break;
        if (order < 0 || wanted.length !== length || wanted.checksum !== checksum)
          throw missing(wanted);
        matched.push({ ...value, reference: wanted });
        this.#next = undefined;
      }
    return matched;
  }

  async end(): Promise<void> {
    const wanted = await this.#peek();
    if (wanted !== undefined) throw missing(wanted);
  }

  async #peek(): Promise<NodeReference | undefined> {
    return (this.#next ??= (await this.#references.next()).value ?? undefined);
  }
}

function missing({ position, offset }: NodeReference): TrubaError {
  const text = `the value at offset ${offset} of entry ${position} is missing`;
  return new TrubaError("DATADAMAGED", text);
}
