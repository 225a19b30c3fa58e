/**
 * A bundle is one row for consecutive `cancelled` or `expired` events. An event with a row of its
 * own needs several times the memory of a bundled task, so a purge would otherwise fill the node
 * that it should relieve. A bundle loses nothing: readers get the same events.
 *
 * It is stored as an event (`event-rows.ts`) with the number of its last event, its lowest task and
 * its earliest time. The detail is:
 *
 *     0  u8   count
 *     1       for each event: u32 task and u16 time, both above the row's, and u16 deliveries
 *             if any task has a key, for each event: u8 bytes (0 = none), key
 */
import { textAt, writeText } from "./task-row.ts";

const entriesAt = 1;
const entryBytes = 8;
const noKey = Buffer.alloc(0);

/** The fields in which the events of a bundle differ. */
export interface BundledEvent {
  readonly task: number;
  readonly atMs: number;
  readonly deliveries: number;
  readonly key: Buffer | undefined;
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
    const keysBytes = events.reduce((sum, { key }) => sum + (key?.length ?? 0), 0);
    const bytes = Buffer.alloc(startOf(events.length) + (keysBytes && keysBytes + events.length));
    let at = bytes.writeUInt8(events.length);
    for (const { task, atMs, deliveries } of events) {
      if (task - base.task > 0xffff_ffff || Math.max(atMs - base.atMs, deliveries) > 0xffff)
        return undefined;
      at = bytes.writeUInt32LE(task - base.task, at);
      at = bytes.writeUInt16LE(atMs - base.atMs, at);
      at = bytes.writeUInt16LE(deliveries, at);
    }
    if (keysBytes > 0) for (const { key } of events) at = writeText(bytes, at, key ?? noKey);
    return new EventBundle(base, bytes);
  }

  get count(): number {
    return this.bytes.readUInt8(0);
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
    };
  }

  #keyAt(index: number): Buffer | undefined {
    const { bytes } = this;
    let at = startOf(this.count);
    if (at === bytes.length) return undefined;
    for (let skipped = 0; skipped < index; skipped++) at += 1 + (bytes[at] as number);
    return bytes[at] === 0 ? undefined : textAt(bytes, at);
  }
}

function startOf(index: number): number {
  return entriesAt + index * entryBytes;
}
