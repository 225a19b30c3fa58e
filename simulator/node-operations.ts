/**
 * Operations as plain data, encoded for simulated clients and decoded from a node's batches. The
 * decoder is written independently from the diagrams in src/ (batch.ts, operation.ts, records.ts),
 * so that it does not share a bug with the production code.
 */
import { assert, must, unreachable } from "../src/base/assert.ts";
import { operationCodes } from "../src/machines/operation.ts";
import type { OperationWriter } from "../src/machines/operation.ts";
import {
  encodeRecordDelete,
  encodeRecordGet,
  encodeRecordSet,
} from "../src/machines/records/record-encoding.ts";

export interface PlainSet {
  readonly kind: "set";
  /** The bytes of a row's key, in hexadecimal. */
  readonly key: string;
  readonly value: Buffer;
  readonly condition: "none" | "nx" | "xx" | "version";
  readonly version: number;
  /** 0 = never. */
  readonly expiryMs: number;
}

export interface PlainDelete {
  readonly kind: "delete";
  readonly key: string;
  readonly version: number | undefined;
}

export interface PlainGet {
  readonly kind: "get";
  readonly key: string;
}

export type PlainRecordOperation = PlainSet | PlainDelete | PlainGet;

export interface PlainGroup {
  readonly kind: "group";
  readonly operations: readonly PlainRecordOperation[];
}

/** A client's operations. */
export type PlainOperation = PlainRecordOperation | PlainGroup;

/** The node's own operations. */
export type OwnOperation =
  | { readonly kind: "due" | "digest" | "level" }
  | { readonly kind: "pressure"; readonly flags: number }
  | { readonly kind: "forget"; readonly upTo: number };

export function isOwn(operation: PlainOperation | OwnOperation): operation is OwnOperation {
  return ["due", "digest", "level", "pressure", "forget"].includes(operation.kind);
}

export interface LoggedOperation {
  readonly requestId: string | undefined;
  readonly operation: PlainOperation | OwnOperation;
}

export interface LoggedBatch {
  readonly writer: number;
  readonly sequence: number;
  readonly timestamp: number;
  readonly operations: readonly LoggedOperation[];
}

/** Encodes the operation as the public interfaces do. */
export function encodeOperation(
  writer: OperationWriter,
  operation: PlainOperation,
  requestId: string | undefined,
): void {
  const id = requestId === undefined ? undefined : Buffer.from(requestId, "latin1");
  if (operation.kind !== "group") {
    encodeRecordOperation(writer, operation, id);
    return;
  }
  writer.beginAtomic(operation.operations.length, id);
  for (const inner of operation.operations) encodeRecordOperation(writer, inner, undefined);
  writer.endAtomic();
}

function encodeRecordOperation(
  writer: OperationWriter,
  operation: PlainRecordOperation,
  id: Buffer | undefined,
): void {
  const buffer = Buffer.from(operation.key, "hex");
  const key = { buffer, bytes: buffer.length };
  switch (operation.kind) {
    case "set": {
      const { value, condition, version, expiryMs } = operation;
      writer.begin(operationCodes.recordSet, id);
      encodeRecordSet(
        writer,
        key,
        { condition, version, expiryMs },
        { source: value, start: 0, end: value.length },
      );
      break;
    }
    case "delete":
      writer.begin(operationCodes.recordDelete, id);
      encodeRecordDelete(writer, key, operation.version);
      break;
    case "get":
      writer.begin(operationCodes.recordGet, id);
      encodeRecordGet(writer, key);
      break;
    default:
      unreachable(operation);
  }
  writer.end();
}

/**
 * Decodes a batch. Returns `undefined` for the log engine's own entries and for a writer's first
 * entry.
 */
