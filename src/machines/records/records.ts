/**
 * The record state machine: a key-value store whose records have a version and an optional expiry.
 *
 *     key of a row     see record-key.ts
 *     body of a row    f64 version = number of the operation that wrote it,
 *                      f64 expiry (log time in ms, 0 = never), [whole key], value
 *
 * The version is negative if a reference replaces the value (feature level 3).
 * Rows and operations carry the whole key (u16 bytes, key) only if the row's key is a hash.
 *
 * A record counts as deleted as soon as a batch's log time reaches its expiry. The leader proposes
 * a `due` operation at that time.
 */
import { shown } from "../../base/shown-value.ts";
import type { Steps } from "../../base/time/steps.ts";
import { slotOf } from "../../slots/slots.ts";
import type { KeyOrder } from "../../state/key-order.ts";
import type { State } from "../../state/state.ts";
import { OrderedMap } from "../../state/ordered-map.ts";
import type { Table } from "../../state/table.ts";
import { type AnswerValues, cacheMiss } from "../../values/answer-values.ts";
import {
  type Reference,
  type ReferringTable,
  type Value,
  atEndIf,
  isReference,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "../../values/reference.ts";
import type { RowValues } from "../../values/row-values.ts";
import type { MachineContext } from "../notices.ts";
import { type OperationReader, operationCodes, type CodeOf, codesOf } from "../operation.ts";
import type { Moment, TimedMachine } from "../machine.ts";
import type { Outcome, RecordOutcome, RecordStatus, ValueOutcome } from "../outcome.ts";
import type { TableSlots } from "../row-slots.ts";
import { incremented, notInteger } from "./counter.ts";
import {
  flagNx,
  flagXx,
  flagIfVersion,
  flagExpiry,
  flagOld,
  flagKeepExpiry,
  flagMoment,
  flagIfEqual,
  flagLater,
  flagSooner,
} from "./record-encoding.ts";
import { isHashedKey, recordKeyBytes } from "./record-key.ts";

const tableId = 1;
const bodyHeaderBytes = 16;
/** No integer is longer. Such a value stays in its row, so INCR never needs a file. */
const counterMaxBytes = 20;

export const recordReferences: ReferringTable = {
  id: tableId,
  eachReference: atEndIf((buffer, bodyStart) => (buffer[bodyStart + 7] as number) >= 0x80),
  itemOf: (row) => `record ${shown(referringKeyOf(row))}`,
};

/** The key of a record whose row ends in a reference. */
export function referringKeyOf({ key, body }: Readonly<Record<"key" | "body", Buffer>>): string {
  const whole = isHashedKey(key, 0, key.length)
    ? body.subarray(bodyHeaderBytes + 2, -referenceBytes)
    : recordKeyBytes(key, 0, key.length);
  return whole.toString();
}

export class RecordMachine implements TimedMachine {
  readonly codes = codesOf("record");
  readonly #table: Table;
  /** Maps (expiry, version) to the row address. */
  readonly #expiries: OrderedMap;
  readonly #moment: Moment;
  readonly #values: RowValues;
  readonly #answers: AnswerValues;

  constructor(state: State, moment: Moment, context: Pick<MachineContext, "values" | "answers">) {
    this.#expiries = new OrderedMap(state.heap);
    this.#values = context.values;
    this.#answers = context.answers;
    this.#moment = moment;
    this.#table = state.addTable(tableId);
    this.#table.onChange = (before, after) => {
      if (this.#expiries.lowest() < Infinity) this.#trackExpiry(before, false);
      this.#trackExpiry(after, true);
    };
    this.#table.onMove = (address) => this.#trackExpiry(address, true);
  }

  get count(): number {
    return this.#table.count;
  }

  /** The number of records that have an expiry. */
  get expiringCount(): number {
    return this.#expiries.size;
  }

  apply(operation: OperationReader, moment: Moment): Outcome {
    const flags = operation.u8();
    const keyBytes = operation.u8();
    const keyStart = operation.skip(keyBytes);
    const code = operation.code as CodeOf<"record">;
    switch (code) {
      case operationCodes.recordSet:
        return this.#set(operation, moment, flags, keyStart, keyBytes);
      case operationCodes.recordDelete:
        return this.#delete(operation, flags, keyStart, keyBytes);
      case operationCodes.recordCheck:
        return this.#check(operation, keyStart, keyBytes);
      case operationCodes.recordExpire:
        return this.#expire(operation, moment, flags, keyStart, keyBytes);
      case operationCodes.recordIncrement:
        return this.#increment(operation, moment, keyStart, keyBytes);
      case operationCodes.recordGet:
        return this.read(this.find(operation.buffer, keyStart, keyBytes));
      default:
        return code satisfies never;
    }
  }

  *loaded(): Steps {
    yield* this.#table.eachInSteps((address) => this.#trackExpiry(address, true));
  }

  eachKey(visit: (key: Buffer) => void): void {
    this.#table.each((address) => visit(this.key(address)));
  }

  rowSlots(): TableSlots[] {
    return [{ table: this.#table, slotOf: (address) => slotOf(this.key(address)) }];
  }

  nextDue(): number {
    return this.#expiries.lowest();
  }

  handleDue(moment: Moment, maxRows: number): number {
    let rows = 0;
    while (rows < maxRows && this.#expiries.lowest() <= moment.timestamp) {
      const address = this.#expiries.lowestValue();
      if (address === undefined) break;
      this.#table.removeAt(address);
      rows++;
    }
    return rows;
  }

  /** Returns the address of the record's row, or 0. It is valid until the state next changes. */
  find(source: Uint8Array, keyStart: number, keyBytes: number): number {
    return this.#unexpired(this.#table.find(source, keyStart, keyBytes));
  }

  #unexpired(address: number): number {
    if (address === 0) return 0;
    const expiry = this.expiresAt(address);
    return expiry !== 0 && expiry <= this.#moment.timestamp ? 0 : address;
  }

  buffer(address: number): Buffer {
    return this.#table.slab.buffer(address);
  }

  version(address: number): number {
    return Math.abs(this.#table.f64(address, 0));
  }

  /** Log time at which the record expires, in ms; 0 = never. */
  expiresAt(address: number): number {
    return this.#table.f64(address, 8);
  }

  /** Whether the row has a reference from {@link valueStart} on, instead of the value. */
  hasReference(address: number): boolean {
    return this.#table.f64(address, 0) < 0;
  }

  value(address: number): Value {
    const [buffer, end] = [this.buffer(address), this.valueEnd(address)];
    return this.hasReference(address)
      ? referenceBefore(buffer, end)
      : buffer.subarray(this.valueStart(address), end);
  }

  valueStart(address: number): number {
    const start = this.#table.bodyStart(address) + bodyHeaderBytes;
    return this.#isHashed(address) ? start + 2 + this.buffer(address).readUInt16LE(start) : start;
  }

  valueEnd(address: number): number {
    return this.#table.bodyEnd(address);
  }

  /** Returns the offset of the row key. */
  keyStart(address: number): number {
    return this.#table.keyStart(address);
  }

  /** Returns the length of the row key. */
  keyBytes(address: number): number {
    return this.#table.keyBytes(address);
  }

  /** Returns the record key, which is valid until the state next changes. */
  key(address: number): Buffer {
    const buffer = this.buffer(address);
    if (!this.#isHashed(address))
      return recordKeyBytes(buffer, this.keyStart(address), this.keyBytes(address));
    const start = this.#table.bodyStart(address) + bodyHeaderBytes + 2;
    return buffer.subarray(start, this.valueStart(address));
  }

  /**
   * Reads the record at an address (0 = none). The value is valid until the state next changes.
   * Throws `cacheMiss` if it is wanted, and is not in memory.
   */
  view(address: number, withValue = true): ValueOutcome {
    if (address === 0 || !withValue) return this.#outcomeAt(address, undefined);
    const value = this.#answers.view(this.value(address));
    if (value === undefined) throw cacheMiss;
    return this.#outcomeAt(address, value);
  }

  /** Like {@link view}, but copies the value into an answer. */
  read(address: number): ValueOutcome {
    if (address === 0) return this.#outcomeAt(0, undefined);
    const key = this.hasReference(address) ? shown(this.key(address).toString()) : "";
    return this.#outcomeAt(address, this.#answers.copy(this.value(address), "record", key));
  }

  /** For an operation that is about to be applied. See `RowValues.prepareComparison`. */
  prepareComparison(operation: OperationReader): Promise<void> | undefined {
    const { code, buffer } = operation;
    if (code !== operationCodes.recordSet && code !== operationCodes.recordDelete) return undefined;
    const flags = operation.u8();
    if ((flags & flagIfEqual) === 0) return undefined;
    const keyBytes = operation.u8();
    const address = this.find(buffer, operation.skip(keyBytes), keyBytes);
    if (address === 0) return undefined;
    const value = this.value(address);
    if (!isReference(value)) return undefined;
    if ((flags & flagIfVersion) !== 0) operation.skip(8);
    if ((flags & flagExpiry) !== 0) operation.skip(8);
    const required =
      code === operationCodes.recordSet
        ? requiredValue(operation)
        : finalValue(operation, this.#isHashed(address));
    return this.#values.prepareComparison(value, required);
  }

  #outcomeAt(address: number, value: Buffer | undefined): ValueOutcome {
    if (address === 0) return { kind: "value", version: 0, value: undefined };
    const seen = { kind: "value", version: this.version(address), value } as const;
    const expiresAtMs = this.expiresAt(address);
    return expiresAtMs === 0 ? seen : { ...seen, expiresAtMs };
  }

  /** The order of a {@link scan}. It does not affect the replicated state. */
  get order(): KeyOrder {
    return this.#table.order;
  }

  reorder(order: KeyOrder): void {
    this.#table.reorder(order);
  }

  /** Visits unexpired records, starting at a cursor. See `Table.scan`. */
  scan(cursor: number, count: number, visit: (address: number) => void): number {
    return this.#table.scan(cursor, count, (address) => {
      const expiry = this.expiresAt(address);
      if (expiry === 0 || expiry > this.#moment.timestamp) visit(address);
    });
  }

  #set(
    operation: OperationReader,
    moment: Moment,
    flags: number,
    keyStart: number,
    keyBytes: number,
  ): Outcome {
    const required = (flags & flagIfVersion) !== 0 ? operation.f64() : 0;
    const expiryMs = (flags & flagExpiry) !== 0 ? operation.f64() : 0;
    const source = operation.buffer;
    const table = this.#table;
    const slot = table.slotOf(source, keyStart, keyBytes);
    const existing = this.#unexpired(table.rowAt(slot));
    const old = (flags & flagOld) !== 0 ? this.read(existing) : undefined;
    if ((flags & (flagNx | flagXx | flagIfVersion | flagIfEqual)) !== 0) {
      const refused =
        (flags & flagIfEqual) === 0
          ? this.#failedCondition(flags, required, existing)
          : this.#failedEquality(operation, existing);
      if (refused !== undefined) return old ?? refused;
    }
    const keeps = (flags & flagKeepExpiry) !== 0 && existing !== 0;
    const expiry = keeps ? this.expiresAt(existing) : expiryAt(flags, expiryMs, moment);
    const { at, end } = operation;
    const reference =
      end - at < this.#values.minBytes
        ? undefined
        : this.#referenceTo(finalValue(operation, isHashedKey(source, keyStart, keyBytes)));
    const copiedEnd = reference === undefined ? end : end - reference.length;
    const bodyBytes =
      bodyHeaderBytes + copiedEnd - at + (reference === undefined ? 0 : referenceBytes);
    const address = table.prepare(source, keyStart, keyBytes, bodyBytes);
    const buffer = table.slab.buffer(address);
    const view = table.slab.view(address);
    const body = table.bodyStart(address);
    view.setFloat64(body, reference === undefined ? moment.number : -moment.number, true);
    view.setFloat64(body + 8, expiry, true);
    source.copy(buffer, body + bodyHeaderBytes, at, copiedEnd);
    if (reference !== undefined)
      writeReference(buffer, body + bodyBytes - referenceBytes, reference);
    table.put(address, slot);
    return old ?? recordOutcome(existing === 0 ? "created" : "updated", moment.number);
  }

  #referenceTo(bytes: Buffer): Reference | undefined {
    const value = bytes.length > counterMaxBytes ? this.#values.toStore(bytes) : bytes;
    return isReference(value) ? value : undefined;
  }

  /** Changes the record's expiry, which creates a new version. */
  #expire(
    operation: OperationReader,
    moment: Moment,
    flags: number,
    keyStart: number,
    keyBytes: number,
  ): Outcome {
    const expiryMs = (flags & flagExpiry) !== 0 ? operation.f64() : 0;
    const existing = this.find(operation.buffer, keyStart, keyBytes);
    const old = (flags & flagOld) !== 0 ? this.read(existing) : undefined;
    if (existing === 0) return old ?? recordOutcome("missing", 0);
    const expiry = expiryAt(flags, expiryMs, moment);
    if (!mayExpire(flags, { from: this.expiresAt(existing), to: expiry }))
      return old ?? recordOutcome("missing", this.version(existing));
    const table = this.#table;
    const from = this.buffer(existing);
    const start = table.bodyStart(existing);
    const end = table.bodyEnd(existing);
    const address = table.prepare(operation.buffer, keyStart, keyBytes, end - start);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    from.copy(buffer, body, start, end);
    buffer.writeDoubleLE(this.hasReference(existing) ? -moment.number : moment.number, body);
    buffer.writeDoubleLE(expiry, body + 8);
    table.put(address);
    return old ?? recordOutcome("updated", moment.number);
  }

  /** Increments the record's value, and keeps its expiry. */
  #increment(
    operation: OperationReader,
    moment: Moment,
    keyStart: number,
    keyBytes: number,
  ): Outcome {
    const { buffer: source, at, end } = operation;
    const amountAt = end - 8;
    const existing = this.find(source, keyStart, keyBytes);
    if (existing !== 0 && this.hasReference(existing)) return notInteger;
    const old = this.view(existing);
    const outcome = incremented(old.value, source.readBigInt64LE(amountAt));
    if (outcome.kind === "error") return outcome;
    const text = String(outcome.value);
    const valueAt = bodyHeaderBytes + amountAt - at;
    const table = this.#table;
    const address = table.prepare(source, keyStart, keyBytes, valueAt + text.length);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer.writeDoubleLE(moment.number, body);
    buffer.writeDoubleLE(old.expiresAtMs ?? 0, body + 8);
    source.copy(buffer, body + bodyHeaderBytes, at, amountAt);
    buffer.write(text, body + valueAt, "latin1");
    table.put(address);
    return outcome;
  }

  #delete(operation: OperationReader, flags: number, keyStart: number, keyBytes: number): Outcome {
    const required = (flags & flagIfVersion) !== 0 ? operation.f64() : 0;
    const existing = this.find(operation.buffer, keyStart, keyBytes);
    if ((flags & flagIfVersion) !== 0) {
      const refused = this.#failedCondition(flags, required, existing);
      if (refused !== undefined) return refused;
    }
    const old = (flags & flagOld) !== 0 ? this.read(existing) : undefined;
    if (existing === 0) return old ?? recordOutcome("missing", 0);
    const version = this.version(existing);
    if ((flags & flagIfEqual) !== 0 && !this.#hasValue(existing, operation))
      return recordOutcome("missing", version);
    this.#table.removeAt(existing);
    return old ?? recordOutcome("deleted", version);
  }

  /** Whether the record's value equals the value at the end of the operation. */
  #hasValue(address: number, operation: OperationReader): boolean {
    return this.#values.equals(this.value(address), finalValue(operation, this.#isHashed(address)));
  }

  #failedEquality(operation: OperationReader, existing: number): RecordOutcome | undefined {
    const required = requiredValue(operation);
    if (existing === 0) return recordOutcome("notfound", 0);
    if (this.#values.equals(this.value(existing), required)) return undefined;
    return recordOutcome("conflict", this.version(existing));
  }

  #check(operation: OperationReader, keyStart: number, keyBytes: number): RecordOutcome {
    const required = operation.f64();
    const existing = this.find(operation.buffer, keyStart, keyBytes);
    return (
      this.#failedCondition(flagIfVersion, required, existing) ?? recordOutcome("checked", required)
    );
  }

  #failedCondition(flags: number, required: number, existing: number): RecordOutcome | undefined {
    const version = existing === 0 ? 0 : this.version(existing);
    if ((flags & flagNx) !== 0)
      return existing === 0 ? undefined : recordOutcome("exists", version);
    if ((flags & flagXx) !== 0) return existing === 0 ? recordOutcome("notfound", 0) : undefined;
    if (version === required) return undefined;
    return existing === 0 ? recordOutcome("notfound", 0) : recordOutcome("conflict", version);
  }

  #isHashed(address: number): boolean {
    return isHashedKey(this.buffer(address), this.keyStart(address), this.keyBytes(address));
  }

  #trackExpiry(address: number, added: boolean): void {
    if (address === 0) return;
    const expiry = this.expiresAt(address);
    if (expiry === 0) return;
    if (added) this.#expiries.set(expiry, this.version(address), address);
    else this.#expiries.delete(expiry, this.version(address));
  }
}

/** The value that ends an operation, after the whole key if the row's key is a hash. */
function finalValue({ buffer, at, end }: OperationReader, isHashed: boolean): Buffer {
  return buffer.subarray(isHashed ? at + 2 + buffer.readUInt16LE(at) : at, end);
}

/** Reads the value of a SET's IFEQ. */
function requiredValue(operation: OperationReader): Buffer {
  return operation.bytes(operation.u32());
}

/** Computes the expiry as log time; 0 = never. A time not after the batch expires immediately. */
function expiryAt(flags: number, ms: number, { timestamp }: Moment): number {
  if ((flags & flagExpiry) === 0) return 0;
  return Math.max(1, (flags & flagMoment) !== 0 ? ms : timestamp + ms);
}

/** Whether the conditions of an EXPIRE allow this change; 0 = no expiry. */
function mayExpire(flags: number, { from, to }: { from: number; to: number }): boolean {
  if (from === 0) return (flags & (flagXx | flagLater)) === 0;
  const unmet = flagNx | (to > from ? 0 : flagLater) | (to < from ? 0 : flagSooner);
  return (flags & unmet) === 0;
}

function recordOutcome(status: RecordStatus, version: number): RecordOutcome {
  return { kind: "record", status, version };
}
