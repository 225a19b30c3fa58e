/**
 * The log's writers and their sequence numbers. They ensure that each batch is applied once despite
 * loss, duplication and reordering. They are part of the state, and the same on every replica.
 *
 *     begin   a running replica gets this entry's position as its unique writer number;
 *             earlier writers of its node end
 *     take    a batch is applied only if it is the next one of a live writer:
 *             after sequence 7, batch 8 is applied, and 7 or 9 is skipped
 *     end     a node is declared dead; if it was only silent, it begins again as a new writer
 */
import { TrubaError } from "../base/errors.ts";
import type { OperationReader, OperationWriter } from "../machines/operation.ts";

export interface Writer {
  /** The position of the entry that registered the writer. */
  readonly number: number;
  readonly node: number;
  /** A random number by which a replica recognizes its own writer. */
  readonly name: number;
  /** The sequence number of the writer's last applied batch, or 0 if there is none. */
  sequence: number;
}

/** A writer and the sequence number of its last seen batch. */
export type WriterProgress = Pick<Writer, "number" | "node" | "sequence">;

export class Writers {
  readonly #writers = new Map<number, Writer>();
  /** The writer of the last batch, cached because it usually writes the next one too. */
  #last: Writer | undefined;
  /** Incremented whenever the set of writers changes. */
  changes = 0;

  /** Registers a writer under `number`. A writer that is already registered keeps its number. */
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

  /** Returns whether a batch is its writer's next one, and if so records it as applied. */
  take(number: number, sequence: number): boolean {
    const writer = this.#last?.number === number ? this.#last : this.#writers.get(number);
    if (writer === undefined || sequence !== writer.sequence + 1) return false;
    writer.sequence = sequence;
    this.#last = writer;
    return true;
  }

  /**
   * Ends a writer unless it wrote after `sequence`. Returns whether its node has no writer left.
   */
  end({ number, node, sequence }: WriterProgress): boolean {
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

  /** The number of live writers: one per running replica of the partition. */
  get count(): number {
    return this.#writers.size;
  }

  /** The node of a writer; `undefined` if the writer has not begun or has ended. */
  nodeOf(number: number): number | undefined {
    return this.#writers.get(number)?.node;
  }

  /** The writer with this name; `undefined` if it has not begun or has ended. */
  named(name: number): Writer | undefined {
    for (const writer of this.#writers.values()) if (writer.name === name) return writer;
    return undefined;
  }

  /** The writers' share of the state digest; 0 if there are none. */
  get digest(): number {
    let sum = 0;
    for (const { number, sequence } of this.#writers.values())
      sum = (sum + number * 31 + sequence) % 2 ** 32;
    return sum;
  }

  /** The form stored in a manifest: `number node name sequence`, with commas between writers. */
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
        throw new TrubaError(
          "DATADAMAGED",
          `malformed writer in a manifest: ${JSON.stringify(part)}`,
        );
      this.#writers.set(number, { number, node, name, sequence });
    }
  }
}

/** Writes the body of the operation that registers a writer: f64 node, f64 name. */
export function writeWriterRegistration(writer: OperationWriter, node: number, name: number): void {
  writer.f64(node);
  writer.f64(name);
}
