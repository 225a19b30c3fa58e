/**
 * Abbreviates the heartbeats on one link. An idle partition's heartbeat equals the previous one,
 * and so does its response. Both ends remember the last such message of each partition, and a
 * repeat travels as one bit:
 *
 *     section `repeats`   a bitmap; bit N % 8 of byte N / 8 stands for partition N
 *
 * The receiver expands the bits, so Raft sees the same messages at the same times as without them.
 */
import { TrubaError } from "../../base/errors.ts";
import { typeOfEncoded } from "../../raft/message-codec.ts";
import { type Message, messageTypes } from "../../raft/vocabulary.ts";

export class RepeatWriter {
  readonly #last = new Map<number, Message>();
  #repeated: number[] = [];

  get isEmpty(): boolean {
    return this.#repeated.length === 0;
  }

  /** Returns whether the message was added as a repeat. If not, the caller must send it in full. */
  maybeAdd(partition: number, message: Message): boolean {
    if (!isHeartbeatType(message.type)) return false;
    const last = this.#last.get(partition);
    const isRepeat = last !== undefined && isSameHeartbeat(last, message);
    if (isRepeat) this.#repeated.push(partition);
    else this.#last.set(partition, message);
    return isRepeat;
  }

  /** Returns the section for the repeats added since the last call. */
  take(): Buffer {
    const bitmap = Buffer.alloc((Math.max(...this.#repeated) >> 3) + 1);
    for (const partition of this.#repeated)
      bitmap[partition >> 3] = bitmap.readUInt8(partition >> 3) | (1 << (partition & 7));
    this.#repeated = [];
    return bitmap;
  }
}

export class RepeatReader {
  readonly #last = new Map<number, Buffer>();

  /** Must be called with every Raft message that arrives in full. */
  note(partition: number, encoded: Buffer): void {
    if (!isHeartbeatType(typeOfEncoded(encoded))) return;
    // Copy it, because the view would keep the whole frame alive.
    const kept = this.#last.get(partition);
    if (kept?.length === encoded.length) kept.set(encoded);
    else this.#last.set(partition, Buffer.alloc(encoded.length, encoded));
  }

  /** Calls `receive` with each repeated message. Throws TrubaError DATADAMAGED. */
  expand(bitmap: Buffer, receive: (partition: number, encoded: Buffer) => void): void {
    for (let partition = 0; partition < 8 * bitmap.length; partition++) {
      if ((bitmap.readUInt8(partition >> 3) & (1 << (partition & 7))) === 0) continue;
      const encoded = this.#last.get(partition);
      if (encoded === undefined) {
        const text = `a peer repeats a heartbeat of partition ${partition} that it has not sent`;
        throw new TrubaError("DATADAMAGED", text);
      }
      receive(partition, encoded);
    }
  }
}

function isHeartbeatType(type: number | undefined): boolean {
  return type === messageTypes.heartbeat || type === messageTypes.heartbeatResponse;
}

/** Compares the fields that heartbeats and their responses use. */
function isSameHeartbeat(a: Message, b: Message): boolean {
  return (
    a.type === b.type &&
    a.from === b.from &&
    a.to === b.to &&
    a.term === b.term &&
    a.commit === b.commit &&
    a.context === b.context &&
    a.trimLimit === b.trimLimit
  );
}
