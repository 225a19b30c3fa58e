/**
 * The log's writers and their sequences, so that each batch is applied once despite loss,
 * duplication and reordering. Part of the state, and the same on every replica.
 *
 *     begin   a running replica gets this entry's position as its unique writer number;
 *             earlier writers of its node end
 *     take    a batch is applied only if it is the next one of a living writer:
 *             after sequence 7, batch 8 is applied, and 7 or 9 is skipped
 *     end     a node is declared dead; if it was only silent, it begins anew
 */
import { TrubaError } from "../base/errors.ts";
import type { OperationReader, OperationWriter } from "../machines/operation.ts";

export interface Writer {
  /** Position of the entry with which it began. */
  readonly number: number;
  readonly node: number;
  /** A random number by which the writer recognizes itself. */
  readonly name: number;
  /** Of its last batch that was applied; 0 = none. */
  sequence: number;
}

/** A writer and the last batch that was seen of it. */
export type Silent = Pick<Writer, "number" | "node" | "sequence">;

export class Writers {
  readonly #writers = new Map<number, Writer>();
  /** The last batch's writer, cached: it usually writes the next one too. */
  #last: Writer | undefined;
  /** Changes whenever somebody begins or ends. */
  changes = 0;

  /** A writer that has already begun keeps its number. */
  begin(operation: OperationReader, number: number): void {
    const node = operation.f64();
    const name = operation.f64();
    if (this.named(name) !== undefined) return;
    for (const writer of this.#writers.values())
      if (writer.node === node) this.#writers.delete(writer.number);
    this.#writers.set(number, { number, node, name, sequence: 0 });
    this.#last = undefined;
    this.changes++;
  }

  /** Whether a batch is to be applied: then it counts as done. */
  take(number: number, sequence: number): boolean {
    const writer = this.#last?.number === number ? this.#last : this.#writers.get(number);
    if (writer === undefined || sequence !== writer.sequence + 1) return false;
    writer.sequence = sequence;
    this.#last = writer;
    return true;
  }

  /** Ends a writer unless it wrote since `sequence`. Returns whether its node has none now. */
  end({ number, node, sequence }: Silent): boolean {
    const writer = this.#writers.get(number);
    if (writer?.sequence === sequence) {
      this.#writers.delete(number);
      this.#last = undefined;
      this.changes++;
    }
    return ![...this.#writers.values()].some((each) => each.node === node);
  }

  /** All writers that have begun and not ended. */
  get living(): Iterable<Writer> {
    return this.#writers.values();
  }

  /** The number of living writers: one per running replica of the partition. */
  get count(): number {
    return this.#writers.size;
  }

  /** `undefined` if that writer has not begun, or has ended. */
  nodeOf(number: number): number | undefined {
    return this.#writers.get(number)?.node;
  }

  /** `undefined` if it has not begun, or has ended. */
  named(name: number): Writer | undefined {
    for (const writer of this.#writers.values()) if (writer.name === name) return writer;
    return undefined;
  }

  /** Part of the digest of the state; 0 while nobody has begun. */
  get digest(): number {
    let sum = 0;
    for (const { number, sequence } of this.#writers.values())
      sum = (sum + number * 31 + sequence) % 2 ** 32;
    return sum;
  }

  /** As it stands in a manifest: `number node name sequence`, with a comma between writers. */
  toString(): string {
    return [...this.#writers.values()]
      .map(({ number, node, name, sequence }) => `${number} ${node} ${name} ${sequence}`)
      .join(",");
  }

  /** The reverse of {@link toString}. Throws TrubaError DATADAMAGED. */
  restore(text: string): void {
    this.#writers.clear();
    this.#last = undefined;
    this.changes++;
    if (text === "") return;
    for (const part of text.split(",")) {
      const fields = part.split(" ").map(Number);
      const [number = 0, node = 0, name = 0, sequence = 0] = fields;
      if (fields.length !== 4 || !fields.every(Number.isSafeInteger))
        throw new TrubaError("DATADAMAGED", `${JSON.stringify(part)} is no writer of a partition`);
      this.#writers.set(number, { number, node, name, sequence });
    }
  }
}

/** The body of the operation with which somebody begins to write: f64 node, f64 name. */
export function writeBeginning(writer: OperationWriter, node: number, name: number): void {
  writer.f64(node);
  writer.f64(name);
}