export function decodeBatch(bytes: Buffer): LoggedBatch | undefined {
  if (bytes.length === 0) return undefined;
  assert(bytes.readUInt32LE(0) === 3, "a batch has format 3");
  if (bytes.readBigUInt64LE(8) === 0n) return undefined;
  const count = bytes.readUInt32LE(4);
  const operations: LoggedOperation[] = [];
  let at = 40;
  for (let i = 0; i < count; i++) {
    const end = at + 4 + bytes.readUInt32LE(at);
    operations.push(decodeOperation(bytes.subarray(at, end)));
    at = end;
  }
  assert(at === bytes.length, "a batch ends with its last operation");
  return {
    writer: Number(bytes.readBigUInt64LE(8)),
    sequence: Number(bytes.readBigUInt64LE(16)),
    timestamp: Number(bytes.readBigUInt64LE(24)),
    operations,
  };
}

function decodeOperation(bytes: Buffer): LoggedOperation {
  const code = must(bytes[4]);
  const idBytes = must(bytes[5]);
  const requestId = idBytes === 0 ? undefined : bytes.toString("latin1", 6, 6 + idBytes);
  const body = bytes.subarray(6 + idBytes);
  return { requestId, operation: decodeBody(code, body) };
}

function decodeBody(code: number, body: Buffer): PlainOperation | OwnOperation {
  switch (code) {
    case 1:
      return decodeGroup(body);
    case 2:
      return { kind: "due" };
    case 3:
      return { kind: "digest" };
    case 6:
      return { kind: "forget", upTo: body.readDoubleLE(0) };
    case 10:
      return { kind: "level" };
    case 163:
      return { kind: "pressure", flags: body.readUInt8(0) };
    default:
      return decodeRecordOperation(code, body);
  }
}

function decodeGroup(body: Buffer): PlainGroup {
  const operations: PlainRecordOperation[] = [];
  for (let at = 2; at < body.length;) {
    const end = at + 4 + body.readUInt32LE(at);
    const { operation } = decodeOperation(body.subarray(at, end));
    assert(
      operation.kind === "set" || operation.kind === "delete" || operation.kind === "get",
      "a group holds record operations",
    );
    operations.push(operation);
    at = end;
  }
  assert(operations.length === body.readUInt16LE(0), "a group has as many operations as it says");
  return { kind: "group", operations };
}

function decodeRecordOperation(code: number, body: Buffer): PlainRecordOperation {
  const flags = must(body[0]);
  const keyEnd = 2 + must(body[1]);
  const key = body.toString("hex", 2, keyEnd);
  if (code === 18) return { kind: "get", key };
  let at = keyEnd;
  const number = (flag: number): number => {
    if ((flags & flag) === 0) return 0;
    at += 8;
    return body.readDoubleLE(at - 8);
  };
  const version = number(4);
  if (code === 17) return { kind: "delete", key, version: flags === 4 ? version : undefined };
  assert(code === 16, `operation code ${code} is known`);
  const expiryMs = number(8);
  const conditions = { 0: "none", 1: "nx", 2: "xx", 4: "version" } as const;
  const which = flags & 7;
  assert(which === 0 || which === 1 || which === 2 || which === 4, "one condition at most");
  const value = Buffer.from(body.subarray(at));
  return { kind: "set", key, value, condition: conditions[which], version, expiryMs };
}

/** Equal for equal operations. */
export function textOfOperation(operation: PlainOperation | OwnOperation): string {
  switch (operation.kind) {
    case "set": {
      const { key, value, condition, version, expiryMs } = operation;
      return `set ${key} ${condition} ${version} ${expiryMs} ${value.toString("latin1")}`;
    }
    case "delete":
      return `delete ${operation.key} ${operation.version ?? "any"}`;
    case "get":
      return `get ${operation.key}`;
    case "group":
      return `group [${operation.operations.map(textOfOperation).join("; ")}]`;
    case "due":
    case "digest":
    case "level":
    case "pressure":
    case "forget":
      return operation.kind;
    default:
      return unreachable(operation);
  }
}
