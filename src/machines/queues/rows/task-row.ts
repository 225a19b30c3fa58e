/**
 * Tasks as immutable rows. The changing state is in `delivery-row.ts`, so a delivery does not
 * rewrite the payload.
 *
 *     key    f64 number of the operation that pushed it
 *     body    0  f64  number of its queue
 *             8  u48  log time at which it was pushed, ms
 *            14  u8   flags: 1 has a priority (else 0), 2 has an expiry, 4 is a dead letter,
 *                     8 has a group, 16 has a traceparent, 32 has a key,
 *                     64 a reference replaces the payload, 128 has a profile (`task-profile.ts`)
 *            15       [i64 priority], [f64 expiry, log time in ms],
 *                     [f64 queue in which it died, i64 priority and u32 deliveries there],
 *                     [group], [traceparent], [key] and [profile] as in `short-text.ts`, payload
 */
import { viewOf } from "../../../base/bytes.ts";
import type { Profile } from "../../../protocol/push-rules.ts";
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import {
  type ReferringTable,
  type Value,
  atEndIf,
  isReference,
  referenceBefore,
  storedBytesOf,
  writeValue,
} from "../../../values/reference.ts";
import { int64At, setInt64At } from "./int64.ts";
import { textAt, textBytes, textEnd, textStart, writeText } from "./short-text.ts";
import { descriptionOf, nameIn, profileOf } from "./task-profile.ts";

const tableId = 4;
const keyBytes = 8;
const flagsAt = 14;
const fixedBytes = 15;
const flagPriority = 1;
const flagExpiry = 2;
const flagOrigin = 4;
const flagGroup = 8;
const flagTrace = 16;
const flagKey = 32;
const flagReference = 64;
const flagProfile = 128;
/** A pseudo-flag that locates the payload, which follows all optional parts. */
const flagPayload = 256;
const originBytes = 20;

export const taskReferences: ReferringTable = {
  id: tableId,
  eachReference: atEndIf(
    (buffer, bodyStart) => ((buffer[bodyStart + flagsAt] as number) & flagReference) !== 0,
  ),
  itemOf: ({ key }) => `task ${key.readDoubleLE()}`,
};

/** The queue in which a dead letter died, and its priority and deliveries there. */
interface Origin {
  readonly queue: number;
  readonly priority: Int64;
  readonly deliveries: number;
}

type Labels = Partial<Record<"group" | "traceparent" | "key" | "name", string>> &
  Omit<Profile, "name">;

export interface NewTask {
  readonly number: number;
  readonly queue: number;
  readonly priority: Int64;
  readonly pushedAtMs: number;
  /** 0 if the task does not expire. */
  readonly expiresAtMs: number;
  readonly origin: Origin | undefined;
  readonly group: Buffer | undefined;
  readonly traceparent: Buffer | undefined;
  readonly key: Buffer | undefined;
  readonly profile: Buffer | undefined;
}

export class TaskRows {
  readonly table: Table;
  readonly #key = Buffer.alloc(keyBytes);
  readonly #keyView = viewOf(this.#key);

  constructor(state: State, id = tableId) {
    this.table = state.addMovableTable(id);
  }

