/**
 * A sorted set of rows of one to three numbers, 8 bytes each, for indexes. Insert and delete take a
 * few steps at any size, so it never needs compaction or a rebuild.
 *
 * Rows are in blocks. A lookup is one binary search for the block and one within it. A change moves
 * the rows of at most two blocks.
 */
import { assert, must } from "../base/assert.ts";
import { type HeapMeter, typedArrayBytes } from "../state/heap-meter.ts";

/** A block of rows. They occupy `cells` from index `from` up to, but excluding, `to`. */
interface RowBlock {
  cells: Float64Array;
  from: number;
  to: number;
}

const blockMinCells = 8;
const blockMaxCells = 512;
/** A full block passes rows to a neighbour that has this many free cells, instead of splitting. */
const shareMinCells = 32;
const blockOverheadBytes = typedArrayBytes + 64;

/** The size of the set's own objects. The set counts its blocks, and its owner counts these. */
export const sortedRowsBytes = 400;

export class SortedRows {
  readonly #width: 1 | 2 | 3;
  /** The blocks in order. No block is empty. */
  readonly #blocks: RowBlock[] = [];
  /** The first number of each block, stored contiguously so that a search touches little memory. */
  readonly #firsts: number[] = [];
  readonly #heap: HeapMeter;
  #size = 0;

