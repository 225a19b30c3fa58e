/**
 * A bundle is one row for many waiting tasks of one queue and priority; see `bundling.ts`. Each
 * number, time and position is stored as its distance below the bundle's base.
 *
 *     key    f64 number of its head, a task that has a row and precedes all those in the bundle
 *     body    0  f64  number of the queue
 *             8  i64  priority
 *            16  f64  base of numbers, f64 base of push times, f64 base of positions
 *            40  f64  lowest position, f64 total length of the payloads
 *            56       the tasks, by ascending number
 *                     [their profiles, as in `shared-texts.ts`], [u8 0], [with profiles: u16 count]
 *                     [u8 optional parts of all its tasks: 1 expiry, 2 trace context, 4 profile]
 *     task    0  u32  number, u32 push time
 *             8  u32  position, u32 offset, u32 length and u32 checksum of its payload
 *            24       [f64 expiry, log time in ms; 0 = none]
 *                     [u8[16] trace id, u8[8] span id, u8 trace flags; zeros = none]
 *
 * Optional parts exist from feature level 4 on. A body that has any is padded to an odd length,
 * and all others have an even one.
 */
import { assert } from "../../../base/assert.ts";
import { viewOf } from "../../../base/bytes.ts";
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import type { Reference, ReferringTable } from "../../../values/reference.ts";
import { int64At, setInt64At } from "./int64.ts";
import { encodeSharedTexts, sharedTextAt } from "./shared-texts.ts";

const tableId = 46;
const keyBytes = 8;
const numberBaseAt = 16;
const timeBaseAt = 24;
const positionBaseAt = 32;
const lowestPositionAt = 40;
const payloadBytesAt = 48;
const tasksAt = 56;
const plainTaskBytes = 24;
const partExpiry = 1;
const partTrace = 2;
const partProfile = 4;
const expiryBytes = 8;
const traceBytes = 25;
const noTrace = "00".repeat(traceBytes);

/** The place and layout of a bundle's body. */
interface Body {
  readonly view: DataView;
  readonly start: number;
  readonly parts: number;
  readonly taskBytes: number;
  readonly count: number;
}

export const bundleReferences: ReferringTable = {
  id: tableId,
  eachReference(buffer, bodyStart, bodyEnd, visit) {
    const body = bodyAt(viewOf(buffer), bodyStart, bodyEnd);
    for (let index = 0; index < body.count; index++) visit(payloadAt(body, index), index);
  },
  spanOf: (view, body) => ({
    first: view.getFloat64(body + lowestPositionAt, true),
    last: view.getFloat64(body + positionBaseAt, true),
    bytes: view.getFloat64(body + payloadBytesAt, true),
  }),
  itemOf: ({ body }, index) => `task ${numberAt(bodyAt(viewOf(body), 0, body.length), index)}`,
};

export interface BundledTask {
  readonly number: number;
  readonly priority: Int64;
  readonly pushedAtMs: number;
  /** 0 if the task does not expire. */
  readonly expiresAtMs: number;
  readonly traceparent: string | undefined;
  readonly profile: Buffer | undefined;
  readonly payload: Reference;
}

/** Whether a bundle whose base is `base` can hold the task. */
export function fitsBelow(base: BundledTask, task: BundledTask): boolean {
  return (
    isUint32(base.number - task.number) &&
    isUint32(base.pushedAtMs - task.pushedAtMs) &&
    isUint32(base.payload.position - task.payload.position)
  );
}

/** A part takes space in every task of a bundle. If few tasks have it, their own rows cost less. */
export function withoutRareParts(tasks: readonly BundledTask[]): BundledTask[] {
  let rare = 0;
  for (const part of [partExpiry, partTrace])
    if (8 * tasks.filter((task) => (partsOf(task) & part) !== 0).length < tasks.length)
      rare |= part;
  return tasks.filter((task) => (partsOf(task) & rare) === 0);
}

