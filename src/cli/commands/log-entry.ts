/** The operations of a log entry, as `truba log dump` shows them. */
import { operationCodes, OperationReader } from "../../machines/operation.ts";
import { keyOfOperation } from "../../machines/records/record-encoding.ts";
import { type BatchHeader, batchHeaderBytes, readBatchHeader } from "../../partition/batch.ts";
import { changeKinds, decodeChange } from "../../raft/membership-change.ts";

export interface EntryOperation {
  /**
   * The operation's name, such as `recordSet`; `code 99` if this version does not know the code.
   */
  readonly name: string;
  readonly key?: string;
  readonly requestId?: string;
  /** The nested operations of an atomic group. */
  readonly operations?: readonly EntryOperation[];
}

export interface EntryContent extends BatchHeader {
  readonly operations: readonly EntryOperation[];
}

/** A membership change of a Raft group. */
export interface MembersContent {
  readonly transition: string;
  /** For example `addLearner 4, remove 2`, or `leave the joint configuration`. */
  readonly changes: string;
}

const changeNames = new Map<number, string>(
  Object.entries(changeKinds).map(([name, kind]) => [kind, name]),
);

const names = new Map<number, string>(
  Object.entries(operationCodes).map(([name, code]) => [code, name]),
);
const withKey: readonly number[] = [
  operationCodes.recordSet,
  operationCodes.recordDelete,
  operationCodes.recordGet,
  operationCodes.recordCheck,
  operationCodes.recordExpire,
  operationCodes.recordIncrement,
];

/** `undefined` for the empty entry that begins a term. Throws if this version cannot decode it. */
export function entryContent(body: Buffer): EntryContent | undefined {
  if (body.length === 0) return undefined;
  const header = readBatchHeader(body);
  return { ...header, operations: readOperations(body, batchHeaderBytes, header.count) };
}

/** Decodes a membership change. Throws if this version cannot decode it. */
export function membersContent(data: Buffer): MembersContent {
  const { transition, changes } = decodeChange(data);
  const texts = changes.map(({ kind, replica }) => `${changeNames.get(kind)} ${replica}`);
  return { transition, changes: texts.join(", ") || "leave the joint configuration" };
}

function readOperations(body: Buffer, start: number, count: number): EntryOperation[] {
  const operations: EntryOperation[] = [];
  let at = start;
  for (let i = 0; i < count; i++) {
    const reader = new OperationReader();
    at = reader.open(body, at);
    operations.push(readOperation(reader));
  }
  return operations;
}

function readOperation(reader: OperationReader): EntryOperation {
  const { buffer, code, requestIdStart, requestIdBytes } = reader;
  const name = names.get(code) ?? `code ${code}`;
  const requestId = buffer.toString("utf8", requestIdStart, requestIdStart + requestIdBytes);
  const id = requestIdBytes === 0 ? {} : { requestId };
  if (code === operationCodes.group) {
    const count = reader.u16();
    return { name, ...id, operations: readOperations(buffer, reader.at, count) };
  }
  if (!withKey.includes(code)) return { name, ...id };
  return { name, key: keyOfOperation(reader).toString("utf8"), ...id };
}

/** `recordSet {users}00000000-… (request a1)` */
export function operationText({ name, key, requestId, operations }: EntryOperation): string {
  const words = [name];
  if (key !== undefined) words.push(key);
  if (requestId !== undefined) words.push(`(request ${requestId})`);
  if (operations !== undefined) words.push(`[${operations.map(operationText).join(", ")}]`);
  return words.join(" ");
}