  /** `width` is the number of columns in a row. */
  constructor(width: 1 | 2 | 3, heap: HeapMeter) {
    this.#width = width;
    this.#heap = heap;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns a column of the first row, or Infinity if the set is empty. */
  first(column: 0 | 1 | 2 = 0): number {
    const block = this.#blocks[0];
    return block === undefined ? Infinity : (block.cells[block.from + column] as number);
  }

  /** Whether this set's first row sorts before that of `other`. Neither set may be empty. */
  isAheadOf(other: SortedRows): boolean {
    const block = must(this.#blocks[0]);
    return this.#isBefore(block, block.from, other.first(0), other.first(1), other.first(2));
  }

  /** Adds a row, which must not be in the set yet. */
  add(a: number, b = 0, c = 0): void {
    this.#size++;
    const last = this.#blocks.at(-1);
    if (last === undefined || this.#isBefore(last, last.to - this.#width, a, b, c)) {
      // Fast path: most new rows sort after all existing ones.
      const { block, at } = this.#openGapAtEnd(last);
      this.#write(block, at, a, b, c);
      if (at === block.from) this.#firsts[this.#blocks.length - 1] = a;
      return;
    }
    let index = this.#blockOf(a, b, c);
    let block = must(this.#blocks[index]);
    if (block.to - block.from + this.#width > blockMaxCells) {
      if (!this.#maybeShare(index - 1) && !this.#maybeShare(index)) this.#split(index);
      index = this.#blockOf(a, b, c);
      block = must(this.#blocks[index]);
    }
    const at = this.#indexIn(block, a, b, c);
    assert(at === block.to || !this.#isAt(block, at, a, b, c), "the row is already in the set");
    this.#write(block, this.#openGap(block, at), a, b, c);
    this.#firsts[index] = block.cells[block.from] as number;
  }

  /** Removes a row, which must be in the set. */
  delete(a: number, b = 0, c = 0): void {
    const index = this.#blockOf(a, b, c);
    const block = must(this.#blocks[index], "cannot delete from an empty set");
    const at = this.#indexIn(block, a, b, c);
    assert(at < block.to && this.#isAt(block, at, a, b, c), "the row to delete is not in the set");
    const width = this.#width;
    this.#size--;
    if (at - block.from < block.to - at) {
      if (at > block.from) block.cells.copyWithin(block.from + width, block.from, at);
      block.from += width;
    } else {
      if (at + width < block.to) block.cells.copyWithin(at, at + width, block.to);
      block.to -= width;
    }
    if (block.from === block.to) {
      this.#removeBlock(index);
      return;
    }
    this.#firsts[index] = block.cells[block.from] as number;
    if (lengthOf(block) < blockMaxCells / 2 && index > 0 && !this.#maybeMerge(index - 1))
      this.#maybeMerge(index);
  }

  /**
   * Visits, in order, the rows whose first number is above `after`, until `visit` returns false.
   * Returns true if it reached the end. The set must not change during the iteration.
   */
  each(after: number, visit: (a: number, b: number) => boolean): boolean {
    let index = this.#blockOf(after, Infinity, Infinity);
    let block = this.#blocks[index];
    if (block === undefined) return true;
    let at = this.#indexIn(block, after, Infinity, Infinity);
    if (this.#width === 1 && at < block.to && block.cells[at] === after) at++;
    while (block !== undefined) {
      for (; at < block.to; at += this.#width)
        if (!visit(block.cells[at] as number, block.cells[at + 1] as number)) return false;
      block = this.#blocks[++index];
      at = block?.from ?? 0;
    }
    return true;
  }

  /** Counts the rows whose first number is at most `max`. Counting may stop at `enough`. */
  countUpTo(max: number, enough = Infinity): number {
    let cellsCount = 0;
    for (const { cells, from, to } of this.#blocks) {
      let end = to;
      while (end > from && (cells[end - this.#width] as number) > max) end -= this.#width;
      cellsCount += end - from;
      if (end < to || cellsCount >= enough * this.#width) break;
    }
    return cellsCount / this.#width;
  }

  /** For a single column of integers: counts those above `after`, up to `max`. */
  countBetween(after: number, max: number): number {
    if (this.#size === 0) return 0;
    const last = this.#blockOf(max, 0, 0);
    let index = this.#blockOf(after, 0, 0);
    const cellsUpTo = (number: number): number => {
      const block = must(this.#blocks[index]);
      return this.#indexIn(block, number + 1, 0, 0) - block.from;
    };
    let count = -cellsUpTo(after);
    for (; index < last; index++) count += lengthOf(must(this.#blocks[index]));
    return count + cellsUpTo(max);
  }

  /** Copies whole blocks, which is many times faster than adding each row. */
  copy(): SortedRows {
    const copy = new SortedRows(this.#width, this.#heap);
    for (const { cells, from, to } of this.#blocks) {
      copy.#blocks.push({ cells: cells.slice(), from, to });
      copy.#firsts.push(cells[from] as number);
      this.#heap.bytes += bytesOf(cells);
    }
    copy.#size = this.#size;
    return copy;
  }

  clear(): void {
    while (this.#blocks.length > 0) this.#removeBlock(this.#blocks.length - 1);
    this.#size = 0;
  }

  /** Returns the lowest first number above `after`, or Infinity if there is none. */
  above(after: number): number {
    let found = Infinity;
    this.each(after, (number) => {
      found = number;
      return false;
    });
    return found;
  }

  /** For a single column of integers: returns the highest below `before`, or 0 if there is none. */
  below(before: number): number {
    const block = this.#blocks[this.#blockOf(before - 1, 0, 0)];
    if (block === undefined) return 0;
    const at = this.#indexIn(block, before, 0, 0);
    return at === block.from ? 0 : (block.cells[at - 1] as number);
  }

  /** Returns the first number of the row that begins the last `count`, or 0 if there are fewer. */
  nthLast(count: number): number {
    let cellsCount = count * this.#width;
    for (let index = this.#blocks.length - 1; index >= 0; index--) {
      const { cells, from, to } = must(this.#blocks[index]);
      if (cellsCount <= to - from) return cells[to - cellsCount] as number;
      cellsCount -= to - from;
    }
    return 0;
  }

  /** Returns the index of the last block that starts at or before this row, or 0 if none does. */
  #blockOf(a: number, b: number, c: number): number {
    const firsts = this.#firsts;
    let from = 0;
    let to = firsts.length - 1;
    // Fast path: most deletions are in the first block.
    if (to > 0 && a < (firsts[1] as number)) return 0;
    while (from < to) {
      const middle = (from + to + 1) >>> 1;
      const first = firsts[middle] as number;
      if (first < a || (first === a && this.#startsAtOrBefore(middle, a, b, c))) from = middle;
      else to = middle - 1;
    }
    return from;
  }

  /** Returns the index in the block at which the row is, or would be inserted. */
  #indexIn(block: RowBlock, a: number, b: number, c: number): number {
    const width = this.#width;
    if (!this.#isBefore(block, block.from, a, b, c)) return block.from;
    let from = 1;
    let to = (block.to - block.from) / width;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if (this.#isBefore(block, block.from + middle * width, a, b, c)) from = middle + 1;
      else to = middle;
    }
    return block.from + from * width;
  }

  #openGapAtEnd(last: RowBlock | undefined): { block: RowBlock; at: number } {
    const width = this.#width;
    let block = last;
    if (block === undefined || block.to - block.from + width > blockMaxCells) {
      const cells = this.#allocate(last === undefined ? blockMinCells : blockMaxCells);
      block = { cells, from: 0, to: 0 };
      this.#blocks.push(block);
    }
    return { block, at: this.#openGap(block, block.to) };
  }

  /** Opens a gap for one row at index `at` of a block that is not full. Returns the gap's index. */
  #openGap(block: RowBlock, at: number): number {
    const width = this.#width;
    const { from, to } = block;
    if (to + width <= block.cells.length && (from < width || to - at <= at - from)) {
      if (at < to) block.cells.copyWithin(at + width, at, to);
      block.to += width;
      return at;
    }
    if (from >= width) {
      // For an append, shift all rows to the front, so that further appends need no shift.
      const start = at === to ? 0 : from - width;
      block.cells.copyWithin(start, from, at);
      block.from = start;
      if (at < to) return at - width;
      block.to = to - from + width;
      return to - from;
    }
    const cells = this.#allocate(Math.min(blockMaxCells, 2 * block.cells.length));
    cells.set(block.cells.subarray(from, at), 0);
    cells.set(block.cells.subarray(at, to), at - from + width);
    this.#heap.bytes -= bytesOf(block.cells);
    block.cells = cells;
    block.from = 0;
    block.to = to - from + width;
    return at - from;
  }

  #write({ cells }: RowBlock, at: number, a: number, b: number, c: number): void {
    cells[at] = a;
    if (this.#width > 1) cells[at + 1] = b;
    if (this.#width > 2) cells[at + 2] = c;
  }

  #split(index: number): void {
    const block = must(this.#blocks[index]);
    const rows = (block.to - block.from) / this.#width;
    const middle = block.from + (rows >>> 1) * this.#width;
    const cells = this.#allocate(blockMaxCells);
    cells.set(block.cells.subarray(middle, block.to));
    this.#blocks.splice(index + 1, 0, { cells, from: 0, to: block.to - middle });
    this.#firsts.splice(index + 1, 0, cells[0] as number);
    block.to = middle;
  }

  /**
   * Evens out a block and the next one. Splits alone would leave the blocks half empty when rows
   * arrive almost in order, as the tasks of concurrent workers do.
   */
  #maybeShare(index: number): boolean {
    const cellsCount = this.#cellsOfPair(index);
    if (cellsCount > 2 * blockMaxCells - shareMinCells) return false;
    this.#divide(index, ((cellsCount / this.#width) >>> 1) * this.#width);
    return true;
  }

  /** Merges a block with the next one if together they fill at most three quarters of a block. */
  #maybeMerge(index: number): boolean {
    const cellsCount = this.#cellsOfPair(index);
    if (cellsCount > 0.75 * blockMaxCells) return false;
    this.#divide(index, cellsCount);
    this.#removeBlock(index + 1);
    return true;
  }

  /** The used cells of a block and the next one, or Infinity if either does not exist. */
  #cellsOfPair(index: number): number {
    if (index < 0 || index + 1 >= this.#blocks.length) return Infinity;
    return lengthOf(must(this.#blocks[index])) + lengthOf(must(this.#blocks[index + 1]));
  }

  /**
   * Moves rows between a block and the next one, so that the first uses `length` cells. Only a set's
   * sole block can be smaller than the maximum, so both have the capacity.
   */
  #divide(index: number, length: number): void {
    const block = must(this.#blocks[index]);
    const next = must(this.#blocks[index + 1]);
    const gained = length - lengthOf(block);
    if (gained > 0) {
      moveRows(block, 0);
      block.cells.set(next.cells.subarray(next.from, next.from + gained), block.to);
    } else {
      moveRows(next, -gained);
      next.cells.set(block.cells.subarray(block.to + gained, block.to));
    }
    block.to += gained;
    next.from += gained;
    if (next.from < next.to) this.#firsts[index + 1] = next.cells[next.from] as number;
  }

  #allocate(cellsCount: number): Float64Array {
    const cells = new Float64Array(cellsCount);
    this.#heap.bytes += bytesOf(cells);
    return cells;
  }

  #removeBlock(index: number): void {
    this.#heap.bytes -= bytesOf(must(this.#blocks[index]).cells);
    this.#blocks.splice(index, 1);
    this.#firsts.splice(index, 1);
  }

  #isAt({ cells }: RowBlock, at: number, a: number, b: number, c: number): boolean {
    if (cells[at] !== a) return false;
    return this.#width === 1 || (cells[at + 1] === b && (this.#width === 2 || cells[at + 2] === c));
  }

  /** Whether the row at index `at` sorts before the row (a, b, c). */
  #isBefore({ cells }: RowBlock, at: number, a: number, b: number, c: number): boolean {
    const first = cells[at] as number;
    if (first !== a || this.#width === 1) return first < a;
    const second = cells[at + 1] as number;
    if (second !== b || this.#width === 2) return second < b;
    return (cells[at + 2] as number) < c;
  }

  /** Whether the block starts at or before the row (a, b, c). */
  #startsAtOrBefore(index: number, a: number, b: number, c: number): boolean {
    const block = this.#blocks[index] as RowBlock;
    return this.#isBefore(block, block.from, a, b, c) || this.#isAt(block, block.from, a, b, c);
  }
}

function lengthOf({ from, to }: RowBlock): number {
  return to - from;
}

function moveRows(block: RowBlock, from: number): void {
  block.cells.copyWithin(from, block.from, block.to);
  block.to += from - block.from;
  block.from = from;
}

function bytesOf(cells: Float64Array): number {
  return blockOverheadBytes + 8 * cells.length;
}
