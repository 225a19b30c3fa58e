/**
 * A table of rows by key. It tracks the rows changed since the last checkpoint, undoes failed
 * groups, reports every change to its hook, and maintains the digest. A body is built in place
 * between `prepare` and `put`. See `row.ts` for a row's layout and `row-index.ts` for lookup.
 *
 * A deleted row stays in the index as a *deletion* (a tombstone) until a checkpoint has written it,
 * so that each key appears at most once among the changes.
 */
import { assert } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { Steps } from "../base/time/steps.ts";
import { ChangedRows } from "./changed-rows.ts";
import type { DigestSum } from "./digest-sum.ts";
import type { KeyOrder } from "./key-order.ts";
import { RowIndex } from "./row-index.ts";
import {
  allocateRow,
  flagsOf,
  hashRow,
  isDeleted,
  keyHash,
  placeOf,
  rowDeleted,
  rowFresh,
  rowHeaderBytes,
  rowHeir,
} from "./row.ts";
import type { Slab } from "./slab.ts";
import type { UndoList } from "./undo-list.ts";

/** Called after a change or undo, not on load. 0 means no row; `before` is still readable. */
export type ChangeHook = (before: number, after: number) => void;

export class Table {
  readonly id: number;
  /** The total size of the keys and bodies of the live rows. */
  liveBytes = 0;
  /** The approximate size of the changed rows that replace rows of a checkpoint. */
  rewrittenBytes = 0;
  readonly slab: Slab;
  onChange: ChangeHook | undefined;
  /** Called for each row that becomes live or stops being live, before {@link onChange}. */
  onCount: ((address: number, sign: 1 | -1) => void) | undefined;
  /** Receives a moved row's new and old address. If unset, rows never move. */
  onMove: ((address: number, before: number) => void) | undefined;
  readonly #privateOrder: KeyOrder;
  #order: KeyOrder;
  readonly #undo: UndoList;
  readonly #sum: DigestSum;
  #index = new RowIndex();
  #live = 0;
  /** The part of {@link liveBytes} that a checkpoint has. An undo does not restore it. */
  #unchangedBytes = 0;
  readonly #changed = new ChangedRows();
  /** The rows of the checkpoint in progress. If one is replaced, freeing it is deferred. */
  #frozen: Float64Array | undefined;
  #freeLater: number[] = [];

  constructor(options: {
    id: number;
    slab: Slab;
    order: KeyOrder;
    undo: UndoList;
    sum: DigestSum;
  }) {
    this.id = options.id;
    this.slab = options.slab;
    this.#privateOrder = options.order;
    this.#order = options.order;
    this.#undo = options.undo;
    this.#sum = options.sum;
  }

  /** The number of live rows. */
  get count(): number {
    return this.#live;
  }

  /** The number of rows that a checkpoint would write now. */
  get changedCount(): number {
    return this.#changed.count;
  }