  /** The task's address, or 0. */
  find(number: number): number {
    this.#keyView.setFloat64(0, number, true);
    return this.table.find(this.#key, 0, keyBytes);
  }

  put(task: NewTask, payload: Value): void {
    const { table } = this;
    const hasPriority = task.priority !== 0;
    const hasExpiry = task.expiresAtMs > 0;
    const { origin, group, traceparent, key, profile } = task;
    const headBytes =
      fixedBytes +
      (hasPriority ? 8 : 0) +
      (hasExpiry ? 8 : 0) +
      (origin === undefined ? 0 : originBytes) +
      textBytes(group) +
      textBytes(traceparent) +
      textBytes(key) +
      textBytes(profile);
    this.#keyView.setFloat64(0, task.number, true);
    const address = table.prepare(this.#key, 0, keyBytes, headBytes + storedBytesOf(payload));
    const buffer = table.slab.buffer(address);
    let at = table.bodyStart(address);
    buffer.writeDoubleLE(task.queue, at);
    buffer.writeUIntLE(task.pushedAtMs, at + 8, 6);
    buffer[at + flagsAt] =
      (hasPriority ? flagPriority : 0) |
      (hasExpiry ? flagExpiry : 0) |
      (origin === undefined ? 0 : flagOrigin) |
      (group === undefined ? 0 : flagGroup) |
      (traceparent === undefined ? 0 : flagTrace) |
      (key === undefined ? 0 : flagKey) |
      (profile === undefined ? 0 : flagProfile) |
      (isReference(payload) ? flagReference : 0);
    at += fixedBytes;
    if (hasPriority) {
      setInt64At(buffer, at, task.priority);
      at += 8;
    }
    if (hasExpiry) at = buffer.writeDoubleLE(task.expiresAtMs, at);
    if (origin !== undefined) {
      buffer.writeDoubleLE(origin.queue, at);
      setInt64At(buffer, at + 8, origin.priority);
      at = buffer.writeUInt32LE(origin.deliveries, at + 16);
    }
    if (group !== undefined) at = writeText(buffer, at, group);
    if (traceparent !== undefined) at = writeText(buffer, at, traceparent);
    if (key !== undefined) at = writeText(buffer, at, key);
    if (profile !== undefined) at = writeText(buffer, at, profile);
    writeValue(buffer, at, payload);
    table.put(address);
  }

  /** Returns a copy of all fields except the payload. */
  read(address: number): NewTask {
    const group = this.groupOf(address);
    const traceparent = this.traceparentOf(address);
    const key = this.keyOf(address);
    const profile = this.profileOf(address);
    return {
      number: this.numberOf(address),
      queue: this.queueOf(address),
      priority: this.priorityOf(address),
      pushedAtMs: this.pushedAtMs(address),
      expiresAtMs: this.expiresAtMs(address),
      origin: this.originOf(address),
      group: group === undefined ? undefined : Buffer.from(group),
      traceparent: traceparent === undefined ? undefined : Buffer.from(traceparent),
      key: key && Buffer.from(key),
      profile: profile && Buffer.from(profile),
    };
  }

  removeAt(address: number): void {
    this.table.removeAt(address);
  }

  numberOf(address: number): number {
    return this.table.slab.view(address).getFloat64(this.table.keyStart(address), true);
  }

  queueOf(address: number): number {
    return this.table.f64(address, 0);
  }

  pushedAtMs(address: number): number {
    return this.table.slab.buffer(address).readUIntLE(this.table.bodyStart(address) + 8, 6);
  }

  priorityOf(address: number): Int64 {
    const buffer = this.table.slab.buffer(address);
    const body = this.table.bodyStart(address);
    return ((buffer[body + flagsAt] as number) & flagPriority) === 0
      ? 0
      : int64At(buffer, body + fixedBytes);
  }

  /** Returns the expiry as log time in ms, or 0 if the task does not expire. */
  expiresAtMs(address: number): number {
    const buffer = this.table.slab.buffer(address);
    const body = this.table.bodyStart(address);
    const flags = buffer[body + flagsAt] as number;
    if ((flags & flagExpiry) === 0) return 0;
    return buffer.readDoubleLE(body + fixedBytes + ((flags & flagPriority) === 0 ? 0 : 8));
  }

  /** Whether the task has no origin, group, traceparent, key or profile. */
  isPlain(address: number): boolean {
    return (this.#flagsOf(address) & ~flagReference) < flagOrigin;
  }

  /** Like {@link isPlain}, but allows a traceparent and a profile. */
  fitsWideBundle(address: number): boolean {
    return (this.#flagsOf(address) & (flagOrigin | flagGroup | flagKey)) === 0;
  }

  /** Whether the task is ordered by its group. A dead letter keeps its group only as a label. */
  isGrouped(address: number): boolean {
    return (this.#flagsOf(address) & (flagGroup | flagOrigin)) === flagGroup;
  }

  originOf(address: number): Origin | undefined {
    if ((this.#flagsOf(address) & flagOrigin) === 0) return undefined;
    const buffer = this.table.slab.buffer(address);
    const at = this.#startOf(address, flagOrigin);
    return {
      queue: buffer.readDoubleLE(at),
      priority: int64At(buffer, at + 8),
      deliveries: buffer.readUInt32LE(at + 16),
    };
  }

  groupOf(address: number): string | undefined {
    return this.#text(address, flagGroup);
  }

  /** Copies the name of the task's group to `target` at offset `at`. Returns the end offset. */
  copyGroup(address: number, target: Buffer, at: number): number {
    const buffer = this.table.slab.buffer(address);
    const text = this.#startOf(address, flagGroup);
    const last = textEnd(buffer, text);
    let end = at;
    for (let i = textStart(buffer, text); i < last; i++) target[end++] = buffer[i] as number;
    return end;
  }

  traceparentOf(address: number): string | undefined {
    return this.#text(address, flagTrace);
  }

  /** Returns the caller's key without a copy. It is valid until the row changes. */
  keyOf(address: number): Buffer | undefined {
    const at = this.keyAt(address);
    return at === 0 ? undefined : textAt(this.table.slab.buffer(address), at);
  }

  /** Returns the offset of the key's length in the row's buffer, or 0 if it has no key. */
  keyAt(address: number): number {
    return (this.#flagsOf(address) & flagKey) === 0 ? 0 : this.#startOf(address, flagKey);
  }

  /** Like {@link keyOf}, but `undefined` for a dead letter, which keeps its key only as a label. */
  uniqueKeyOf(address: number): Buffer | undefined {
    const isUnique = (this.#flagsOf(address) & (flagKey | flagOrigin)) === flagKey;
    return isUnique ? this.keyOf(address) : undefined;
  }

  hasProfile(address: number): boolean {
    return (this.#flagsOf(address) & flagProfile) !== 0;
  }

  /** Returns the profile without a copy. It is valid until the row changes. */
  profileOf(address: number): Buffer | undefined {
    if (!this.hasProfile(address)) return undefined;
    return textAt(this.table.slab.buffer(address), this.#startOf(address, flagProfile));
  }

  /** Like {@link profileOf}, but `undefined` for a dead letter, which follows its new queue. */
  overridesOf(address: number): Buffer | undefined {
    return (this.#flagsOf(address) & flagOrigin) === 0 ? this.profileOf(address) : undefined;
  }

  nameOf(address: number): Buffer | undefined {
    return nameIn(this.profileOf(address));
  }

  /** Returns the task's group, traceparent, key, name, metadata and overrides as response fields. */
  labelsOf(address: number, overrides = this.overridesOf(address)): Labels {
    const labels: Labels = {};
    const group = this.groupOf(address);
    const traceparent = this.traceparentOf(address);
    const key = this.#text(address, flagKey);
    if (group !== undefined) labels.group = group;
    if (traceparent !== undefined) labels.traceparent = traceparent;
    if (key !== undefined) labels.key = key;
    if (overrides !== undefined) return Object.assign(labels, profileOf(overrides));
    const profile = this.profileOf(address);
    return profile === undefined ? labels : Object.assign(labels, descriptionOf(profile));
  }

  payloadBytes(address: number): number {
    if ((this.#flagsOf(address) & flagReference) !== 0) return this.payload(address).length;
    return this.table.bodyEnd(address) - this.#startOf(address, flagPayload);
  }

  payload(address: number): Value {
    const buffer = this.table.slab.buffer(address);
    const end = this.table.bodyEnd(address);
    if ((this.#flagsOf(address) & flagReference) !== 0) return referenceBefore(buffer, end);
    return buffer.subarray(this.#startOf(address, flagPayload), end);
  }

  #flagsOf(address: number): number {
    return this.table.slab.buffer(address)[this.table.bodyStart(address) + flagsAt] as number;
  }

  #text(address: number, flag: number): string | undefined {
    if ((this.#flagsOf(address) & flag) === 0) return undefined;
    const buffer = this.table.slab.buffer(address);
    const at = this.#startOf(address, flag);
    return buffer.toString("utf8", textStart(buffer, at), textEnd(buffer, at));
  }

  /** Returns the offset of the optional part with this flag. */
  #startOf(address: number, flag: number): number {
    const buffer = this.table.slab.buffer(address);
    const body = this.table.bodyStart(address);
    const before = (buffer[body + flagsAt] as number) & (flag - 1);
    let at = body + fixedBytes;
    if (before === 0) return at;
    if ((before & flagPriority) !== 0) at += 8;
    if ((before & flagExpiry) !== 0) at += 8;
    if ((before & flagOrigin) !== 0) at += originBytes;
    if ((before & flagGroup) !== 0) at = textEnd(buffer, at);
    if ((before & flagTrace) !== 0) at = textEnd(buffer, at);
    if ((before & flagKey) !== 0) at = textEnd(buffer, at);
    if ((before & flagProfile) !== 0) at = textEnd(buffer, at);
    return at;
  }
}