export class BundleRows {
  readonly table: Table;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State) {
    this.table = state.addMovableTable(tableId);
  }

  /** The address of the bundle whose head has this number, or 0. */
  find(head: number): number {
    if (this.table.count === 0) return 0;
    this.#key.writeDoubleLE(head);
    return this.table.find(this.#key, 0, keyBytes);
  }

  /** All tasks must {@link fitsBelow} one base. The bundle's own base is their maximum. */
  put({ head, queue }: { head: number; queue: number }, tasks: readonly BundledTask[]): void {
    const { table } = this;
    const newest = tasks.at(-1);
    assert(newest !== undefined, "a bundle must hold a task");
    const timeBase = Math.max(...tasks.map(({ pushedAtMs }) => pushedAtMs));
    const positions = tasks.map(({ payload }) => payload.position);
    const positionBase = Math.max(...positions);
    const payloadBytes = tasks.reduce((sum, { payload }) => sum + payload.length, 0);
    this.#key.writeDoubleLE(head);
    const parts = tasks.reduce((all, task) => all | partsOf(task), 0);
    const taskBytes = taskBytesOf(parts);
    const tasksEnd = tasksAt + tasks.length * taskBytes;
    const profiles = encodeSharedTexts(tasks.map(({ profile }) => profile));
    const trailerBytes = profiles.length === 0 ? 1 : profiles.length + 3;
    const bytes = parts === 0 ? tasksEnd : (tasksEnd + trailerBytes) | 1;
    const address = table.prepare(this.#key, 0, keyBytes, bytes);
    const buffer = table.slab.buffer(address);
    const view = table.slab.view(address);
    const body = table.bodyStart(address);
    view.setFloat64(body, queue, true);
    setInt64At(buffer, body + 8, newest.priority);
    view.setFloat64(body + numberBaseAt, newest.number, true);
    view.setFloat64(body + timeBaseAt, timeBase, true);
    view.setFloat64(body + positionBaseAt, positionBase, true);
    view.setFloat64(body + lowestPositionAt, Math.min(...positions), true);
    view.setFloat64(body + payloadBytesAt, payloadBytes, true);
    tasks.forEach(({ number, pushedAtMs, expiresAtMs, traceparent, payload }, index) => {
      const at = body + tasksAt + index * taskBytes;
      view.setUint32(at, newest.number - number, true);
      view.setUint32(at + 4, timeBase - pushedAtMs, true);
      view.setUint32(at + 8, positionBase - payload.position, true);
      view.setUint32(at + 12, payload.offset, true);
      view.setUint32(at + 16, payload.length, true);
      view.setUint32(at + 20, payload.checksum, true);
      if ((parts & partExpiry) !== 0) view.setFloat64(at + plainTaskBytes, expiresAtMs, true);
      if ((parts & partTrace) !== 0) writeTrace(buffer, at + taskBytes - traceBytes, traceparent);
    });
    buffer.fill(0, body + tasksEnd, body + bytes).set(profiles, body + tasksEnd);
    if (profiles.length > 0) view.setUint16(body + bytes - 3, tasks.length, true);
    if (parts !== 0) buffer[body + bytes - 1] = parts;
    table.put(address);
  }

  headOf(address: number): number {
    return this.table.slab.view(address).getFloat64(this.table.keyStart(address), true);
  }

  /** The number of the bundle's last task. */
  lastOf(address: number): number {
    return this.table.f64(address, numberBaseAt);
  }

  queueOf(address: number): number {
    return this.table.f64(address, 0);
  }

  priorityOf(address: number): Int64 {
    return int64At(this.table.slab.buffer(address), this.table.bodyStart(address) + 8);
  }

  countOf(address: number): number {
    return this.#bodyOf(address).count;
  }

  /** Counts the bundle's tasks whose numbers are below `number`. */
  countBelow(address: number, number: number): number {
    const body = this.#bodyOf(address);
    let from = 0;
    for (let to = body.count; from < to;) {
      const middle = (from + to) >>> 1;
      if (numberAt(body, middle) < number) from = middle + 1;
      else to = middle;
    }
    return from;
  }

  payloadBytes(address: number): number {
    return this.table.f64(address, payloadBytesAt);
  }

  numberAt(address: number, index: number): number {
    return numberAt(this.#bodyOf(address), index);
  }

  /** The earliest expiry of the bundle's tasks, or Infinity if none expires. */
  firstExpiryOf(address: number): number {
    const body = this.#bodyOf(address);
    let first = Infinity;
    if ((body.parts & partExpiry) !== 0)
      for (let index = 0; index < body.count; index++)
        first = Math.min(first, expiryAt(body, index) || Infinity);
    return first;
  }

  taskAt(address: number, index: number): BundledTask {
    return this.#taskIn(address, this.#bodyOf(address), index);
  }

  tasksOf(address: number): BundledTask[] {
    const body = this.#bodyOf(address);
    return Array.from({ length: body.count }, (_, index) => this.#taskIn(address, body, index));
  }

  #taskIn(address: number, body: Body, index: number): BundledTask {
    const { view, start, parts } = body;
    const ageMs = view.getUint32(startOf(body, index) + 4, true);
    const traceAt = startOf(body, index + 1) - traceBytes;
    const buffer = this.table.slab.buffer(address);
    const profile =
      (parts & partProfile) === 0
        ? undefined
        : sharedTextAt(buffer, startOf(body, body.count), index);
    return {
      number: numberAt(body, index),
      priority: this.priorityOf(address),
      pushedAtMs: view.getFloat64(start + timeBaseAt, true) - ageMs,
      expiresAtMs: (parts & partExpiry) === 0 ? 0 : expiryAt(body, index),
      traceparent: (parts & partTrace) === 0 ? undefined : readTrace(buffer, traceAt),
      // The task may outlive the bundle.
      profile: profile && Buffer.from(profile),
      payload: payloadAt(body, index),
    };
  }

  #bodyOf(address: number): Body {
    const { table } = this;
    return bodyAt(table.slab.view(address), table.bodyStart(address), table.bodyEnd(address));
  }
}

function bodyAt(view: DataView, start: number, end: number): Body {
  const parts = (end - start) % 2 === 0 ? 0 : view.getUint8(end - 1);
  const taskBytes = taskBytesOf(parts);
  const count =
    (parts & partProfile) === 0
      ? Math.floor((end - start - tasksAt) / taskBytes)
      : view.getUint16(end - 3, true);
  return { view, start, parts, taskBytes, count };
}

function partsOf({ expiresAtMs, traceparent, profile }: BundledTask): number {
  return (
    (expiresAtMs === 0 ? 0 : partExpiry) |
    (traceparent === undefined ? 0 : partTrace) |
    (profile === undefined ? 0 : partProfile)
  );
}

function taskBytesOf(parts: number): number {
  return (
    plainTaskBytes +
    ((parts & partExpiry) === 0 ? 0 : expiryBytes) +
    ((parts & partTrace) === 0 ? 0 : traceBytes)
  );
}

function startOf({ start, taskBytes }: Body, index: number): number {
  return start + tasksAt + index * taskBytes;
}

function numberAt(body: Body, index: number): number {
  const { view, start } = body;
  return view.getFloat64(start + numberBaseAt, true) - view.getUint32(startOf(body, index), true);
}

function expiryAt(body: Body, index: number): number {
  return body.view.getFloat64(startOf(body, index) + plainTaskBytes, true);
}

function writeTrace(buffer: Buffer, at: number, text: string | undefined): void {
  if (text === undefined) buffer.fill(0, at, at + traceBytes);
  else buffer.write(text.slice(3, 35) + text.slice(36, 52) + text.slice(53), at, "hex");
}

function readTrace(buffer: Buffer, at: number): string | undefined {
  const digits = buffer.toString("hex", at, at + traceBytes);
  if (digits === noTrace) return undefined;
  return `00-${digits.slice(0, 32)}-${digits.slice(32, 48)}-${digits.slice(48)}`;
}

function payloadAt(body: Body, index: number): Reference {
  const { view, start } = body;
  const at = startOf(body, index);
  return {
    position: view.getFloat64(start + positionBaseAt, true) - view.getUint32(at + 8, true),
    offset: view.getUint32(at + 12, true),
    length: view.getUint32(at + 16, true),
    checksum: view.getUint32(at + 20, true),
  };
}

function isUint32(number: number): boolean {
  return number >>> 0 === number;
}