  /** The approximate size of the keys and bodies of the changed rows, without deletions. */
  get changedBytes(): number {
    return this.liveBytes - Math.max(0, this.#unchangedBytes);
  }

  get indexBytes(): number {
    return this.#index.memoryBytes;
  }

  /** The order of a {@link scan}. Any insertion may change it, which invalidates the cursors. */
  get order(): KeyOrder {
    return this.#order;
  }

  /** Rebuilds the whole index in another order. */
  reorder(order: KeyOrder): void {
    const index = new RowIndex();
    this.#index.each((address) => {
      const buffer = this.slab.buffer(address);
      const hash = keyHash(buffer, this.keyStart(address), this.keyBytes(address), order.words);
      index.insert(hash, address);
    });
    this.#index = index;
    this.#order = order;
  }

  /** Returns the address of the row with this key, or 0. */
  find(source: Uint8Array, keyStart: number, keyBytes: number): number {
    return this.rowAt(this.slotOf(source, keyStart, keyBytes));
  }

  /**
   * Returns the key's slot in the index, valid until the table changes. For a missing key it
   * returns -1 minus the key's hash. The slot lets a read and a {@link put} share one lookup.
   */
  slotOf(source: Uint8Array, keyStart: number, keyBytes: number): number {
    const { slab } = this;
    const index = this.#index;
    const hash = keyHash(source, keyStart, keyBytes, this.#order.words);
    for (let slot = index.find(hash); slot >= 0; slot = index.next(hash, slot)) {
      const address = index.addressAt(slot);
      const buffer = slab.buffer(address);
      const start = slab.offset(address) + rowHeaderBytes;
      if (buffer[start - 3] !== keyBytes) continue;
      let same = 0;
      while (same < keyBytes && buffer[start + same] === source[keyStart + same]) same++;
      if (same === keyBytes) return slot;
    }
    return -1 - hash;
  }

  /** The address of the row in a slot, or 0. */
  rowAt(slot: number): number {
    if (slot < 0) return 0;
    const address = this.#index.addressAt(slot);
    return isDeleted(this.slab, address) ? 0 : address;
  }

  /** Reads the float64 at byte `at` of the row's body. */
  f64(address: number, at: number): number {
    const view = this.slab.view(address);
    const offset = this.slab.offset(address);
    return view.getFloat64(offset + rowHeaderBytes + view.getUint8(offset + 13) + at, true);
  }

  /** The offset of the row's key in `slab.buffer(address)`. */
  keyStart(address: number): number {
    return this.slab.offset(address) + rowHeaderBytes;
  }

  keyBytes(address: number): number {
    return this.slab.buffer(address)[this.slab.offset(address) + 13] as number;
  }

  bodyStart(address: number): number {
    const offset = this.slab.offset(address);
    return offset + rowHeaderBytes + (this.slab.buffer(address)[offset + 13] as number);
  }

  /** The offset just after the row's body. */
  bodyEnd(address: number): number {
    const offset = this.slab.offset(address);
    return offset + (this.slab.words(address)[offset >> 2] as number);
  }

  /** Allocates a row. Fill its body at {@link bodyStart}, then call {@link put} immediately. */
  prepare(source: Uint8Array, keyStart: number, keyBytes: number, bodyBytes: number): number {
    const address = allocateRow(this.slab, keyBytes, bodyBytes);
    const buffer = this.slab.buffer(address);
    const target = this.keyStart(address);
    for (let i = 0; i < keyBytes; i++) buffer[target + i] = source[keyStart + i] as number;
    return address;
  }

  /** Like {@link prepare}, with the key and the body of a row of any table of this state. */
  prepareCopy(row: number): number {
    const source = this.slab.buffer(row);
    const start = this.bodyStart(row);
    const end = this.bodyEnd(row);
    const address = this.prepare(source, this.keyStart(row), this.keyBytes(row), end - start);
    source.copy(this.slab.buffer(address), this.bodyStart(address), start, end);
    return address;
  }

  /** Inserts a prepared row, replacing any row with the same key. */
  put(address: number, slot = this.#slotOfKey(address)): void {
    hashRow(this.slab, address, this.id);
    this.#replace(address, slot);
  }

  /** Deletes the row with this key. Returns whether it existed. */
  remove(source: Uint8Array, keyStart: number, keyBytes: number): boolean {
    const slot = this.slotOf(source, keyStart, keyBytes);
    const before = this.rowAt(slot);
    if (before === 0) return false;
    const place = placeOf(this.slab, before);
    const isFresh =
      this.#changed.at(place) === before && (flagsOf(this.slab, before) & rowFresh) !== 0;
    // No checkpoint has the key and no undo is possible, so no deletion marker is needed.
    if (isFresh && !this.#undo.active) {
      this.#index.removeAt(slot);
      this.#changed.removeAt(place);
      this.#recordChange(before, 0);
      this.#free(before);
      return true;
    }
    const address = this.prepare(source, keyStart, keyBytes, 0);
    this.slab.buffer(address)[this.slab.offset(address) + 12] = rowDeleted;
    this.slab.words(address)[(this.slab.offset(address) >> 2) + 2] = 0;
    this.#replace(address, slot);
    return true;
  }

  /** Deletes the row at an address obtained from {@link find} or a hook. */
  removeAt(address: number): void {
    const buffer = this.slab.buffer(address);
    const removed = this.remove(buffer, this.keyStart(address), this.keyBytes(address));
    assert(removed, "the row to remove is not in the table");
  }

  /**
   * Visits the live rows among about `count` rows, including deletions, starting at `fromHash`.
   * Returns the hash to continue from, or 0 at the end. The table must not change meanwhile.
   */
  scan(fromHash: number, count: number, visit: (address: number) => void): number {
    return this.#index.scan(fromHash, count, (address) => {
      if (!isDeleted(this.slab, address)) visit(address);
    });
  }

  /** Calls `visit` for every live row, in any order. The table must not change meanwhile. */
  each(visit: (address: number) => void): void {
    this.#index.each((address) => {
      if (!isDeleted(this.slab, address)) visit(address);
    });
  }

  /** Like {@link each}. The table must not change between the steps either. */
  *eachInSteps(visit: (address: number) => void): Steps {
    let hash = 0;
    do {
      hash = this.scan(hash, limits.loadStepRowsCount, visit);
      yield;
    } while (hash !== 0);
  }

  /** Loads a checkpoint row without marking it as changed. A later row replaces an earlier one. */
  load(
    source: Buffer,
    keyStart: number,
    keyBytes: number,
    bodyStart: number,
    bodyBytes: number,
    deleted: boolean,
  ): void {
    const slot = this.slotOf(source, keyStart, keyBytes);
    const before = slot < 0 ? 0 : this.#index.addressAt(slot);
    let after = 0;
    if (deleted) {
      if (slot >= 0) this.#index.removeAt(slot);
    } else {
      after = this.prepare(source, keyStart, keyBytes, bodyBytes);
      source.copy(this.slab.buffer(after), this.bodyStart(after), bodyStart, bodyStart + bodyBytes);
      hashRow(this.slab, after, this.id);
      this.slab.words(after)[(this.slab.offset(after) >> 2) + 1] = -1;
      if (slot >= 0) this.#index.replaceAt(slot, after);
      else this.#insert(-1 - slot, after);
    }
    this.#tally(before, -1);
    this.#tally(after, 1);
    this.#unchangedBytes = this.liveBytes;
    if (before !== 0) this.slab.free(before);
  }

  /** Marks live rows as changed for the next checkpoint. Iterates like {@link scan}. */
  touch(fromHash: number, count: number): number {
    assert(this.#frozen === undefined, "cannot touch the rows of a frozen table");
    return this.scan(fromHash, count, (address) => {
      if (this.#changed.at(placeOf(this.slab, address)) === address) return;
      const offset = this.slab.offset(address);
      const buffer = this.slab.buffer(address);
      buffer[offset + 12] = (buffer[offset + 12] as number) & ~rowFresh;
      this.slab.words(address)[(offset >> 2) + 1] = this.#changed.add(address);
    });
  }

  /** Moves live rows out of the slab's draining chunks. Iterates like {@link scan}. */
  evacuate(fromHash: number, count: number): number {
    assert(this.#frozen === undefined, "cannot move the rows of a frozen table");
    const { slab, onMove } = this;
    if (onMove === undefined) return 0;
    return this.scan(fromHash, count, (address) => {
      if (!slab.isDraining(address)) return;
      const moved = slab.duplicate(address, this.bodyEnd(address) - slab.offset(address));
      const place = placeOf(slab, address);
      this.#index.replaceAt(this.#slotOfAddress(address), moved);
      if (this.#changed.at(place) === address) this.#changed.replaceAt(place, moved);
      slab.free(address);
      onMove(moved, address);
    });
  }

  /** Hands the changed rows to a checkpoint and starts a new list. {@link thaw} must follow. */
  freeze(): Float64Array {
    assert(this.#frozen === undefined, "the table is already frozen");
    this.rewrittenBytes = 0;
    this.#unchangedBytes = this.liveBytes;
    this.#frozen = this.#changed.take();
    return this.#frozen;
  }

  /**
   * Thaws the slice [`from`, `to`) of the frozen list; the last slice ends the freeze. If
   * `durable`, deletions leave the index. Otherwise rows not replaced since are marked as changed.
   */
  thaw(options: { durable: boolean; from: number; to: number }): void {
    const frozen = this.#frozen;
    assert(frozen !== undefined, "cannot thaw a table that is not frozen");
    for (let i = options.from; i < options.to; i++) {
      const address = frozen[i] as number;
      if (address <= 0 || (options.durable && !isDeleted(this.slab, address))) continue;
      if (!this.#isCurrent(address)) continue;
      if (!options.durable) {
        this.#noteChanged(address);
        const words = this.slab.words(address);
        words[(this.slab.offset(address) >> 2) + 1] = this.#changed.add(address);
      } else {
        this.#index.removeAt(this.#slotOfAddress(address));
        this.slab.free(address);
      }
    }
    if (options.to >= frozen.length) this.#frozen = undefined;
  }

  /** Frees up to `count` blocks kept for the last checkpoint; returns whether more remain. */
  freeKept(count: number): boolean {
    if (this.#frozen !== undefined) return false;
    for (let i = 0; i < count; i++) {
      const address = this.#freeLater.pop();
      if (address === undefined) return false;
      this.slab.free(address);
    }
    return this.#freeLater.length > 0;
  }

  /** Puts `before` back in place of `after`. Called by the undo list, newest change first. */
  undo(before: number, after: number): void {
    const slot = this.#slotOfAddress(after);
    const place = this.#changedPlace(after);
    if (before === 0) {
      this.#index.removeAt(slot);
      this.#changed.removeAt(place);
    } else {
      this.#index.replaceAt(slot, before);
      if ((flagsOf(this.slab, after) & rowHeir) !== 0) this.#changed.replaceAt(place, before);
      else this.#changed.removeAt(place);
    }
    this.#recordChange(after, before);
    this.slab.free(after);
  }

  /** Makes a change final: frees the replaced row, and a deletion that no checkpoint needs. */
  settle(before: number, after: number): void {
    if (before !== 0) this.#free(before);
    const flags = flagsOf(this.slab, after) & (rowDeleted | rowFresh);
    if (flags === (rowDeleted | rowFresh) && this.#isCurrent(after)) {
      this.#index.removeAt(this.#slotOfAddress(after));
      this.#changed.removeAt(this.#changedPlace(after));
      this.slab.free(after);
    }
  }

  #insert(hash: number, address: number): void {
    this.#index.insert(hash, address);
    // Keys that collide in a shared order would slow down all replicas, also after a restart.
    if (this.#index.isFlooded && this.#order !== this.#privateOrder)
      this.reorder(this.#privateOrder);
  }

  #replace(address: number, slot: number): void {
    const buffer = this.slab.buffer(address);
    const offset = this.slab.offset(address);
    const before = slot < 0 ? 0 : this.#index.addressAt(slot);
    let place: number;
    if (before === 0) {
      this.#insert(-1 - slot, address);
      buffer[offset + 12] = (buffer[offset + 12] as number) | rowFresh;
      place = this.#changed.add(address);
    } else {
      this.#index.replaceAt(slot, address);
      place = placeOf(this.slab, before);
      if (this.#changed.at(place) === before) {
        const fresh = flagsOf(this.slab, before) & rowFresh;
        buffer[offset + 12] = (buffer[offset + 12] as number) | fresh | rowHeir;
        this.#changed.replaceAt(place, address);
      } else {
        place = this.#changed.add(address);
        this.#noteChanged(before);
        this.rewrittenBytes += this.bodyEnd(address) - this.keyStart(address);
      }
    }
    this.slab.words(address)[(offset >> 2) + 1] = place;
    this.#recordChange(before, address);
    if (this.#undo.active) this.#undo.note(this, before, address);
    else this.settle(before, address);
  }

  /** Updates the count and digest for a change, and calls the hook. A deletion counts as no row. */
  #recordChange(before: number, after: number): void {
    const from = this.#tally(before, -1);
    const to = this.#tally(after, 1);
    if (from !== to) this.onChange?.(from, to);
  }

  /** Adds a row to the totals or subtracts it. Returns its address, or 0 for a deletion. */
  #tally(address: number, sign: 1 | -1): number {
    if (address === 0 || isDeleted(this.slab, address)) return 0;
    const words = this.slab.words(address);
    const first = this.slab.offset(address) >> 2;
    const bytes = (words[first] as number) - rowHeaderBytes;
    this.#sum.tally(words[first + 2] as number, bytes, sign);
    this.#live += sign;
    this.liveBytes += sign * bytes;
    this.onCount?.(address, sign);
    return address;
  }

  #noteChanged(address: number): void {
    if (!isDeleted(this.slab, address))
      this.#unchangedBytes -= this.bodyEnd(address) - this.keyStart(address);
  }

  #changedPlace(address: number): number {
    const place = placeOf(this.slab, address);
    assert(this.#changed.at(place) === address, "a changed row is missing from the list");
    return place;
  }

  #free(address: number): void {
    if (this.#frozen?.[placeOf(this.slab, address)] === address) this.#freeLater.push(address);
    else this.slab.free(address);
  }

  /** Whether the index still points to this exact block. */
  #isCurrent(address: number): boolean {
    return this.#findSlot(address) >= 0;
  }

  #slotOfAddress(address: number): number {
    const slot = this.#findSlot(address);
    assert(slot >= 0, "a row is not in its table's index");
    return slot;
  }

  #findSlot(address: number): number {
    const slot = this.#slotOfKey(address);
    return slot >= 0 && this.#index.addressAt(slot) === address ? slot : -1;
  }

  #slotOfKey(address: number): number {
    return this.slotOf(this.slab.buffer(address), this.keyStart(address), this.keyBytes(address));
  }
}
