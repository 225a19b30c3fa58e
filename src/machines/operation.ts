/**
 * Operations as bytes: batches hold them, the log replicates them and machines apply them. Each is
 * encoded once, on the node that received the request.
 *
 *      0  u32  bytes that follow
 *      4  u8   operation code
 *      5  u8   bytes of the request id, 0 = none
 *      6       request id (text), then the body, whose form the machine of the code knows
 *
 * A group's body is a u16 count and so many operations in this same form, without request ids.
 */
import { assert } from "../base/assert.ts";
import { viewOf } from "../base/bytes.ts";
import { Arenas } from "./arenas.ts";

/** Codes stand in logs and must keep their meaning for ever. New ones: see {@link levelOfCode}. */
export const operationCodes = {
  group: 1,
  due: 2,
  digest: 3,
  disconnected: 4,
  restarted: 5,
  forget: 6,
  begin: 7,
  ended: 8,
  digestSaid: 9,
  levelSet: 10,
  recordSet: 16,
  recordDelete: 17,
  recordGet: 18,
  recordCheck: 19,
  recordExpire: 20,
  queueCreate: 32,
  queueAlter: 33,
  queueDelete: 34,
  queuePause: 35,
  queuePurge: 36,
  queueRevive: 37,
  queueCancel: 38,
  queueMove: 39,
  queuePush: 40,
  queuePop: 41,
  queueAck: 42,
  queueNack: 43,
  queueExtend: 44,
  queueCheck: 45,
  queuePushTraced: 46,
  queueResult: 47,
  queueProgress: 48,
  sessionNew: 64,
  sessionAppend: 65,
  sessionReplace: 66,
  sessionTouch: 67,
  sessionDelete: 68,
  sessionStore: 69,
  sessionTake: 70,
  sessionRevive: 71,
  sessionOpen: 72,
  sessionSignal: 73,
  sessionKinds: 80,
  sessionNameKinds: 81,
  sessionCloseKind: 82,
  rosterSet: 96,
  dueByWall: 112,
  scheduleCreate: 113,
  schedulePause: 114,
  scheduleResume: 115,
  scheduleRun: 116,
  scheduleDelete: 117,
  scheduleStep: 118,
  recordIncrement: 128,
  closed: 129,
  stopped: 130,
  sessionTurn: 131,
  sessionRemove: 132,
  sessionSignalOfKind: 133,
  sessionCreateKind: 134,
  writerLeft: 135,
  inboxPush: 136,
  inboxForget: 137,
  workflowDefine: 138,
  workflowStart: 139,
  workflowSignal: 140,
  workflowCancel: 141,
  workflowRetry: 142,
  workflowRemove: 143,
  workflowTurn: 144,
  workflowReceipt: 145,
} as const;

/** The feature level that an operation needs. The codes from 128 on belong to level 2. */
export function levelOfCode(code: number): number {
  return code < 128 ? 1 : 2;
}

export function levelOfOperation({ code, level }: Operation): number {
  return level ?? levelOfCode(code);
}

/** Writes a whole group. Returns the feature level that it needs, and whether it only reads. */
export function writeGroup(
  writer: OperationWriter,
  group: OperationGroup,
  requestId: Buffer | undefined,
): { level: number; onlyReads: boolean } {
  let level = 1;
  let onlyReads = true;
  writer.beginGroup(group.count, requestId);
  for (const operation of group.operations()) {
    const { code } = operation;
    level = Math.max(level, levelOfOperation(operation));
    onlyReads &&= code === operationCodes.recordGet || code === operationCodes.recordCheck;
    writer.write(operation, undefined);
  }
  writer.endGroup();
  return { level, onlyReads };
}

/** The request id in an operation's bytes. */
export function requestIdIn(operation: Buffer): Buffer | undefined {
  const bytes = operation.readUInt8(5);
  return bytes === 0 ? undefined : operation.subarray(6, 6 + bytes);
}

/** An operation as a surface has made it of a request: where it goes and how it writes itself. */
export interface Operation {
  /** One of {@link operationCodes}. */
  readonly code: number;
  /** Slot of its key, which decides the partition. */
  readonly slot: number;
  /** Set if one of its fields needs a higher feature level than its code. */
  readonly level?: number;
  /** 0 if it adds nothing, although others of its code do: see `growth.ts`. */
  readonly growth?: 0 | undefined;
  /** Writes the body, between the writer's `begin` and `end`. */
  encode(writer: OperationWriter): void;
}

/** Operations of one partition that are done together, or not at all. */
export interface OperationGroup {
  readonly count: number;
  /** In their order; each is written before the next is asked for. */
  operations(): Iterable<Operation>;
}

const initialBytes = 16_384;

/**
 * Builds a sequence of operations in a growing buffer. Bytes returned by {@link take} may be kept
 * until they are released in {@link arenas}; the rest of the arena serves the next sequence.
 */
export class OperationWriter {
  readonly arenas = new Arenas();
  #buffer: Buffer = Buffer.allocUnsafeSlow(initialBytes);
  #view = viewOf(this.#buffer);
  #start = 0;
  #at = 0;
  #operationAt = -1;
  #groupAt = -1;
  #takenBytes = 0;

  /** Bytes written since the last {@link take}. */
  get bytes(): number {
    return this.#at - this.#start;
  }

