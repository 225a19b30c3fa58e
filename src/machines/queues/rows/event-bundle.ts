/**
 * A bundle is one row for consecutive `cancelled` or `expired` events. An event with a row of its
 * own needs several times the memory of a bundled task, so a purge would otherwise fill the node
 * that it should relieve. A bundle loses nothing: readers get the same events.
 *
 * It is stored as an event (`event-rows.ts`) with the number of its last event, its lowest task and
 * its earliest time. The detail is:
 *
 *     0  u8   count, plus 128 if any task has a name
 *     1       for each event: u32 task and u16 time, both above the row's, and u16 deliveries
 *             [u16 bytes, the names as in `shared-texts.ts`]
 *             if any task has a key, for each event: its key as in `short-text.ts` (empty = none)
 */
import { encodeSharedTexts, sharedTextAt } from "./shared-texts.ts";
import { textAt, textBytes, textEnd, writeText } from "./short-text.ts";

const entriesAt = 1;
const entryBytes = 8;
const flagNames = 128;
const noKey = Buffer.alloc(0);

/** The fields in which the events of a bundle differ. */
export interface BundledEvent {
  readonly task: number;
  readonly atMs: number;
  readonly deliveries: number;
  readonly key: Buffer | undefined;
  readonly name: Buffer | undefined;
}

export class EventBundle {
  readonly base: Pick<BundledEvent, "task" | "atMs">;
  readonly bytes: Buffer;

  constructor(base: EventBundle["base"], bytes: Buffer) {
    this.base = base;
    this.bytes = bytes;
  }

  /** Returns `undefined` if a number does not fit into its field. */
  static of(events: readonly BundledEvent[]): EventBundle | undefined {
    const base = {
      task: Math.min(...events.map(({ task }) => task)),
      atMs: Math.min(...events.map(({ atMs }) => atMs)),
    };
    const keys = events.some(({ key }) => key) ? events.map(({ key }) => key ?? noKey) : [];
    const keysBytes = keys.reduce((sum, key) => sum + textBytes(key), 0);
    const names = encodeSharedTexts(events.map(({ name }) => name));
    const namesBytes = names.length === 0 ? 0 : 2 + names.length;
    const bytes = Buffer.alloc(startOf(events.length) + namesBytes + keysBytes);
    let at = bytes.writeUInt8(events.length + (namesBytes === 0 ? 0 : flagNames));
    for (const { task, atMs, deliveries } of events) {
      if (task - base.task > 0xffff_ffff || Math.max(atMs - base.atMs, deliveries) > 0xffff)
        return undefined;
      at = bytes.writeUInt32LE(task - base.task, at);
      at = bytes.writeUInt16LE(atMs - base.atMs, at);
      at = bytes.writeUInt16LE(deliveries, at);
    }
    if (namesBytes > 0) bytes.set(names, bytes.writeUInt16LE(names.length, at));
    at += namesBytes;
    for (const key of keys) at = writeText(bytes, at, key);
    return new EventBundle(base, bytes);
  }

  get count(): number {
    return this.bytes.readUInt8(0) & ~flagNames;
  }

  /** The index of the task's event, or -1. */
  indexOf(task: number): number {
    const { base, bytes } = this;
    let index = this.count - 1;
    while (index >= 0 && base.task + bytes.readUInt32LE(startOf(index)) !== task) index--;
    return index;
  }

  at(index: number): BundledEvent {
    const { base, bytes } = this;
    const start = startOf(index);
    return {
      task: base.task + bytes.readUInt32LE(start),
      atMs: base.atMs + bytes.readUInt16LE(start + 4),
      deliveries: bytes.readUInt16LE(start + 6),
      key: this.#keyAt(index),
      name: this.#hasNames ? sharedTextAt(bytes, startOf(this.count) + 2, index) : undefined,
    };
  }

  get #hasNames(): boolean {
    return (this.bytes.readUInt8(0) & flagNames) !== 0;
  }

  #keyAt(index: number): Buffer | undefined {
    const { bytes } = this;
    let at = startOf(this.count);
    if (this.#hasNames) at += 2 + bytes.readUInt16LE(at);
    if (at === bytes.length) return undefined;
    for (let skipped = 0; skipped < index; skipped++) at = textEnd(bytes, at);
    return bytes[at] === 0 ? undefined : textAt(bytes, at);
  }
}

function startOf(index: number): number {
  return entriesAt + index * entryBytes;
}
