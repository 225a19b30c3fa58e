/**
 * The wire format between two nodes, after the greeting. All integers are little-endian.
 *
 *     frame     0  u32 bytes of the sections    4  u32 their checksum    8  sections
 *     section   0  u16 kind    2  u16 partition    4  u32 bytes of the body    8  body
 *
 * The checksum is used with and without TLS, because TCP's own checksum misses some errors.
 */
import { checksum } from "../../base/checksum.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { messageBytes, writeMessage } from "../../raft/message-codec.ts";
import type { Message } from "../../raft/vocabulary.ts";

export const sectionKinds = {
  raft: 1,
  status: 2,
  roster: 3,
  /** Log positions by partition. The receiver sends its status once it has applied them. */
  awaited: 4,
  /** Answered by a pong with the same body. */
  ping: 5,
  pong: 6,
  /** The next five kinds carry a checkpoint; see checkpoints.ts. */
  manifest: 7,
  file: 8,
  piece: 9,
  end: 10,
  taken: 11,
  /** Forwarded requests and responses (node/routing/). Pieces precede a message's last part. */
  forward: 12,
  forwardPiece: 13,
  /** For the next two kinds, see heartbeat-repeats.ts. */
  repeats: 14,
  /** The fields of a status that differ from the previous status on the link. */
  statusChanges: 15,
  /** A block of values, or a request for one. */
  values: 16,
} as const;

/** `body` is a view into the frame. */
export type SectionListener = (kind: number, partition: number, body: Buffer) => void;

const headerBytes = 8;
const arenaBytes = 65_536;

/** Builds frames one after another. The memory of a frame that was taken is never reused. */
export class FrameWriter {
  #buffer = Buffer.alloc(0);
  #start = 0;
  /** The size of the sections added since the last {@link take}. */
  bytes = 0;

  add(kind: number, partition: number, body: Uint8Array): void {
    const at = this.#section(kind, partition, body.length);
    this.#buffer.set(body, at);
  }

  addMessage(partition: number, message: Message): void {
    const at = this.#section(sectionKinds.raft, partition, messageBytes(message));
    writeMessage(message, this.#buffer, at);
  }

  /** Finishes the current frame and returns it. At least one section must have been added. */
  take(): Buffer {
    const frame = this.#buffer.subarray(this.#start, this.#start + headerBytes + this.bytes);
    frame.writeUInt32LE(this.bytes, 0);
    frame.writeUInt32LE(checksum(frame.subarray(headerBytes)), 4);
    this.#start += frame.length;
    this.bytes = 0;
    return frame;
  }

  /** Appends a section header, and returns the offset at which the body begins. */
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
  #bufferedBytes = 0;
  /** Parsing resumes only once this many bytes are buffered. */
  #neededBytes = headerBytes;

  constructor(listener: SectionListener) {
    this.#listener = listener;
  }

  /** Passes the sections of each complete frame to the listener. Throws TrubaError DATADAMAGED. */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes < this.#neededBytes) return;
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
      this.#emitSections(sections);
      at += this.#neededBytes;
    }
    this.#bufferedBytes = bytes.length - at;
    this.#chunks = this.#bufferedBytes === 0 ? [] : [bytes.subarray(at)];
  }

  #emitSections(sections: Buffer): void {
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
  return new TrubaError("DATADAMAGED", `a peer frame ${why}`);
}
