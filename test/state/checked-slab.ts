/**
 * A slab that detects double allocation, double free and use after free. It overwrites each block
 * on allocation and on free.
 */
import { assert, must } from "../../src/base/assert.ts";
import { Slab } from "../../src/state/slab.ts";

export class CheckedSlab extends Slab {
  /** The requested size of each allocated block, by address. */
  readonly blocks = new Map<number, number>();

  override allocate(bytes: number): number {
    const address = super.allocate(bytes);
    assert(address > 0, "a block's address must be positive");
    assert(!this.blocks.has(address), "a block was allocated twice");
    this.blocks.set(address, bytes);
    const offset = this.offset(address);
    assert(offset % 8 === 0, "a block must be aligned to 8 bytes");
    assert(offset + bytes <= this.buffer(address).length, "a block must fit in its chunk");
    this.#fill(address, 0xa5);
    return address;
  }

  override free(address: number): void {
    assert(this.blocks.has(address), `block ${address} was freed while not allocated`);
    this.#fill(address, 0xdb);
    this.blocks.delete(address);
    super.free(address);
  }

  override buffer(address: number): Buffer {
    assert(this.blocks.has(address), `block ${address} was accessed while not allocated`);
    return super.buffer(address);
  }

  override words(address: number): Int32Array {
    assert(this.blocks.has(address), `block ${address} was accessed while not allocated`);
    return super.words(address);
  }

  #fill(address: number, byte: number): void {
    const offset = this.offset(address);
    this.buffer(address).fill(byte, offset, offset + must(this.blocks.get(address)));
  }
}