  /** Leaves room for a header of `bytes` at the start of a sequence. */
  reserve(bytes: number): void {
    assert(this.#at === this.#start, "a header comes first");
    // Growing in the middle of a sequence would copy it, so expect one as long as the last.
    this.#room(bytes + this.#takenBytes);
    this.#at += bytes;
  }

  begin(code: number, requestId: Buffer | undefined): void {
    assert(this.#operationAt < 0, "operations do not nest");
    this.#room(64 + (requestId?.length ?? 0));
    this.#operationAt = this.#at - this.#start;
    this.#header(code, requestId);
  }

  end(): void {
    this.#setLength(this.#operationAt);
    this.#operationAt = -1;
  }

  /** Opens a group of `count` operations; each is written by {@link begin} and {@link end}. */
  beginGroup(count: number, requestId: Buffer | undefined): void {
    assert(this.#groupAt < 0, "groups do not nest");
    assert(this.#operationAt < 0, "a group does not stand in an operation");
    this.#room(64 + (requestId?.length ?? 0));
    this.#groupAt = this.#at - this.#start;
    this.#header(operationCodes.group, requestId);
    this.u16(count);
  }

  endGroup(): void {
    assert(this.#operationAt < 0, "an operation is open");
    this.#setLength(this.#groupAt);
    this.#groupAt = -1;
  }

  /** Writes a whole operation. */
  write(operation: Pick<Operation, "code" | "encode">, requestId: Buffer | undefined): void {
    this.begin(operation.code, requestId);
    operation.encode(this);
    this.end();
  }

  u8(value: number): void {
    this.#room(1);
    this.#buffer[this.#at++] = value;
  }

  u16(value: number): void {
    this.#room(2);
    this.#at = this.#buffer.writeUInt16LE(value, this.#at);
  }

  u32(value: number): void {
    this.#room(4);
    this.#at = this.#buffer.writeUInt32LE(value, this.#at);
  }

  f64(value: number): void {
    this.#room(8);
    this.#view.setFloat64(this.#at, value, true);
    this.#at += 8;
  }

  /** Up to 255 bytes, behind their length. */
  short(source: Buffer): void {
    this.u8(source.length);
    this.bytesOf(source, 0, source.length);
  }

  /** As {@link short}, for ASCII text. */
  shortAscii(text: string): void {
    this.u8(text.length);
    this.#room(text.length);
    for (let i = 0; i < text.length; i++) this.#buffer[this.#at++] = text.charCodeAt(i);
  }

  bytesOf(source: Buffer, start = 0, end = source.length): void {
    const bytes = end - start;
    this.#room(bytes);
    const target = this.#buffer;
    let at = this.#at;
    // Below this the loop is cheaper than a native call.
    if (bytes <= 32) for (let i = start; i < end; i++) target[at++] = source[i] as number;
    else source.copy(target, at, start, end);
    this.#at += bytes;
  }

  /** The sequence so far; the writer goes on with an empty one. */
  take(): Buffer {
    assert(this.#operationAt < 0, "an operation is open");
    assert(this.#groupAt < 0, "a group is open");
    const taken = this.#buffer.subarray(this.#start, this.#at);
    this.#start = this.#at;
    this.#takenBytes = taken.length;
    return taken;
  }

  #header(code: number, requestId: Buffer | undefined): void {
    const buffer = this.#buffer;
    buffer[this.#at + 4] = code;
    buffer[this.#at + 5] = requestId?.length ?? 0;
    this.#at += 6;
    if (requestId !== undefined) this.bytesOf(requestId, 0, requestId.length);
  }

  #setLength(start: number): void {
    assert(start >= 0, "nothing is open");
    const at = this.#start + start;
    this.#view.setUint32(at, this.#at - at - 4, true);
  }

  #room(bytes: number): void {
    if (this.#at + bytes > this.#buffer.length) this.#grow(bytes);
  }

  #grow(bytes: number): void {
    const used = this.#at - this.#start;
    const larger = this.arenas.next(used + bytes);
    this.#buffer.copy(larger, 0, this.#start, this.#at);
    this.#buffer = larger;
    this.#view = viewOf(larger);
    this.#start = 0;
    this.#at = used;
  }
}

/**
 * Reads operations in place; one reader serves them all. The buffer is reused after the batch is
 * applied, so outcomes and notices must copy what they take from it.
 */
export class OperationReader {
  buffer: Buffer = Buffer.alloc(0);
  code = 0;
  requestIdStart = 0;
  requestIdBytes = 0;
  /** Where the body begins; {@link at} starts here. */
  bodyStart = 0;
  end = 0;
  at = 0;

  /** Opens the operation at `start` and returns its end. The batch's lengths must be checked. */
  open(buffer: Buffer, start: number): number {
    const end = start + 4 + buffer.readUInt32LE(start);
    assert(end <= buffer.length, "an operation is longer than its batch");
    this.buffer = buffer;
    this.code = buffer[start + 4] as number;
    this.requestIdBytes = buffer[start + 5] as number;
    this.requestIdStart = start + 6;
    this.bodyStart = start + 6 + this.requestIdBytes;
    this.at = this.bodyStart;
    this.end = end;
    return end;
  }

  u8(): number {
    return this.buffer[this.at++] as number;
  }

  u16(): number {
    const value = this.buffer.readUInt16LE(this.at);
    this.at += 2;
    return value;
  }

  u32(): number {
    const value = this.buffer.readUInt32LE(this.at);
    this.at += 4;
    return value;
  }

  f64(): number {
    const value = this.buffer.readDoubleLE(this.at);
    this.at += 8;
    return value;
  }

  /** Skips `bytes` bytes; returns where they begin. */
  skip(bytes: number): number {
    const start = this.at;
    this.at += bytes;
    return start;
  }
}
