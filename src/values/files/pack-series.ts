/** Writes a stream of values, which ascend in each partition, into as many packs as it needs. */
import type { ValueDisk } from "./file-reader.ts";
import { PackWriter } from "./pack-writer.ts";
import type { StreamedValue } from "../value-block.ts";
import type { ValueFile } from "./value-file.ts";

interface PackOwner {
  readonly packBytes: number;
  create(): ValueFile;
  /** The pack and its index are durable, but their names are not. */
  complete(pack: ValueFile): void;
}

/** Calls must not overlap. They reject with system errors. */
export class PackSeries {
  readonly #disk: ValueDisk;
  readonly #owner: PackOwner;
  #writer: PackWriter | undefined;
  #position = 0;

  constructor(disk: ValueDisk, owner: PackOwner) {
    this.#disk = disk;
    this.#owner = owner;
  }

  async add(value: StreamedValue): Promise<void> {
    const { partition, position } = value.reference;
    // The values of one entry share a pack, because the catalog has only positions.
    if (position !== this.#position && (this.#writer?.bytes ?? 0) >= this.#owner.packBytes)
      await this.finish();
    this.#position = position;
    const writer = (this.#writer ??= new PackWriter(this.#disk, this.#owner.create()));
    writer.pack.shareOf(partition).extendTo(position);
    writer.add(value);
    await writer.writeSome();
  }

  /** Completes the current pack. */
  async finish(): Promise<void> {
    if (this.#writer === undefined) return;
    await this.#writer.finish();
    this.#owner.complete(this.#writer.pack);
    this.#writer = undefined;
  }

  /** Closes and returns the incomplete pack, if there is one. */
  abandon(): ValueFile[] {
    const writer = this.#writer;
    this.#writer = undefined;
    writer?.close();
    return writer === undefined ? [] : [writer.pack];
  }
}
