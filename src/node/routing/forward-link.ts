/**
 * The link on which a gateway sends requests to a host. It is separate from the Raft link, so a
 * backlog of requests never delays a heartbeat. The messages of one turn are sent together, in
 * pieces that fit a frame, and are read together.
 *
 *     message   u8 kind    u16 partition    u32 id    body
 *
 *     to the host     id        body
 *       open          opening
 *       close         opening
 *       write         write     u8 growth, u8 level, u8 1 if it ends its batch, the operation
 *       query         query     value: see `QueryCall`
 *       cancel        query
 *       watch         interest  value: the queue or kinds
 *       unwatch       interest
 *
 *     to the gateway
 *       opened        opening
 *       closed        opening   u32 id of the last accepted write: later ones were ignored
 *       outcome       write     u8 index in `recordStatuses` and f64 version, or 255 and a value
 *       answer        query     value
 *       failure       query     value: the error
 *       hint          interest  value
 *       notice        0         value: see `NoticeMessage`
 */
import { limits } from "../../base/limits.ts";
import { sectionKinds } from "../../cluster/links/frames.ts";
import type { Link } from "../../cluster/links/link.ts";
import { OperationReader, OperationWriter } from "../../machines/operation.ts";
import { type Outcome, recordStatuses } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import type { Notice } from "../../protocol/notice.ts";
import { malformed, readValue, writeValue } from "./value-codec.ts";

export const messageKinds = {
  open: 1,
  close: 2,
  write: 3,
  query: 4,
  cancel: 5,
  watch: 6,
  unwatch: 7,
  opened: 8,
  closed: 9,
  outcome: 10,
  answer: 11,
  failure: 12,
  hint: 13,
  notice: 14,
} as const;

export interface ForwardEvents {
  /** Must consume the entire body. Throwing a TrubaError closes the link. */
  message(kind: number, partition: number, id: number, body: OperationReader): void;
  closed(): void;
  /** Requests a turn. {@link ForwardLink.flush} is called at the end of that turn. */
  wake(): void;
}

/** On the wire, an owner's incarnation is named `run`. */
export interface NoticeMessage {
  readonly owner: Omit<Owner, "incarnation"> & { readonly run: number };
  readonly notice: Notice;
}

const otherOutcome = 255;

export class ForwardLink {
  readonly #link: Link;
  readonly #events: ForwardEvents;
  readonly #writer = new OperationWriter();
  readonly #reader = new OperationReader();
  #pieces: Buffer[] = [];

  constructor(link: Link, events: ForwardEvents) {
    this.#link = link;
    this.#events = events;
  }

  /** Starts reading messages. */
  open(): void {
    this.#link.open({
      section: (kind, _partition, body) => this.#receive(kind, body),
      closed: () => this.#events.closed(),
    });
  }

  get isClosed(): boolean {
    return this.#link.isClosed;
  }

  /** See `Link.isDetour`. */
  get isDetour(): boolean {
    return this.#link.isDetour();
  }

  /** Starts a message; the caller writes its body. It is sent by the next {@link flush}. */
  begin(kind: number, partition: number, id: number): OperationWriter {
    const writer = this.#writer;
    if (writer.bytes === 0) this.#events.wake();
    writer.u8(kind);
    writer.u16(partition);
    writer.u32(id);
    return writer;
  }

  flush(): void {
    if (this.#writer.bytes === 0) return;
    let bytes = this.#writer.take();
    const max = limits.forwardPieceBytes;
    for (; bytes.length > max; bytes = bytes.subarray(max))
      this.#link.send(sectionKinds.forwardPiece, bytes.subarray(0, max));
    this.#link.send(sectionKinds.forward, bytes);
  }

  close(why: string): void {
    this.flush();
    this.#link.close(why);
  }

  #receive(kind: number, body: Buffer): void {
    if (kind !== sectionKinds.forward && kind !== sectionKinds.forwardPiece)
      throw malformed(`an unexpected section of kind ${kind}`);
    this.#pieces.push(body);
    if (kind === sectionKinds.forwardPiece) return;
    const reader = this.#reader;
    reader.buffer = this.#pieces.length === 1 ? body : Buffer.concat(this.#pieces);
    reader.at = 0;
    this.#pieces = [];
    try {
      while (reader.at < reader.buffer.length && !this.isClosed)
        this.#events.message(reader.u8(), reader.u16(), reader.u32(), reader);
    } catch (error) {
      throw error instanceof RangeError ? malformed("fewer bytes than its fields need") : error;
    }
    this.#events.wake();
  }
}

/** Ids are u32 and wrap around after 2^32 - 1. Far fewer than 2^31 are ever in flight. */
export function nextId(id: number): number {
  return (id + 1) >>> 0;
}

export function isLaterId(id: number, than: number): boolean {
  return ((id - than) | 0) > 0;
}

/** The outcome of a record write is by far the most frequent, so it has a compact encoding. */
export function writeOutcome(writer: OperationWriter, outcome: Outcome): void {
  if (outcome.kind === "record") {
    writer.u8(recordStatuses.indexOf(outcome.status));
    writer.f64(outcome.version);
  } else {
    writer.u8(otherOutcome);
    writeValue(writer, outcome);
  }
}

export function readOutcome(reader: OperationReader): Outcome {
  const status = recordStatuses[reader.u8()];
  if (status === undefined) return readValue(reader) as Outcome;
  return { kind: "record", status, version: reader.f64() };
}
