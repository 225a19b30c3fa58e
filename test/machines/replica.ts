/** The record machine, with requests as data that the model can apply too. */
import { must } from "../../src/base/assert.ts";
import { maxLevel } from "../../src/base/feature-level.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import { type OperationWriter, operationCodes } from "../../src/machines/operation.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import {
  encodeRecordDelete,
  encodeRecordGet,
  encodeRecordSet,
  plainSet,
} from "../../src/machines/records/record-encoding.ts";
import type { SetFields } from "../../src/machines/records/record-encoding.ts";
import type { Slab } from "../../src/state/slab.ts";
import { BaseReplica } from "./base-replica.ts";

export type SimpleRequest = ReturnType<typeof set | typeof remove | typeof get>;
export interface GroupRequest {
  readonly kind: "group";
  readonly requests: readonly SimpleRequest[];
}
export type Body =
  | SimpleRequest
  | GroupRequest
  | typeof due
  | typeof upgrade
  | ReturnType<typeof forget>;
/** A body with an optional request id. */
export type Request = Body & { readonly id?: string };

export interface Batch {
  readonly timestamp: number;
  readonly requests: readonly Request[];
}

export function set(key: string, value: string, options: Partial<SetFields> = {}) {
  return { kind: "set", key, value, options: { ...plainSet, ...options } } as const;
}

export function remove(key: string, version?: number) {
  return { kind: "delete", key, version } as const;
}

export function get(key: string) {
  return { kind: "get", key } as const;
}

export function group(...requests: SimpleRequest[]): GroupRequest {
  return { kind: "group", requests };
}

export function withId(id: string, request: Request): Request {
  return { ...request, id };
}

export function codeOf(outcome: Outcome): string | undefined {
  return outcome.kind === "error" ? outcome.code : undefined;
}

export const due = { kind: "due" } as const;

/** Raises the feature level from the first to the latest. */
export const upgrade = { kind: "upgrade" } as const;

/** Expires the request ids of operations up to this number. */
export function forget(upTo: number) {
  return { kind: "forget", upTo } as const;
}

/** Pads a short name to a 16-byte key. The rest of a longer name acts as a tag. */
function keyOf(name: string): { buffer: Buffer; bytes: number } {
  const buffer = Buffer.from(name.padEnd(16, "."));
  return { buffer, bytes: buffer.length };
}

/** Returns a UUIDv7 with this timestamp. `number` distinguishes ids of the same millisecond. */
export function versionSeven(ms: number, number: number): string {
  const time = ms.toString(16).padStart(12, "0");
  const rest = number.toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7abc-8def-${rest}`;
}

function writeSimple(writer: OperationWriter, request: SimpleRequest, id?: Buffer): void {
  const key = keyOf(request.key);
  switch (request.kind) {
    case "set": {
      const source = Buffer.from(`<${request.value}>`);
      writer.begin(operationCodes.recordSet, id);
      const value = { source, start: 1, end: source.length - 1 };
      encodeRecordSet(writer, key, request.options, value);
      break;
    }
    case "delete":
      writer.begin(operationCodes.recordDelete, id);
      encodeRecordDelete(writer, key, request.version);
      break;
    case "get":
      writer.begin(operationCodes.recordGet, id);
      encodeRecordGet(writer, key);
      break;
  }
  writer.end();
}

export function writeRequest(writer: OperationWriter, request: Request): void {
  const id = request.id === undefined ? undefined : Buffer.from(request.id, "latin1");
  if (request.kind === "due") {
    writer.begin(operationCodes.due, id);
    writer.end();
  } else if (request.kind === "upgrade") writer.write(levelOperation(maxLevel), id);
  else if (request.kind === "forget") {
    writer.begin(operationCodes.forget, id);
    writer.f64(request.upTo);
    writer.end();
  } else if (request.kind === "group") {
    writer.beginAtomic(request.requests.length, id);
    for (const inner of request.requests) writeSimple(writer, inner, undefined);
    writer.endAtomic();
  } else writeSimple(writer, request, id);
}

export class Replica extends BaseReplica {
  /**
   * With `releasedMaxBytes`, applies batches as format 1 and limits their outcomes to that size.
   */
  constructor(options: { indexSeed: number; releasedMaxBytes?: number | undefined; slab?: Slab }) {
    super(options.indexSeed, options.slab, options.releasedMaxBytes);
    this.isReleased = options.releasedMaxBytes !== undefined;
  }

  apply({ timestamp, requests }: Batch): Outcome[] {
    for (const request of requests) writeRequest(this.writer, request);
    this.moment.seed = timestamp % 1_000_003;
    return this.commit(timestamp);
  }

  /** Applies one request in its own batch. */
  one(timestamp: number, request: Request): Outcome {
    return must(this.apply({ timestamp, requests: [request] })[0]);
  }

  /** Reads a record without an operation. */
  read(name: string): { value: string; version: number; expiry: number } | undefined {
    const { records } = this.stack;
    const { buffer, bytes } = keyOf(name);
    const address = records.find(buffer, 0, bytes);
    if (address === 0) return undefined;
    const value = records
      .buffer(address)
      .toString("utf8", records.valueStart(address), records.valueEnd(address));
    return { value, version: records.version(address), expiry: records.expiresAt(address) };
  }

  /** Returns the sorted names of all records that a full scan finds. */
  scan(count: number): string[] {
    const { records } = this.stack;
    const names: string[] = [];
    let cursor = 0;
    do {
      cursor = records.scan(cursor, count, (address) => {
        const start = records.keyStart(address);
        const key = records
          .buffer(address)
          .toString("latin1", start, start + records.keyBytes(address));
        names.push(key.replace(/\.+$/, ""));
      });
    } while (cursor !== 0);
    return names.sort();
  }
}

/** Serializes outcomes for comparison. */
export function outcomesText(outcomes: readonly Outcome[]): string {
  return JSON.stringify(outcomes, (_key, value: unknown) =>
    value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : value,
  );
}
