/**
 * The bytes between two nodes, behind their greeting. All little-endian.
 *
 *     frame     0  u32 bytes of the sections    4  u32 their checksum    8  sections
 *     section   0  u16 kind    2  u16 partition    4  u32 bytes of the body    8  body
 *
 * The checksum stays under TLS and over TCP, whose own lets errors through.
 */
import { checksum } from "../base/checksum.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { messageBytes, writeMessage } from "../raft/message-codec.ts";
import type { Message } from "../raft/vocabulary.ts";

export const sectionKinds = {
  raft: 1,
  status: 2,
  roster: 3,
  /** Positions by partition: the receiver sends its status when it has applied them. */
  awaited: 4,
  /** Answered by a pong with the same body. */
  ping: 5,
  pong: 6,
  /** These five carry a checkpoint: checkpoints.ts. */
  manifest: 7,
  file: 8,
  piece: 9,
  end: 10,
  taken: 11,
  /** Forwarded requests and their answers; pieces precede the last part: node/routing/. */
  forward: 12,
  forwardPiece: 13,
} as const;

/** `body` is a view into the frame. */
export type SectionListener = (kind: number, partition: number, body: Buffer) => void;

const headerBytes = 8;
const arenaBytes = 65_536;

/** Builds one frame after the other. A frame that was taken is never written again. */
export class FrameWriter {
  #buffer = Buffer.alloc(0);
  #start = 0;
  /** Bytes of the sections since the last {@link take}. */
  bytes = 0;

  add(kind: number, partition: number, body: Uint8Array): void {
    const at = this.#section(kind, partition, body.length);
    this.#buffer.set(body, at);
  }

  addMessage(partition: number, message: Message): void {
    const at = this.#section(sectionKinds.raft, partition, messageBytes(message));
    writeMessage(message, this.#buffer, at);
  }

  /** There must be a section. */
  take(): Buffer {
    const frame = this.#buffer.subarray(this.#start, this.#start + headerBytes + this.bytes);
    frame.writeUInt32LE(this.bytes, 0);
    frame.writeUInt32LE(checksum(frame.subarray(headerBytes)), 4);
    this.#start += frame.length;
    this.bytes = 0;
    return frame;
  }

  /** Returns where the body begins. */
  #section(kind: number, partition: number, bodyBytes: number): number {
    const used = headerBytes + this.bytes;
    const needed = used + headerBytes + bodyBytes;
    if (this.#start + needed > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(needed + Math.max(arenaBytes, used));
      this.#buffer.copy(larger, 0, this.#start, this.#start + used);
      this.#buffer = larger;
      this.#start = 0;
    }
    const at = this.#start + used;
    this.#buffer.writeUInt16LE(kind, at);
    this.#buffer.writeUInt16LE(partition, at + 2);
    this.#buffer.writeUInt32LE(bodyBytes, at + 4);
    this.bytes += headerBytes + bodyBytes;
    return at + headerBytes;
  }
}

export class FrameReader {
  readonly #listener: SectionListener;
  #chunks: Buffer[] = [];
  #heldBytes = 0;
  /** Nothing can be read before so many bytes are held. */
  #neededBytes = headerBytes;

  constructor(listener: SectionListener) {
    this.#listener = listener;
  }

  /** Tells the sections of all frames that are whole. Throws TrubaError DATADAMAGED. */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#heldBytes += chunk.length;
    if (this.#heldBytes < this.#neededBytes) return;
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    let at = 0;
    for (;;) {
      const length = bytes.length - at < headerBytes ? 0 : bytes.readUInt32LE(at);
      if (length > limits.peerFrameMaxBytes)
        throw damaged(`has ${length} bytes; the limit is ${limits.peerFrameMaxBytes}`);
      this.#neededBytes = headerBytes + length;
      if (bytes.length - at < this.#neededBytes) break;
      const sections = bytes.subarray(at + headerBytes, at + this.#neededBytes);
      if (checksum(sections) !== bytes.readUInt32LE(at + 4)) throw damaged("has a wrong checksum");
      this.#tell(sections);
      at += this.#neededBytes;
    }
    this.#heldBytes = bytes.length - at;
    this.#chunks = this.#heldBytes === 0 ? [] : [bytes.subarray(at)];
  }

  #tell(sections: Buffer): void {
    for (let at = 0; at < sections.length;) {
      const start = at + headerBytes;
      const end = start > sections.length ? start : start + sections.readUInt32LE(at + 4);
      if (end > sections.length) throw damaged("ends inside a section");
      const body = sections.subarray(start, end);
      this.#listener(sections.readUInt16LE(at), sections.readUInt16LE(at + 2), body);
      at = end;
    }
  }
}

function damaged(why: string): TrubaError {
  return new TrubaError("DATADAMAGED", `a frame between nodes ${why}`);
}
