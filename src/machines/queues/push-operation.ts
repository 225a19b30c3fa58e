/** Encodes a push of one or several tasks. `push.ts` documents the layout. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import type { Int64, RequestOf } from "../../protocol/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { writeInt64 } from "./int64.ts";
import {
  pushAt,
  pushDedup,
  pushDelay,
  pushExpiry,
  pushGroup,
  pushMany,
  pushPriority,
} from "./push.ts";
import { EncodedQueueName } from "./queue-name.ts";

export class PushOperation implements Operation {
  readonly code: number;
  readonly slot: number;
  readonly #name: EncodedQueueName;
  readonly #payload: Buffer | Buffer[];
  readonly #priority: Int64;
  readonly #delayMs: number;
  readonly #expiryMs: number;
  readonly #atMs: number;
  readonly #dedup: Buffer | undefined;
  readonly #group: Buffer | undefined;
  readonly #traceparent: Buffer | undefined;

  constructor(request: RequestOf<"queue.push" | "queue.pushmany">) {
    const { queue, priority, delayMs, expiryMs, dedup, group, traceparent } = request;
    this.code =
      traceparent === undefined ? operationCodes.queuePush : operationCodes.queuePushTraced;
    this.#name = new EncodedQueueName(queue);
    this.slot = this.#name.slot;
    this.#payload =
      "payloads" in request ? request.payloads.map(asBuffer) : asBuffer(request.payload);
    this.#priority = canonicalInt64(priority ?? 0);
    this.#delayMs = delayMs ?? 0;
    this.#expiryMs = expiryMs ?? 0;
    this.#atMs = checkedAt(request);
    this.#dedup = labelOf(dedup);
    this.#group = labelOf(group);
    this.#traceparent = labelOf(traceparent);
  }

  encode(writer: OperationWriter): void {
    const priority = this.#priority;
    const dedup = this.#dedup;
    const payload = this.#payload;
    writeLabel(writer, this.#traceparent);
    this.#name.write(writer);
    writer.u8(
      (priority === 0 ? 0 : pushPriority) |
        (this.#delayMs === 0 ? 0 : pushDelay) |
        (this.#expiryMs === 0 ? 0 : pushExpiry) |
        (dedup === undefined ? 0 : pushDedup) |
        (this.#atMs === 0 ? 0 : pushAt) |
        (this.#group === undefined ? 0 : pushGroup) |
        (Array.isArray(payload) ? pushMany : 0),
    );
    if (priority !== 0) writeInt64(writer, priority);
    if (this.#delayMs !== 0) writer.f64(this.#delayMs);
    if (this.#expiryMs !== 0) writer.f64(this.#expiryMs);
    if (this.#atMs !== 0) writer.f64(this.#atMs);
    writeLabel(writer, this.#group);
    writeLabel(writer, dedup);
    if (Array.isArray(payload)) writePayloads(writer, payload);
    else writer.bytesOf(payload, 0, payload.length);
  }
}

/** Returns the absolute due time of a push or move, or 0 if it has none. Throws BADVALUE. */
export function checkedAt({ atMs, delayMs }: { atMs?: number; delayMs?: number }): number {
  if (atMs === undefined || delayMs === undefined) return atMs ?? 0;
  throw new TrubaError("BADVALUE", "specify either a delay or an absolute time (at), not both");
}

function labelOf(text: string | undefined): Buffer | undefined {
  return text === undefined ? undefined : Buffer.from(text);
}

function writeLabel(writer: OperationWriter, label: Buffer | undefined): void {
  if (label !== undefined) writer.short(label);
}

function writePayloads(writer: OperationWriter, payloads: readonly Buffer[]): void {
  writer.u16(payloads.length);
  writer.u32(payloads.reduce((most, { length }) => Math.max(most, length), 0));
  for (const payload of payloads) {
    writer.u32(payload.length);
    writer.bytesOf(payload, 0, payload.length);
  }
}
